package watch

import (
	"context"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
)

func TestAnOvertimeTellsASlowRecoveryFromNone(t *testing.T) {
	const late, overtime = 56 * time.Second, 3 * time.Minute

	for name, failing := range map[string]func(until time.Duration) *project{
		"health": func(until time.Duration) *project { return &project{health: during(until, failed, fine)} },
		"log": func(until time.Duration) *project {
			return &project{log: every(time.Second, struck, until, "error: refused")}
		},
		"link": func(until time.Duration) *project { return &project{sockets: pollingEvery(time.Second, struck, until)} },
		"load": func(until time.Duration) *project {
			return &project{load: func(_ context.Context, since time.Duration) containers.Output {
				return during(until, failed, fine)(since)
			}}
		},
	} {
		for _, until := range []time.Duration{late, never} {
			p := failing(until)
			p.calm = 2
			r, err := p.run(t, application.System{Load: loaded.Load, Overtime: overtime})
			if err != nil || len(r.Troubles()) != 1 {
				t.Fatalf("%s: the troubles are %v, and the error is %v", name, r.Troubles(), err)
			}

			got := r.Troubles()[0]
			isSlow := (got.BackAfter-late).Abs() <= overtimeEvery+2*pollEvery && got.BrokenAfter == 0
			isBroken := got.BackAfter == 0 && got.BrokenAfter >= overtime
			if until == late && !isSlow || until == never && !isBroken {
				t.Errorf("%s for %v: back after %v, still broken after %v", name, until, got.BackAfter, got.BrokenAfter)
			}
		}
	}
}

func TestTheControlNeedNotBecomeOlderForAnOvertime(t *testing.T) {
	age := func(overtime time.Duration) time.Duration {
		r, _ := (&project{health: during(never, failed, fine)}).run(t, application.System{Overtime: overtime})
		return r.Age.Lived
	}
	if with, without := age(3*time.Minute), age(0); (with - without).Abs() > time.Second {
		t.Errorf("the age is %v with an overtime, and %v without", with, without)
	}
}

func TestAnOvertimeTellsLateWorkFromLostWork(t *testing.T) {
	const overtime = 3 * time.Minute

	for until, want := range map[time.Duration]application.Lateness{time.Minute: {BackAfter: time.Minute}, never: {BrokenAfter: overtime}} {
		p := &project{check: during(until, containers.Output{Stdout: "order-4711"}, fine)}
		r, _ := p.run(t, application.System{Rules: rules[1:], Overtime: overtime})

		got := r.Invariants[0]
		if got.Output == "" || (got.BackAfter-want.BackAfter).Abs() > 5*time.Second || got.BrokenAfter != want.BrokenAfter {
			t.Errorf("with an output for %v, the invariant is %+v", until, got)
		}
	}
}

func TestAnOvertimeStaysCalmIfOnlyOneOfTwoRequestsFails(t *testing.T) {
	const overtime = 3 * time.Minute
	load := []application.Command{{Service: "api", Request: "buy", Args: []string{"buy"}}, {Service: "api", Request: "report", Args: []string{"report"}}}
	requests := func(overtime time.Duration) int {
		p := &project{brokenRequest: "report", calm: 2}
		p.run(t, application.System{Load: load, Overtime: overtime})
		return len(p.ids)
	}

	if further := requests(overtime) - requests(0); further > int(overtime/overtimeEvery) {
		t.Errorf("the overtime has had %d requests", further)
	}
}

func TestAnOvertimeRunsTheLoadWhoseFreshRequestsHaveFailed(t *testing.T) {
	const from, until = 20 * time.Second, 2 * time.Minute

	p := losing(duringFault)
	p.load = func(_ context.Context, since time.Duration) containers.Output {
		if from < since && since < until {
			return failed
		}
		return fine
	}
	system := systemWith(true)
	system.Overtime = 3 * time.Minute

	r, _ := p.run(t, system)
	got := r.Troubles()
	if len(got) != 1 || got[0].BrokenAfter > 0 || (got[0].BackAfter-until).Abs() > 2*overtimeEvery {
		t.Errorf("the troubles are %#v", got)
	}
}
