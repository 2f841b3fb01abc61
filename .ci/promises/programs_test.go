// Package promises compares the programs of this source with earlier releases. .ci/compatible builds the programs and runs these tests.
//
// They derive what the previous release offers from its programs, source and manual, so no list needs an update. What each earlier
// release has written is saved in testdata: see sample.
package promises

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A release is named by the beginning of its commit.
const (
	oldest = "1972ae4f" // the oldest commit whose data must open
	level2 = "5f95f707" // the format levels 1 and 2, and histories up to version 3
	level3 = "c84e5735"
	level4 = "db393ea3"
	level5 = "5f4722a8" // also hunts of applications
	steps  = "7b0146f0" // runs with faults at steps, and hunts without a ledger
	ledger = "de35cb05" // hunts with a ledger, and known findings of applications
	chains = "94f2b095" // runs with chains, and hunts and known findings of clusters
	rounds = "b8737008" // generated rounds, the rule of progress, and version 1 of known.yml
	storms = "4b77d795" // storms, and version 2 of known.yml
	known3 = "126c3f8e" // version 3 of known.yml
	level6 = "770ae26e" // also version 4 of known.yml
	level7 = "850a38b5" // also runs and hunts with a format version, and the field errors of known.yml
	level8 = "fc7734f1" // also version 5 of known.yml
	level9 = "73d793ed" // also exports

	today = "today"
)

var (
	releases = []string{oldest, level2, level3, level4, level5, steps, ledger, chains, rounds, storms, known3, level6, level7, level8, level9}
	previous = releases[len(releases)-1]
)

// path returns a file of a compiled release: raftd, raftd-lab, raftlab, or one below source. Today's and the previous release are always
// compiled, and another one only if it writesAnew.
func path(release string, names ...string) string {
	return filepath.Join(append([]string{os.Getenv("RELEASES"), release}, names...)...)
}

// writesAnew reports whether the programs of a release run instead of its saved samples, as with .ci/compatible --all.
func writesAnew(release string) bool {
	return slices.Contains(strings.Fields(os.Getenv("WRITERS")), release)
}

func TestMain(m *testing.M) {
	if os.Getenv("RELEASES") == "" {
		fmt.Fprintln(os.Stderr, "RELEASES is not set: run these tests with .ci/compatible, which builds the programs to compare")
		os.Exit(1)
	}

	commit, err := os.ReadFile("../previous-release")
	if !strings.HasPrefix(string(commit), previous) {
		fmt.Fprintf(os.Stderr, ".ci/previous-release names %.8s (error: %v): append it to the releases in .ci/promises/programs_test.go\n", commit, err)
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

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
