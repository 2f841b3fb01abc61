package schedule_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"raftlab/harness/workload"
)

// The page leaves the descriptions of faults and workloads to `raftlab list`.
func TestTheReferenceHasEachCheck(t *testing.T) {
	page, err := os.ReadFile("../../harness/docs/reference/checks.md")
	if err != nil {
		t.Fatal(err)
	}
	checks := firstColumn(t, page, "| check | FAIL if |")
	names := checkNames(t)
	for _, w := range workload.All() {
		for _, c := range w.Checkers {
			names = append(names, c.Name)
		}
	}
	for _, name := range names {
		if !strings.Contains(checks, "`"+name+"`") {
			t.Errorf("checks.md lacks a row for the check %q", name)
		}
	}
}

// firstColumn returns the first cells of all tables that have this head.
func firstColumn(t *testing.T, page []byte, head string) (cells string) {
	t.Helper()
	tables := strings.Split(string(page), head+"\n")[1:]
	if len(tables) == 0 {
		t.Fatalf("checks.md has no table that begins with %s", head)
	}

	for _, table := range tables {
		table, _, _ = strings.Cut(table, "\n\n")
		for row := range strings.Lines(table) {
			cell, _, _ := strings.Cut(row, " | ")
			cells += cell
		}
	}
	return cells
}

// checkNames returns the names of the checks that do not depend on the workload. It finds them in the source, because only few runs
// have all of these checks.
func checkNames(t *testing.T) (names []string) {
	t.Helper()
	name := regexp.MustCompile(`(?:\.(?:add|violation)\(|Check += |Rule += )"([^"]+)"`)
	for _, pattern := range []string{"../internal/judge/verdict/*.go", "../../internal/harness/monitoring/*.go"} {
		files, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		found := len(names)
		for _, path := range files {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			source, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			for _, match := range name.FindAllSubmatch(source, -1) {
				names = append(names, string(match[1]))
			}
		}
		if len(names) == found {
			t.Errorf("%s contains no name of a check", pattern)
		}
	}
	return names
}
