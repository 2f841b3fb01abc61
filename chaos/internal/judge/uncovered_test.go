package judge

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/internal/harness/control"
)

func TestGuaranteesAreNotCoveredUnlessAnOperationWasOwed(t *testing.T) {
	for servesWithin, want := range map[time.Duration]verdict.Verdict{time.Second: verdict.Pass, time.Hour: verdict.Nothing} {
		run := healthy(t)
		run.Guarantees = &control.Guarantees{ServesWithin: servesWithin}

		r, _ := run.judged()
		if c := verdictOf(r, checklist.Guarantees); c.Verdict != want {
			t.Errorf("operations are owed after %v: want %s, got %+v", servesWithin, want, c)
		}
	}
}

func TestNoCheckPassesARunThatHasRecordedNothing(t *testing.T) {
	r := Run(t.Context(), record.Record{Guarantees: &control.Guarantees{}, Final: &record.FinalReads{}, Converged: &record.Converged{}, Copies: &record.Copies{}})
	for _, c := range r.Checks {
		if c.Verdict == verdict.Pass {
			t.Errorf("got %+v", c)
		}
	}
	if text := r.Text(); !strings.Contains(text, "median -, p99 -") {
		t.Errorf("the latency was not measured, but the summary is:\n%s", text)
	}
}
