package verdict

import (
	"context"
	"strings"
	"testing"

	"raftlab/harness/workload"
	"raftlab/linearizability"
)

func TestARunThatBrokeNamesTheViolationsBeforeItsEnd(t *testing.T) {
	var r Record
	r.Failed.Run = "a process has stopped the clock"
	r.NodeLogs = []NodeLog{{Node: "n1", Bug: "panic: index out of range"}}
	r.Workload.Checkers = []workload.Checker{{Name: "own", Check: func(context.Context, []linearizability.Operation) linearizability.Finding {
		return linearizability.Finding{Verdict: Fail, Reason: "a stale read"}
	}}}
	result := Judge(t.Context(), r)
	for check, text := range map[string]string{PanicsCheck: "index out of range", "own": "a stale read"} {
		if result.Verdict != Environment || !strings.Contains(result.Reason, text) || !verdictOf(result, check).Excused {
			t.Errorf("got %s (%s), want ENVIRONMENT with the excused check %q", result.Verdict, result.Reason, check)
		}
	}
}
