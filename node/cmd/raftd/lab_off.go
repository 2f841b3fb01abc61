//go:build !lab

package main

import (
	"context"
	"io"
	"log/slog"

	"raftlab/node"
	"raftlab/node/internal/server"
)

// labBuild is true in builds with the tag lab, which support the flag --lab. In other builds, options.validate refuses --lab,
// so useLab is never called.
const labBuild = false

func logOutput(stderr io.Writer) io.Writer { return stderr }

type labLimits struct{}

func parseLabLimits(string) (labLimits, error) { return labLimits{}, nil }

func newLabDisk(options) disk { return nil }

func (*hooks) useLab(labLimits, *slog.Logger) {}

func (*hooks) auditBudgets(options, *node.Config) func(context.Context, *node.Node, *server.Server) {
	return func(context.Context, *node.Node, *server.Server) {}
}
