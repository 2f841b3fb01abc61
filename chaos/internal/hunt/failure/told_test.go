package failure

import (
	"testing"
	"time"

	"raftlab/chaos/internal/judge/verdict"
)

func TestAFindingIsToldWithItsLossUnlessAValueWasInvented(t *testing.T) {
	symptom := func(kind string, at time.Duration) Symptom {
		return Symptom{Check: verdict.Check{Name: verdict.LinearizableCheck}, Kind: kind, Moment: verdict.Moment{At: at}}
	}

	for other, want := range map[string]string{"stale-read": "lost-write", "never-written": "never-written"} {
		symptoms := Failure{symptom("lost-write", 2*time.Second), symptom(other, time.Second)}
		if got := symptoms.Told("linearizable: lost-write").Kind; got != want {
			t.Errorf("beside %s, got %s", other, got)
		}
	}
}
