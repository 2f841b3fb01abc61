package watch

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sleep"
)

func TestAServiceThatEndsAtItsStartIsNoJob(t *testing.T) {
	for _, c := range []struct {
		name    string
		exit    int
		refused bool
	}{{"worker", 1, true}, {"api", 0, true}, {"tests", 1, false}} {
		p := &project{extra: "tests", state: func(name string, _ time.Duration, s *containers.State) { s.Running, s.Exit = name != c.name, c.exit }}
		_, err := p.run(t, application.System{Load: []application.Command{{Service: c.name, Args: []string{"buy"}}}})
		if (err != nil) != c.refused {
			t.Errorf("%s has ended with the code %d, and the error is %v", c.name, c.exit, err)
		}
	}
}

func TestASlowJobIsNoTrouble(t *testing.T) {
	for name, change := range map[string]func(*containers.State){
		"migrate":       func(s *containers.State) { s.Policy = true }, // on-failure, to wait for the database
		"seed":          func(s *containers.State) { s.HealthCheck = []string{"of the image"} },
		"collectstatic": func(*containers.State) {},
		"geodata":       func(s *containers.State) { s.Once = true },
	} {
		p := &project{extra: name, state: func(asked string, since time.Duration, s *containers.State) {
			if asked == name {
				s.Running = since+healAt < 12*time.Second
				change(s)
			}
		}}
		r, err := p.run(t, application.System{})
		if err != nil || len(r.Troubles()) > 0 || !slices.Equal(r.Jobs, []string{name}) {
			t.Errorf("%s: the jobs are %v, the troubles are %v, and the error is %v", name, r.Jobs, r.Troubles(), err)
		}
	}
}

func TestAJobThatFinishesAfterARestartFailsOnlyIfItHasCrashed(t *testing.T) {
	for code, want := range map[int][]string{139: {"migrate: crashes"}, 1: nil} {
		p := &project{extra: "migrate", state: func(name string, since time.Duration, s *containers.State) {
			s.Running = name != "migrate" || since+healAt < 12*time.Second
		}}
		p.exit = containers.Exit{Node: "migrate", Code: code}

		r, err := p.run(t, application.System{})
		hasCheck := slices.Contains(r.Services(), "migrate")
		if err != nil || !slices.Equal(symptoms(r), want) || hasCheck != (want != nil) {
			t.Errorf("exit code %d: the troubles of %v are %q, with the error %v", code, r.Services(), symptoms(r), err)
		}
	}
}

func TestAStartThatComposeHasWaitedForCountsForTheLimit(t *testing.T) {
	p := &project{
		state:  func(_ string, _ time.Duration, s *containers.State) { s.Started = s.Started.Add(-40 * time.Second) },
		health: during(40*time.Second, failed, fine),
	}
	if r, err := p.run(t, application.System{}); err != nil || len(r.Troubles()) > 0 {
		t.Errorf("the troubles are %v within %v, and the error is %v", r.Troubles(), r.Bound, err)
	}
}

func TestASlowLoadThatTheLabHasKilledGetsTimeToSucceed(t *testing.T) {
	p := &project{load: func(ctx context.Context, since time.Duration) containers.Output {
		sleep.For(ctx, 50*time.Second)
		if since > -50*time.Second && since < 0 { // the fault meets these executions
			sleep.For(ctx, never)
		}
		return fine
	}}
	if r, err := p.run(t, loaded); err != nil || len(r.Troubles()) > 0 {
		t.Errorf("the troubles are %v, and the error is %v", r.Troubles(), err)
	}
}

func TestAnErrorWithLongPausesIsSeenAfterTheLoad(t *testing.T) {
	for shift := time.Duration(0); shift < 5*time.Second; shift += time.Second {
		p := &project{log: every(5*time.Second, struck+shift, never, "cannot connect"), health: during(9*time.Second, failed, fine)}
		r, _ := p.run(t, loaded)
		if got := symptoms(r); !slices.Equal(got, []string{"worker: logs errors"}) {
			t.Errorf("with the shift %v, the troubles are %q", shift, got)
		}
	}
}

