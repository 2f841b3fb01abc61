package watch

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/internal/backend/containers"
)

// lossy is a project whose invariant prints the ids of the requests that it has lost.
type lossy struct {
	project
	separator string

	lock      sync.Mutex
	all, lost []string
}

// losing returns a project that loses each request for which `loses` is true.
func losing(loses func(since time.Duration) bool) *lossy {
	p := &lossy{separator: "\n"}
	p.calm = 2
	p.serves = func(_ *tap.Listener, id string, since time.Duration) {
		p.lock.Lock()
		defer p.lock.Unlock()

		p.all = append(p.all, id)
		if loses(since) {
			p.lost = append(p.lost, id)
		}
	}
	p.check = func(time.Duration) containers.Output {
		p.lock.Lock()
		defer p.lock.Unlock()
		return containers.Output{Stdout: strings.Join(p.lost, p.separator)}
	}
	return p
}

func systemWith(eventually bool) application.System {
	rule := application.Rule{Name: "shipped", Eventually: eventually, Command: application.Command{Service: "db", Args: []string{"check"}}}
	return application.System{Load: []application.Command{{Service: "api", Args: []string{"buy"}}}, Rules: []application.Rule{rule}}
}

// wantScope runs the project with a second fault, if it gets so far.
func (p *lossy) wantScope(t *testing.T, eventually bool, want application.Scope) *application.Record {
	t.Helper()
	p.second = time.Second
	r, err := p.run(t, systemWith(eventually))
	if err != nil || !slices.Equal(r.FailedChecks(), []string{"shipped"}) || r.ScopeOf("shipped") != want {
		t.Fatalf("%v; the invariant is %+v, want the scope %q", err, r.Invariants, want)
	}
	return r
}

func TestARunGoesOnAfterTheLossOfRequestsThatAFaultHasHit(t *testing.T) {
	for _, eventually := range []bool{true, false} {
		p := losing(duringFault)
		r := p.wantScope(t, eventually, application.HitRequests)

		if !p.repaired.Load() || len(r.Damage) != 1 || !r.WithoutDamage().Invariants[0].Held() {
			t.Errorf("the second fault has begun: %t; the damage is %+v", p.repaired.Load(), r.Damage)
		}
	}
}

func TestOnlyANewIdIsNewDamage(t *testing.T) {
	for _, separator := range []string{"\n", ", "} {
		var p *lossy
		var hasStruck bool
		p = losing(func(since time.Duration) bool {
			isFirst := p.repaired.Load() && !hasStruck
			hasStruck = p.repaired.Load()
			return duringFault(since) || isFirst
		})
		p.separator = separator

		r := p.wantScope(t, true, application.HitRequests)
		if len(r.Damage) != 2 || !slices.Equal(digits.FindAllString(r.Damage[1].Output, -1), p.lost[len(p.lost)-1:]) {
			t.Errorf("of %q, the damage is %+v", p.lost, r.Damage)
		}
	}
}

func TestAWorkerThatDropsEachJobSinceTheFaultEndsTheRun(t *testing.T) {
	for _, eventually := range []bool{true, false} {
		p := losing(func(since time.Duration) bool { return since > -time.Second })
		p.wantScope(t, eventually, application.LaterRequests)
		if p.repaired.Load() {
			t.Error("the second fault has begun")
		}
	}
}

func TestAStoreThatForgetsEarlierRequestsEndsTheRun(t *testing.T) {
	for _, atSecondFault := range []bool{false, true} {
		var p *lossy
		var hasForgotten bool
		p = losing(func(since time.Duration) bool {
			isDue := duringFault(since) && !atSecondFault || p.repaired.Load()
			if isDue && !hasForgotten {
				hasForgotten = true
				p.lost = slices.Clone(p.all[len(p.all)-20:])
			}
			return false
		})
		p.wantScope(t, true, application.EarlierRequests)
	}
}

func TestAnOutputWithoutAnIdEndsTheRun(t *testing.T) {
	p := losing(duringFault)
	p.separator = "\nand 17 more\n"
	p.wantScope(t, true, "")
}

