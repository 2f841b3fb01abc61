package watch

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/burst"
	"raftlab/internal/backend/containers"
)

// afterOverload runs a burst at a project that refuses its load from the moment at which ten requests come at once. It serves again when
// no request has come for the time `relief`.
func afterOverload(t *testing.T, refusal string, relief time.Duration) *application.Record {
	var mu sync.Mutex
	var times []time.Duration
	overloaded := false

	p := &project{calm: 2, load: func(_ context.Context, now time.Duration) containers.Output {
		mu.Lock()
		defer mu.Unlock()
		if n := len(times); n >= 10 {
			overloaded = now-times[n-10] < 10*time.Millisecond || overloaded && now-times[n-1] < relief
		}
		times = append(times, now)
		if overloaded {
			return containers.Output{Exit: 1, Stderr: refusal}
		}
		return fine
	}}

	return p.afterBurst(t, buying)
}

func (p *project) afterBurst(t *testing.T, s application.System) *application.Record {
	r, err := p.through(t, s, func(ctx context.Context, w *Watch) {
		w.Strike(p.Names(), false)
		if _, err := w.Burst(ctx, 1, burst.Usual); err != nil {
			t.Error(err)
		}
		w.Healed()
		w.Recover(ctx, 1)
	})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestAnOverloadMustEndWithItsBurst(t *testing.T) {
	for relief, want := range map[time.Duration]string{
		0:           "",
		time.Second: "the application catches up",
		time.Hour:   "the load of api succeeds",
	} {
		r := afterOverload(t, "status 503", relief)
		if got := strings.Join(r.FailedChecks(), ", "); got != want {
			t.Errorf("if a pause of %v ends the overload, %q fails, want %q", relief, got, want)
		}
		if caughtUp := len(r.CaughtUp) > 0; caughtUp != (want == "") {
			t.Errorf("if a pause of %v ends the overload, the application has caught up after %v", relief, r.CaughtUp)
		}
	}
}

func TestABanByARateLimiterIsOnlyASuspicion(t *testing.T) {
	r := afterOverload(t, "status 429", time.Hour)
	if len(r.Troubles()) > 0 || len(r.Suspicions) != 1 || !r.LockedOut {
		t.Errorf("the troubles are %v, and the suspicions %v", r.Troubles(), r.Suspicions)
	}
}

func TestTheControlNeedNotRepeatTheRequestsOfABurst(t *testing.T) {
	if r := afterOverload(t, "status 503", time.Second); r.Age.Requests > 100 {
		t.Errorf("the age has %d requests", r.Age.Requests)
	}
}

func TestDataThatABurstUsesUpIsOnlyASuspicion(t *testing.T) {
	var sold atomic.Int64
	p := &project{calm: 2, load: func(context.Context, time.Duration) containers.Output {
		if sold.Add(1) > 500 {
			return containers.Output{Exit: 22}
		}
		return fine
	}}

	if r := p.afterBurst(t, buying); len(r.Troubles()) > 0 || len(r.Suspicions) != 1 {
		t.Errorf("the troubles are %v, and the suspicions %v", r.Troubles(), r.Suspicions)
	}
}

func TestAJobThatIsDroppedInABurstIsLost(t *testing.T) {
	var jobs atomic.Int64
	p := shipping("RPOP jobs", func(ship func(), _ time.Duration) {
		if jobs.Add(1) != 300 {
			ship()
		}
	})

	r := p.afterBurst(t, application.System{ListsSteps: true, Load: buying.Load})
	if found := r.Troubles(); len(found) != 1 || found[0].Symptom != application.LosesWork {
		t.Errorf("the troubles are %v", found)
	}
}
