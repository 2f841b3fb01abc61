//go:build chaoslog

// This test reads the log of the step chaos of .ci/all, which runs it after `make chaos`.

package e2e

import (
	"cmp"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e/transcript"
)

func TestMain(m *testing.M) {
	flag.BoolVar(&update, "update", false, "write the rows of the log into the pages")
	m.Run()
}

func TestThePagesShowTheRowsOfMakeChaos(t *testing.T) {
	logs := cmp.Or(os.Getenv("CI_LOGS"), "../../../bin/ci")
	output, err := os.ReadFile(filepath.Join(logs, "chaos.log"))
	if err != nil {
		t.Fatalf("%v; run `.ci/all chaos` first", err)
	}

	for _, path := range []string{"../../../README.md", "../../../harness/docs/tutorials/raftd.md"} {
		hasTable := false
		renewPage(t, path, func(block string) string {
			shown, isText := strings.CutPrefix(strings.TrimSuffix(block, "```"), "```text\n")
			if !isText || !strings.HasPrefix(shown, "SCENARIO ") {
				return block
			}
			hasTable = true

			current, err := transcript.RenewTable(shown, string(output))
			if err != nil {
				t.Errorf("%s: %v", path, err)
			} else if !update && !transcript.TablesAlike(shown, current) {
				t.Errorf("%s: if this change is meant, run this test with -update\nthe page shows:\n%s\nthe log has:\n%s", path, shown, current)
			}
			return "```text\n" + current + "```"
		})

		if !hasTable {
			t.Errorf("%s has no table of scenarios", path)
		}
	}
}
