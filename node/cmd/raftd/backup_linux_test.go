package main

import (
	"strings"
	"testing"
)

func TestNoBackupGoesThroughATerminal(t *testing.T) {
	t.Parallel()
	nodes := cluster(t, 1)
	backup := "backup --from " + nodes[0].address
	for _, line := range []string{
		backup + " --out - >&0",
		backup + " --out /dev/stdout >&0",
		backup + " --out /dev/tty",
		"restore --verify --in -",
	} {
		_, _, next := atTerminal(t, nodes, `said=$("$0" 2>&1 `+line+`); echo "$? $said"`)
		got := next()
		if !strings.HasPrefix(got, "1 ") || !strings.Contains(got, "add -T") {
			t.Errorf("raftd %s ends with %q, want the exit code 1 and the advice to add -T", line, got)
		}
	}
}
