// Gotest is `go test` with a cache that goes by the contents of files. It leaves out each package that has passed on this machine with
// the same inputs, also in another clone. Call it in the root of the module:
//
//	gotest [-events=FILE] [-only=FILE] [FLAGS OF GO TEST] -- PACKAGES
//	gotest -inputs -- NAMES
//
// Go's own cache goes by the paths and times of files, and does not see what a child process reads, such as the source of a program
// that a test compiles. Gotest derives the inputs from the source of the tests, so a new test needs no list: see inputs.go.
//
// -events writes the events of `go test -json`, also those of the packages that were left out. -only names a file with a package and a
// test on each line, and runs only these tests. With -count, or after `go clean -testcache`, nothing is left out.
//
// -inputs prints the files that the names reach.
// A name is a file, an import path, which may end in /..., or a folder, which stands for all its files and tests.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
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

func run(root string, args []string, stdout, stderr io.Writer) error {
	dashes := slices.Index(args, "--")
	if dashes < 0 || dashes == len(args)-1 {
		return errors.New("no package is named; the arguments are FLAGS -- PACKAGES")
	}
	names := args[dashes+1:]

	source, err := readTree(root)
	if err != nil {
		return err
	}

	r := runner{tree: source, stdout: stdout, stderr: stderr, events: io.Discard}
	for _, flag := range args[:dashes] {
		name, value, _ := strings.Cut(flag, "=")
		switch name {
		case "-inputs":
			return printInputs(stdout, source, names)
		case "-only":
			r.only, err = readSelection(value)
			if err != nil {
				return err
			}
		case "-events":
			file, err := os.Create(value)
			if err != nil {
				return err
			}
			defer file.Close()
			r.events = file
		default:
			r.uncached = r.uncached || name == "-count"
			r.flags = append(r.flags, flag)
		}
	}
	return r.test(names)
}

func printInputs(w io.Writer, source *tree, names []string) error {
	files, err := source.inputsOfNames(names)
	if err != nil {
		return err
	}

	_, err = fmt.Fprintln(w, strings.Join(files, "\n"))
	return err
}
