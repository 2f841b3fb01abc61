package verdict

import (
	"context"
	"strings"
	"testing"

	"raftlab/chaos/internal/record"
	"raftlab/harness/workload"
	"raftlab/linearizability"
)

func TestARunThatBrokeNamesTheViolationsBeforeItsEnd(t *testing.T) {
	var r record.Record
	r.Failed.Run = "a process has stopped the clock"
	r.NodeLogs = []record.NodeLog{{Node: "n1", Text: "panic: index out of range\n"}}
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
