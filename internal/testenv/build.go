package testenv

import (
	"os/exec"
	"slices"
)

// Build returns a command that compiles the main package `pkg` with the flags of `go build`, and writes the program to `path`. Since Go 1.24,
// the build cache keeps the programs of `go run`, while `go build` links them again each time, which takes seconds.
//
// Go's test cache does not know that a test depends on the source of such a program, so only long tests may call Build:
// `make test-all` runs them with -count=1.
func Build(path, pkg string, flags ...string) *exec.Cmd {
	return exec.Command("go", slices.Concat([]string{"run", "-exec", "cp"}, flags, []string{pkg, path})...)
}
