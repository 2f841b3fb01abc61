package listcmd

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"raftlab/harness/workload"
)

func TestListExplainsEachCheck(t *testing.T) {
	explained := map[string]string{}
	for _, row := range checkRows() {
		explained[row[0]] = row[1]
	}

	names := checkNames(t)
	for _, w := range workload.All() {
		for _, c := range w.Checkers {
			names = append(names, c.Name)
		}
	}
	for _, name := range names {
		if explained[name] == "" {
			t.Errorf("raftlab list checks does not explain %q", name)
		}
	}
}

// checkNames returns the names of the checks that do not depend on the workload. It finds them in the source, because only few runs
// have all of these checks.
func checkNames(t *testing.T) (names []string) {
	t.Helper()
	name := regexp.MustCompile(`(?:\.(?:add|violation)\(|Check += |Rule += )"([^"]+)"`)
	for _, pattern := range []string{"../../judge/verdict/*.go", "../../../../internal/harness/monitoring/*.go"} {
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