func TestAnOutputThatHasReachedItsLimitIsMoreThanDamage(t *testing.T) {
	for _, c := range []struct {
		limit     int
		separator string
		want      application.Scope
	}{
		{1, "\n", application.HiddenRequests},
		{2, ", ", application.HiddenRequests},
		{1000, "\n", application.HitRequests},
	} {
		p := losing(duringFault)
		p.check = func(time.Duration) containers.Output {
			p.lock.Lock()
			defer p.lock.Unlock()
			return containers.Output{Stdout: strings.Join(p.lost[:min(c.limit, len(p.lost))], c.separator)}
		}
		system := systemWith(true)
		system.Rules[0].Args = []string{"check", "limit", strconv.Itoa(c.limit)}

		if r, err := p.run(t, system); err != nil || r.ScopeOf("shipped") != c.want {
			t.Errorf("%v; with the limit %d, the invariant is %+v", err, c.limit, r.Invariants)
		}
	}
}

func TestLossesBesideAServiceThatDoesNotWorkAreMoreThanDamage(t *testing.T) {
	p := losing(duringFault)
	p.log = func(since time.Duration) string {
		if since > 0 {
			return "ERROR no connection"
		}
		return ""
	}

	r, _ := p.run(t, systemWith(true))
	if i := r.Invariants[0]; len(r.Troubles()) == 0 || i.Output == "" || i.Scope != "" {
		t.Errorf("the troubles are %v, and the invariant is %+v", r.Troubles(), i)
	}
}

func TestALossIsNotCalledDamageBeforeFreshRequestsWereRight(t *testing.T) {
	p := losing(duringFault)
	p.through(t, systemWith(false), func(ctx context.Context, w *Watch) {
		time.Sleep(faultAt - time.Since(p.began)) // in the bubble
		w.Strike([]string{"db"}, false)
		time.Sleep(healAt - faultAt)
		w.Healed()
		w.invariants.checkAlways(ctx)

		w.mu.Lock()
		defer w.mu.Unlock()
		if got := w.invariants.all[0].Scope; got != application.UnknownRequests {
			t.Errorf("the scope is %q", got)
		}
	})
}

func TestARunGoesOnAfterLostWorkOnlyIfLaterWorkIsDone(t *testing.T) {
	dropsForGood := func(ship func(), since time.Duration) {
		if since < -time.Second {
			ship()
		}
	}
	for want, work := range map[application.Scope]func(func(), time.Duration){
		application.HitRequests: dropsJobs, application.LaterRequests: dropsForGood,
	} {
		p := shipping("RPOP jobs", work)
		p.second = time.Second
		r := shipped(t, p)

		if r.ScopeOf(application.WorkIsDone) != want || p.repaired.Load() != (want == application.HitRequests) {
			t.Errorf("the troubles are %+v, want the scope %s", r.Troubles(), want)
		}
	}
}

func TestALoadIsNotBlamedForTheCalmPaceOfFreshRequests(t *testing.T) {
	p := losing(duringFault)
	r, err := p.through(t, systemWith(true), func(ctx context.Context, w *Watch) {
		time.Sleep(faultAt - time.Since(p.began)) // in the bubble
		w.Strike([]string{"db"}, false)
		time.Sleep(healAt - faultAt)

		w.mu.Lock()
		w.timeline.calm = w.timeline.timeLimit / 2 // as for slow requests with a short limit
		w.mu.Unlock()
		w.Healed()
		w.Recover(ctx, 1)
	})

	if err != nil || len(r.Troubles()) > 0 || r.ScopeOf("shipped") != application.HitRequests {
		t.Errorf("%v; the troubles are %v, and the invariant is %+v", err, r.Troubles(), r.Invariants)
	}
}

func TestALostRequestMayStillBeDoneTwice(t *testing.T) {
	var known damages
	known.remember(application.WorkIsDone, []int64{7})

	if !known.explains(tap.Difference{ID: 7}) || known.explains(tap.Difference{ID: 7, Doubled: true}) {
		t.Error("the loss must explain the missing write, and not a doubled one")
	}
}
