// Package promises compares the programs of this source with those of earlier releases. .ci/compatible builds the programs and runs
// these tests. They derive what a release offers from its programs, source and manual, so no list needs an update.
package promises

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The releases are directories in $RELEASES. Each contains raftd, raftlab, raftd-lab, and the source.
const (
	today    = "today"
	previous = "previous"
	rounds   = "rounds"
	chains   = "chains"
	ledger   = "ledger"
	steps    = "steps"
	level5   = "level5"
	level4   = "level4"
	level3   = "level3"
	level2   = "level2"
	oldest   = "oldest"
)

func path(release string, names ...string) string {
	return filepath.Join(append([]string{os.Getenv("RELEASES"), release}, names...)...)
}

func TestMain(m *testing.M) {
	if os.Getenv("RELEASES") == "" {
		fmt.Fprintln(os.Stderr, "RELEASES is not set: run these tests with .ci/compatible, which builds the programs to compare")
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// output runs a command in a directory, and fails the test if the command fails.
func output(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), name, args...)
	command.Dir = dir
	var errors strings.Builder
	command.Stderr = &errors
	out, err := command.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s%s", filepath.Base(name), strings.Join(args, " "), err, out, errors.String())
	}
	return string(out)
}
