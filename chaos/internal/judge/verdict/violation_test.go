package verdict

import (
	"testing"

	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/record"
)

func TestTheReasonBeginsWithTheGravestViolation(t *testing.T) {
	r := Result{Summary: record.Summary{Verdict: Fail}}
	for _, name := range []string{checklist.Converged, PanicsCheck} {
		r.Checks = append(r.Checks, Check{Name: name, Verdict: Fail, Reason: "why"})
	}

	first := r.Violations()[0]
	if got := r.reason(false); first.Check.Name != PanicsCheck || got != first.Reason+" · converged: why" {
		t.Errorf("the first violation is of %q, and the reason is %q", first.Check.Name, got)
	}
}
