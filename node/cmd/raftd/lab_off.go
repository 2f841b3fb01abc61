//go:build !lab

package main

import "log/slog"

// labBuild is true in builds with the tag lab, which support the flag --lab. In other builds, options.validate refuses --lab,
// so useLab is never called.
const labBuild = false

func (*hooks) useLab(bool, *slog.Logger) {}
