package hunt

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
)

var (
	started = application.Container{Name: "db", Service: "db", HealthCheck: true}
	unready = application.Container{Name: "db", Service: "db", NeverHealthy: "fails its health check with exit code 1"}
)

// failingHunt hunts in an application that fails in each run with faults. The first run sees db as `first`, and the others record `later`.
func failingHunt(t *testing.T, first application.Container, later application.Record) Summary {
	fails := system(func(run schedule.Schedule) verdict.Check {
		if len(run.Events) == 0 {
			return verdict.Check{}
		}
		return verdict.Check{Name: "db works again", Verdict: verdict.Fail, Class: verdict.Safety}
	})
	summary, _, err := hunted(t, fails, func(h *Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		calm := application.Record{Containers: []application.Container{first}}
		*subject = swarm.Subject{Application: &calm, Possible: subject.Possible}
		h.Deadline = time.Now().Add(time.Hour)
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := fails.execute(ctx, file, out, within)
			r.Application = &calm
			if len(r.Faults) > 0 {
				r.Application = &later
			}
			return r, err
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return summary
}

func TestARunThatHitsAServiceDuringItsFirstStartIsNoFinding(t *testing.T) {
	s := failingHunt(t, started, application.Record{Containers: []application.Container{unready}})
	if s.Verdict != verdict.Environment || len(s.Undecided) != 1 || !strings.Contains(s.Undecided[0].Reason, "db did not finish its start") {
		t.Errorf("%s: %s; the runs without a verdict are %+v", s.Verdict, s.Reason, s.Undecided)
	}
}

func TestAHealthCheckThatNeverPassesHidesNoFinding(t *testing.T) {
	s := failingHunt(t, unready, application.Record{Containers: []application.Container{unready}})
	if s.Verdict != verdict.Fail {
		t.Errorf("%s: %s", s.Verdict, s.Reason)
	}
}

func TestASlowStartHidesNoViolatedInvariant(t *testing.T) {
	later := application.Record{Containers: []application.Container{unready}, Invariants: []application.Invariant{{Output: "4711"}}}
	s := failingHunt(t, started, later)
	if s.Verdict != verdict.Fail {
		t.Errorf("%s: %s", s.Verdict, s.Reason)
	}
}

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
				r.Application = &application.Record{Containers: []application.Container{unready}}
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
	if s.Verdict != verdict.Environment || s.Unrepeated == 0 {
		t.Errorf("%s: %s", s.Verdict, s.Reason)
	}
}
