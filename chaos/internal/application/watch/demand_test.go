package watch

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sleep"
)

// buying has a load and an invariant.
var buying = application.System{
	Load:  []application.Command{{Service: "api", Args: []string{"buy"}}},
	Rules: []application.Rule{{Name: "paid once", Command: application.Command{Service: "db", Args: []string{"check"}}}},
}

func from[T any](begin time.Duration, then, usual T) func(time.Duration) T {
	return func(since time.Duration) T {
		if since >= begin {
			return then
		}
		return usual
	}
}

func TestChecksOnDemandStillFindWhatShowsLate(t *testing.T) {
	const late = 20 * time.Second
	violated := containers.Output{Stdout: "17"}

	for about, c := range map[string]struct {
		*project
		want string
	}{
		"nothing":                {&project{}, ""},
		"a health check":         {&project{health: from(late, failed, fine)}, "api works again"},
		"a slow error":           {&project{log: every(late/2, struck, never, "error: no connection")}, "worker works again"},
		"a dead consumer":        {&project{sockets: pollingEvery(time.Second, late, never)}, "worker works again"},
		"wrong data":             {&project{check: from(late, violated, fine)}, "paid once"},
		"wrong data for a while": {&project{check: during(4*time.Second, violated, fine)}, "paid once"},
		"a crash loop": {&project{state: atWorker(func(since time.Duration, s *containers.State) {
			s.Started = s.Started.Add(healAt + since.Truncate(late))
		})}, "worker works again"},
	} {
		c.calm = 2
		r, err := c.run(t, buying)
		if got := strings.Join(r.FailedChecks(), ", "); err != nil || got != c.want {
			t.Errorf("%s: %q has failed, with the error %v", about, got, err)
		}
	}
}

// programsDuring counts the requests and the checks during a long fault.
func programsDuring(t *testing.T, victim string) (requests, checks int64) {
	var requested, checked atomic.Int64
	check := func(time.Duration) containers.Output {
		checked.Add(1)
		return fine
	}
	p := &project{calm: 2, health: check, check: check, sockets: pollingEvery(time.Second, never, never)}
	p.load = func(context.Context, time.Duration) containers.Output {
		requested.Add(1)
		return fine
	}

	_, err := p.through(t, buying, func(_ context.Context, w *Watch) {
		w.Strike([]string{victim}, false)
		requested.Store(0)
		checked.Store(0)
		time.Sleep(application.Long) // in the bubble
		requests = requested.Load()
		checks = checked.Load()
		w.Healed()
	})
	if err != nil {
		t.Fatal(err)
	}
	return requests, checks
}

// crowdOnOneCore returns a project whose requests share a core. Each of them needs it for the time `work`.
func crowdOnOneCore(work, timeout time.Duration) *project {
	var running atomic.Int64
	p := &project{calm: 2, clients: 24}
	p.load = func(ctx context.Context, _ time.Duration) containers.Output {
		const tick = 100 * time.Millisecond
		running.Add(1)
		defer running.Add(-1)

		began := time.Now()
		for left := work; left > 0; left -= tick / time.Duration(running.Load()) {
			if !sleep.For(ctx, tick) || time.Since(began) > timeout {
				return failed
			}
		}
		return fine
	}
	return p
}

func TestACrowdDoesNotOverloadASlowApplicationBeforeItsFault(t *testing.T) {
	for _, work := range []time.Duration{4 * time.Second, 15 * time.Second} {
		p := crowdOnOneCore(work, 4*work)
		if _, err := p.through(t, buying, func(context.Context, *Watch) {}); err != nil {
			t.Errorf("with requests of %v: %v", work, err)
		}
	}
}

func TestACrowdDoesNotOverloadASlowApplicationAfterTheHeal(t *testing.T) {
	p := crowdOnOneCore(2500*time.Millisecond, 20*time.Second)

	r, err := p.through(t, buying, func(ctx context.Context, w *Watch) {
		w.Strike([]string{"db"}, false)
		time.Sleep(5 * time.Second) // in the bubble
		w.Healed()
		w.Recover(ctx, 1)
	})
	if err != nil || len(r.Troubles()) > 0 {
		t.Errorf("the troubles are %v, and the error is %v", r.Troubles(), err)
	}
}

