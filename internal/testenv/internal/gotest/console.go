package main

import (
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// An event is a line of `go test -json` (`go doc test2json`, `go help buildjson`).
type event struct {
	Action, Package, Test, Output string
}

var (
	progress = regexp.MustCompile(`^(=== (RUN|PAUSE|CONT|NAME) |\s*--- SKIP: |PASS\n|\? )`)
	// leftToAnotherTarget matches the reasons of hundreds of skips, which `make test` announces in one line.
	leftToAnotherTarget = regexp.MustCompile(`-short|make test-`)
)

// A console prints the events of one package: its result, the output of each failed test, and the reason of each skipped one.
type console struct {
	w       io.Writer
	running map[string][]string // the output so far, by test; that of the package is under ""
}

func (c console) show(e event) {
	switch e.Action {
	case "output":
		if !progress.MatchString(e.Output) {
			c.running[e.Test] = append(c.running[e.Test], e.Output)
		}
	case "pass", "fail", "skip":
		c.end(e)
	}
}

func (c console) end(e event) {
	output := strings.Join(c.running[e.Test], "")
	delete(c.running, e.Test)

	if e.Test == "" && e.Action == "fail" { // after a crash or a timeout, some tests have no result
		for _, test := range slices.Sorted(maps.Keys(c.running)) {
			fmt.Fprintf(c.w, "--- UNFINISHED: %s\n%s", test, strings.Join(c.running[test], ""))
		}
	}

	switch {
	case e.Test == "":
		fmt.Fprint(c.w, output)
	case e.Action == "fail":
		fmt.Fprintf(c.w, "=== %s %s\n%s", e.Package, e.Test, output)
	case e.Action == "skip" && !leftToAnotherTarget.MatchString(output):
		fmt.Fprintf(c.w, "skip\t%s %s: %s\n", e.Package, e.Test, strings.TrimSpace(output))
	}
}
