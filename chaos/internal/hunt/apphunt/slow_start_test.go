package apphunt

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
)

// huntWithOneSlowStart hunts in an application that a kill of db breaks. The first `slow` copies with faults do not start.
func huntWithOneSlowStart(t *testing.T, slow int) summary.Summary {
	t.Helper()
	a := newApp().failing(after(killOfDB), workerWorks)

	result, _ := a.hunt(t, func(h *hunt.Hunt, _ *swarm.Subject) {
		h.Guided = func(ctx context.Context, file, out string, guide application.Guide) (verdict.Result, error) {
			if strings.Contains(read(t, out, hunt.ScheduleFile), "\nat ") && slow > 0 {
				slow--
				return verdict.Result{}, errors.New("the application does not work without faults: db fails its health check")
			}
			return a.guided(ctx, file, out, guide)
		}
	})
	return result
}

func TestASlowStartHidesNoFailureOfAnotherService(t *testing.T) {
	s := huntWithOneSlowStart(t, 1)
	if s.Verdict != verdict.Fail {
		t.Errorf("%s: %s", s.Verdict, s.Reason)
	}
}

func TestAHuntDoesNotPassIfARunIsNeverReady(t *testing.T) {
	s := huntWithOneSlowStart(t, math.MaxInt)
	if s.Verdict != verdict.Environment {
		t.Errorf("%s: %s", s.Verdict, s.Reason)
	}
}