func TestALoadWithoutAShellGetsItsID(t *testing.T) {
	p := new(project)
	p.run(t, application.System{Load: []application.Command{{Service: "api", Args: []string{"curl", "/$RAFTLAB_ID/${RAFTLAB_ID}/$RAFTLAB_IDS"}}}})
	id := strings.TrimPrefix(p.ids[0], "RAFTLAB_ID=")
	if got, want := p.args[0][1], "/"+id+"/"+id+"/$RAFTLAB_IDS"; got != want {
		t.Errorf("the argument is %s, want %s", got, want)
	}
}

func TestAPassNamesAServiceThatHasNeverServed(t *testing.T) {
	r, _ := (&project{answer: func(time.Duration) application.Answer { return application.Closed }}).run(t, application.System{})
	if got := r.DataChecked(); !strings.Contains(got, "api did not serve") {
		t.Errorf("a PASS says only: %s", got)
	}
}

var rules = []application.Rule{
	{Name: "always", Command: application.Command{Service: "db", Args: []string{"check"}}},
	{Name: "eventually", Eventually: true, Command: application.Command{Service: "db", Args: []string{"check"}}},
}

func TestAServiceThatStaysDownHidesNoViolation(t *testing.T) {
	for _, lost := range []bool{false, true} {
		p := new(project)
		p.state = atWorker(func(_ time.Duration, s *containers.State) { s.Running = p.started.Load() })
		p.check = func(since time.Duration) containers.Output {
			return during(never, containers.Output{Stdout: map[bool]string{true: "4711"}[lost || !p.started.Load()]}, fine)(since)
		}
		r, _ := p.run(t, application.System{Rules: rules[1:]})
		if i := r.Invariants[0]; !i.Final || (i.Output != "") != lost || !slices.Equal(symptoms(r), []string{"worker: down"}) {
			t.Errorf("lost: %v; the invariant is %+v, and the troubles are %q", lost, i, symptoms(r))
		}
	}
}

func TestWorkThatABrokenServiceLeavesUndoneIsNoViolation(t *testing.T) {
	p := &project{health: during(never, failed, fine), check: during(never, containers.Output{Stdout: "4711"}, fine)}
	r, _ := p.run(t, application.System{Rules: rules})
	if always, eventually := r.Invariants[0], r.Invariants[1]; always.Output == "" || eventually.Output != "" || eventually.Final {
		t.Errorf("the invariants are %+v", r.Invariants)
	}
}

func TestAnInvariantCanUseTheImageOfAJob(t *testing.T) {
	p := &project{
		extra: "migrate", state: func(name string, _ time.Duration, s *containers.State) { s.Running = name != "migrate" },
		load: func(_ context.Context, since time.Duration) containers.Output {
			return during(never, containers.Output{Stdout: "4711"}, fine)(since)
		},
	}
	r, err := p.run(t, application.System{Rules: []application.Rule{{Name: "rule", Command: application.Command{Service: "migrate", Args: []string{"check"}}}}})
	if err != nil || r.Invariants[0].Output != "4711" || r.Invariants[0].Faultless {
		t.Errorf("the invariants are %+v, and the error is %v", r.Invariants, err)
	}
}

func TestAHealthCheckThatHasNeverPassedIsNamedAndDoesNotCount(t *testing.T) {
	noCurl := containers.Output{Exit: 1, Stderr: "/bin/sh: 1: curl: not found\n"}
	for name, p := range map[string]*project{
		"no program": {health: func(time.Duration) containers.Output { return noCurl }},
		"unhealthy": {health: func(time.Duration) containers.Output { return failed },
			state: func(_ string, _ time.Duration, s *containers.State) { s.Unhealthy = true }},
	} {
		r, err := p.run(t, application.System{})
		if err != nil || len(r.Troubles()) > 0 || r.Bound != timeLimitMin || !strings.Contains(r.DataChecked(), "api fails its health check") {
			t.Errorf("%s: the troubles are %v within %v, the error is %v, and a PASS says: %s", name, r.Troubles(), r.Bound, err, r.DataChecked())
		}
	}
	r, _ := (&project{health: during(never, noCurl, fine)}).run(t, application.System{})
	if got := symptoms(r); !slices.Equal(got, []string{"api: unhealthy"}) {
		t.Errorf("a check that had passed gives the troubles %q", got)
	}
}

