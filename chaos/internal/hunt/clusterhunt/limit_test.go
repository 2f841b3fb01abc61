package clusterhunt

import (
	"context"
	"testing"
	"time"

	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
)

func TestTheLimitOfARunLeavesTimeForAWaitAboveALongBound(t *testing.T) {
	const bound = 5 * time.Minute
	neverElects := func(run schedule.Schedule) (c verdict.Check) {
		if len(run.Events) > 0 && run.Limit > run.End+bound {
			c = verdict.Check{Name: "availability", Verdict: verdict.Fail}
		}
		return c
	}
	s, _, err := hunted(t, neverElects, func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		subject.Virtual, h.Runs = true, 1
		h.SpaceAfter = func(verdict.Result) (*swarm.Space, string, error) {
			space, err := swarm.New(*subject)
			if err == nil {
				space.Bound = bound
			}
			return space, "", err
		}
	})
	if s.Verdict != verdict.Fail {
		t.Errorf("seed 1: got %s (%s, error %v), want FAIL", s.Verdict, s.Reason, err)
	}
}
