package hunt

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
)

var started = application.Container{Name: "db", Service: "db", HealthCheck: true}

// huntWithOneSlowStart hunts in an application that fails only in the first schedule with faults. In the first `slow` runs of this
// schedule, db is not ready.
func huntWithOneSlowStart(t *testing.T, slow int) Summary {
	var failing string
	fails := system(func(run schedule.Schedule) verdict.Check {
		if failing == "" && len(run.Events) > 0 {
			failing = run.String()
		}
		if run.String() != failing {
			return verdict.Check{}
		}
		return verdict.Check{Name: "api works again", Verdict: verdict.Fail, Class: verdict.Safety}
	})
	summary, _, err := hunted(t, fails, func(h *Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		calm := application.Record{Containers: []application.Container{started}}
		*subject = swarm.Subject{Application: &calm, Possible: subject.Possible}
		h.Parallel, h.Deadline = 1, time.Now().Add(time.Hour)
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := fails.execute(ctx, file, out, within)
			seen := calm
			for _, f := range r.Faults {
				seen.Recoveries = append(seen.Recoveries, application.Recovery{Fault: f.Number})
			}
			r.Application = &seen
			if r.Verdict == verdict.Fail && slow > 0 {
				slow--
				return verdict.Result{}, errors.New("the application does not work without faults: db fails its health check")
			}
			return r, err
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return summary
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