func TestALongFaultStartsFewPrograms(t *testing.T) {
	if requests, checks := programsDuring(t, "db"); requests < 3 || requests > 12 || checks > 12 {
		t.Errorf("%d requests and %d checks", requests, checks)
	}
}

func TestALongFaultAtAWorkerStillBuildsABacklog(t *testing.T) {
	if requests, _ := programsDuring(t, "worker"); requests < 90 {
		t.Errorf("%d requests", requests)
	}
}

func TestAnEarlyFailureDoesNotHideASlowOneOfAnotherService(t *testing.T) {
	ends := func(name string, since time.Duration, s *containers.State) { s.Running = name != "api" || since < 0 }
	for about, p := range map[string]*project{"ended": {state: ends}, "unhealthy": {health: during(never, failed, fine)}} {
		p.sockets = pollingEvery(15*time.Second, struck, never)
		r, _ := p.run(t, buying)
		if got := r.FailedChecks(); !slices.Equal(got, []string{"api works again", "worker works again"}) {
			t.Errorf("%s: %q have failed", about, got)
		}
	}
}

func TestAMissingConnectionDoesNotWaitForTheSlowestStartOfTheProject(t *testing.T) {
	p := &project{health: from(50*time.Second-healAt, fine, failed), sockets: pollingEvery(5*time.Second, struck+time.Minute, never)}
	r, _ := p.through(t, application.System{}, func(ctx context.Context, w *Watch) {
		time.Sleep(struck + time.Minute - p.since()) // in the bubble
		w.Strike([]string{"db"}, false)
		w.Healed()
		w.Recover(ctx, 1)
	})

	if took := r.Recoveries[0].Took; r.Bound < 2*time.Minute || len(r.Troubles()) != 1 || took > time.Minute {
		t.Errorf("%v after %v, with a bound of %v", r.Troubles(), took, r.Bound)
	}
}

func TestTheControlLearnsALateErrorAndEndsAtAFailure(t *testing.T) {
	age := application.Age{Lived: healAt + time.Minute, Requests: 100}
	for p, works := range map[*project]bool{
		{log: every(time.Second, 0, never, "error: no licence")}: true,
		{health: from(0, failed, fine)}:                          false,
		{check: from(0, containers.Output{Stdout: "17"}, fine)}:  false,
	} {
		var baseline *application.Baseline
		var reached application.Age
		p.calm = 2
		r, _ := p.through(t, buying, func(ctx context.Context, w *Watch) { baseline, reached = w.Reach(ctx, age) })

		if (baseline != nil) != works || (len(r.FailedChecks()) == 0) != works {
			t.Fatalf("the baseline is %v, and %q have failed", baseline, r.FailedChecks())
		}
		if works && (!reached.Covers(age) || len(baseline.Replicas[2].Phrases) == 0) {
			t.Errorf("at the age %+v, the baseline is %+v", reached, baseline)
		}
	}
}

func TestAnInterruptKeepsTheFailureThatIsCertain(t *testing.T) {
	p := &project{health: from(0, failed, fine)}
	p.state = atWorker(func(since time.Duration, s *containers.State) { s.Running = since < 0 })

	_, _ = p.through(t, application.System{}, func(ctx context.Context, w *Watch) {
		w.Strike([]string{"db"}, false)
		time.Sleep(-p.since()) // in the bubble
		w.Healed()

		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		if got := w.Recover(ctx, 1).Troubles; len(got) != 1 {
			t.Errorf("the troubles are %v", got)
		}
	})
}

func TestTheMessageOfAHealthCheckOnDemandHasNotCeased(t *testing.T) {
	p := &project{calm: 2}
	p.health = func(time.Duration) containers.Output {
		redis{p.listener, "api", 1}.call("GET alive", "$1\r\n1\r\n")
		return fine
	}

	r, _ := p.through(t, application.System{}, func(ctx context.Context, w *Watch) {
		w.Strike([]string{"worker"}, false)
		w.Healed()
		w.Recover(ctx, 1)
		time.Sleep(2 * time.Minute) // in the bubble
	})
	if len(r.Suspicions) > 0 {
		t.Errorf("the suspicions are %+v", r.Suspicions)
	}
}