func TestATroubleComesWithTheErrorThatItsLogEndsWith(t *testing.T) {
	p := &project{
		state: atWorker(func(since time.Duration, s *containers.State) { s.Running, s.Exit = since < -time.Second, 1 }),
		log: func(since time.Duration) string {
			return map[time.Duration]string{-10 * time.Second: "error: no telemetry", -2 * time.Second: "Traceback",
				-1900 * time.Millisecond: "ConnectionError: db", -1500 * time.Millisecond: "error: no telemetry"}[since]
		},
	}
	r, _ := p.run(t, application.System{})
	if got := r.Troubles()[0].Logged; got == nil || got.Text != "ConnectionError: db" {
		t.Errorf("the line is %v", got)
	}
}

func TestAnErrorWithLongPausesIsSeenWithoutALoad(t *testing.T) {
	r, _ := (&project{log: every(3900*time.Millisecond, struck+100*time.Millisecond, never, "cannot connect")}).run(t, application.System{})
	slower, _ := (&project{log: func(since time.Duration) string {
		return every(3*time.Second, -3500*time.Millisecond, 0, "cannot connect")(since) +
			every(5*time.Second, 5*time.Second, never, "cannot connect")(since)
	}}).run(t, application.System{})
	if got := slices.Concat(symptoms(r), symptoms(slower)); !slices.Equal(got, []string{"worker: logs errors", "worker: logs errors"}) {
		t.Errorf("the troubles of the two runs are %q, want the errors of the worker in each", got)
	}
}

func TestAnErrorOfTheStartIsNewAlsoIfNothingHasDelayedTheStart(t *testing.T) {
	p := &project{log: func(since time.Duration) string {
		return every(time.Second, -healAt, 4*time.Second-healAt, "refused")(since) + every(time.Second, 0, never, "refused")(since)
	}}
	r, _ := p.run(t, application.System{})
	if got := symptoms(r); !slices.Equal(got, []string{"worker: logs errors"}) {
		t.Errorf("the troubles are %q, want the errors of the worker", got)
	}
}

func TestTheLabWaitsForASlowServiceBehindAProxy(t *testing.T) {
	p := &project{answer: func(since time.Duration) application.Answer {
		if since+healAt < 35*time.Second {
			return 502
		}
		return 200
	}}
	r, _ := p.run(t, application.System{})
	if got := r.Containers[0].Ports[0].Answer; got != 200 {
		t.Errorf("the port answers %d before the faults, want 200", got)
	}
}

func TestAPassNamesANewErrorThatEndsOnlyWithTheLoad(t *testing.T) {
	for until, named := range map[time.Duration]bool{time.Second: false, 5 * time.Second: true} {
		r, _ := (&project{log: every(300*time.Millisecond, struck, until, "job failed")}).run(t, loaded)
		if got := r.DataChecked(); len(r.Troubles()) > 0 || strings.Contains(got, "job failed") != named {
			t.Errorf("with an error until %v after the heal, the troubles are %v, and a PASS says: %s", until, r.Troubles(), got)
		}
	}
}

func TestAFailureAtTheStartDoesNotLetOneSuccessCountAsARecovery(t *testing.T) {
	l := load{proven: map[string]time.Time{}, refuted: map[string]loadFailure{}}
	var run timeline
	l.note("", time.Now(), "", &run)
	l.note("", time.Now(), "refused", &run)
	for range 2 * streak {
		l.note("", time.Now(), "", &run)
	}
	run.warm = true
	healed := time.Now()
	l.note("", healed, "refused", &run)
	l.note("", healed, "", &run)
	if l.worksSince(healed, time.Now()) {
		t.Errorf("the load works after one success, want %d in a row", streak)
	}
}
