package schedule_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"raftlab/chaos/fault"
	"raftlab/harness/workload"
)

func TestTheReferenceDescribesEachFaultWorkloadAndCheck(t *testing.T) {
	page, err := os.ReadFile("../REFERENCE.md")
	if err != nil {
		t.Fatal(err)
	}
	var rows []string
	for _, f := range fault.Types() {
		rows = append(rows, "| `"+string(f.Kind)+"` | "+f.Does+" | ")
	}
	for _, w := range workload.All() {
		rows = append(rows, "| `"+w.Name+"` | ")
		for _, c := range w.Checkers {
			rows = append(rows, "| `"+c.Name+"` | ")
		}
	}
	for _, name := range checkNames(t) {
		rows = append(rows, "| `"+name+"` | ")
	}
	for _, row := range rows {
		if !strings.Contains(string(page), "\n"+row) {
			t.Errorf("REFERENCE.md lacks a row that begins with %q", row)
		}
	}
}

// checkNames returns the names of the checks that do not depend on the workload. It finds them in the source, because only few runs
// have all of these checks.
func checkNames(t *testing.T) (names []string) {
	t.Helper()
	name := regexp.MustCompile(`(?:\.(?:add|violation)\(|Check += |Rule += )"([^"]+)"`)
	for _, pattern := range []string{"../verdict/*.go", "../../harness/*.go"} {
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
