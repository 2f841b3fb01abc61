// Gotest runs `go test` so that its cache also notices the inputs of other processes. Call it in the root of the module:
//
//	go run ./harness/testenv/internal/gotest -short -- ./...
//
// Go repeats a test if its binary has changed, or a file that the test itself has opened (`go help test`). It sees neither what TestMain
// reads before m.Run, nor what a child process reads: the source of a compiled program, a script, or an image. So gotest assumes that a
// test reads each file of the clone. It makes a fingerprint of them, and passes it as -skip. That matches no test, but Go keeps a result
// only for the same flags. A new test needs no list of its inputs.
//
// One exception saves time. Raft, raftd and the checkers import nothing from the lab, as the tests of the package internal check. Their
// fingerprint leaves out the folders of the lab.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
)

func main() {
	err := run(".", os.Args[1:], os.Stdout, os.Stderr)
	if err != nil {
		fmt.Fprintln(os.Stderr, "gotest:", err)
		os.Exit(1)
	}
}

// run tests all packages, even if the first ones fail.
func run(root string, args []string, stdout, stderr io.Writer) error {
	dashes := slices.Index(args, "--")
	if dashes < 0 || dashes == len(args)-1 {
		return errors.New("no package is named; the arguments are FLAGS -- PACKAGES")
	}
	flags, patterns := args[:dashes], args[dashes+1:]
	if slices.ContainsFunc(flags, isSkip) {
		return errors.New("the flag -skip carries the fingerprint; to skip tests, use go test -count=1")
	}

	groups, err := groupPackages(root, patterns, stderr)
	if err != nil {
		return err
	}

	var failures []error
	for _, g := range groups {
		skip := "-skip=^inputs-" + fingerprint(root, g.usesLab)
		test := exec.Command("go", slices.Concat([]string{"test", skip}, flags, g.packages)...)
		test.Dir = root
		test.Stdout = stdout
		test.Stderr = stderr
		failures = append(failures, test.Run())
	}

	err = errors.Join(failures...)
	if err != nil {
		return fmt.Errorf("go test has failed above: %w", err)
	}
	return nil
}

func isSkip(flag string) bool {
	name, _, _ := strings.Cut(strings.TrimLeft(flag, "-"), "=")
	return name == "skip" || name == "test.skip"
}
