package report

import (
	"testing"
	"time"

	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

func TestAStallExplainsTheFinalReadsUnlessALaterWriteHasSucceeded(t *testing.T) {
	for outcome, want := range map[linearizability.Outcome]bool{linearizability.Failed: true, linearizability.OK: false} {
		put := linearizability.Operation{Kind: linearizability.Put, Call: time.Hour, Return: time.Hour + 1}
		put.Outcome = outcome
		var r Run
		r.History.Operations = []linearizability.Operation{put}
		r.Stalls = []liveness.Stall{{Interval: control.Interval{From: time.Second, To: time.Minute}}}

		explains := r.stallOf(verdict.Violation{Check: verdict.Check{Name: checklist.FinalReads}}) != nil
		if explains != want {
			t.Errorf("after a write that is %s, got %t", outcome, explains)
		}
	}
}
