//go:build !lab

package main

import (
	"io"
	"log/slog"
)

// labBuild is true in builds with the tag lab, which support the flag --lab. In other builds, options.validate refuses --lab,
// so useLab is never called.
const labBuild = false

func logOutput(stderr io.Writer) io.Writer { return stderr }

type labLimits struct{}

func parseLabLimits(string) (labLimits, error) { return labLimits{}, nil }

func newLabDisk(options) disk { return nil }

func (*hooks) useLab(labLimits, *slog.Logger) {}
