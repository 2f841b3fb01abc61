package watch

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sleep"
)

// expect runs a project with nothing written, and compares its troubles.
func expect(t *testing.T, p *project, want ...string) *application.Record {
	t.Helper()
	r, err := p.run(t, application.System{})
	if got := symptoms(r); err != nil || !slices.Equal(got, want) || (len(want) == 0 && !r.Finished()) {
		t.Errorf("the troubles are %v with the error %v, want %q", r.Troubles(), err, want)
	}
	return r
}

// restarting returns a worker whose process ends after each `life`, from a time after the heal.
func restarting(from, life time.Duration) func(string, time.Duration, *containers.State) {
	return func(name string, since time.Duration, s *containers.State) {
		if name == "worker" && since >= from {
			s.Started = s.Started.Add(healAt + from + (since - from).Truncate(life))
		}
	}
}

func TestASlowCrashLoopIsATrouble(t *testing.T) {
	for _, life := range []time.Duration{10 * time.Second, 25 * time.Second} {
		expect(t, &project{victim: "worker", state: restarting(-time.Second, life)}, "worker: restarts")
	}
}

func TestAWorkerThatRecyclesItselfIsNoTroubleWhileAnotherServiceIsSlow(t *testing.T) {
	r := expect(t, &project{state: restarting(-healAt, 10*time.Second), health: during(25*time.Second, failed, fine)})
	if got := r.DataChecked(); !strings.Contains(got, "even without faults, worker restarts after 10s") {
		t.Errorf("a PASS says only: %s", got)
	}
}

func TestAWorkerThatRecyclesItselfMayNotCrashAtOnce(t *testing.T) {
	usual := restarting(-healAt, 10*time.Second)
	broken := restarting(0, 2*time.Second)
	expect(t, &project{state: func(name string, since time.Duration, s *containers.State) {
		if since < 0 {
			usual(name, since, s)
		} else {
			broken(name, since, s)
		}
	}}, "worker: restarts")
}

func TestAServiceWithoutASignOfWorkIsWatchedForAsLongAsItsLogShowedAStart(t *testing.T) {
	const start = 50 * time.Second
	p := &project{
		victim: "worker",
		log: func(since time.Duration) string {
			return map[time.Duration]string{25 * time.Second: "loading plugins", start: "ready for work"}[since+healAt]
		},
		state: atWorker(func(since time.Duration, s *containers.State) {
			s.Started = s.Started.Add(healAt - time.Second)
			s.Running = since < start
			s.Exit = 1
		}),
	}
	expect(t, p, "worker: down")
}

func TestOnlyAServiceWithASignOfWorkIsObserved(t *testing.T) {
	noCheck := func(_ string, _ time.Duration, s *containers.State) { s.HealthCheck = nil }
	for want, p := range map[string]*project{
		"db worker":     {},
		"api db worker": {state: noCheck, answer: func(time.Duration) application.Answer { return 404 }},
		"":              {sockets: pollingEvery(time.Second, never, never)},
	} {
		if got := strings.Join(expect(t, p).NotObserved(), " "); got != want {
			t.Errorf("the lab has not observed %q, want %q", got, want)
		}
	}
}

func TestAHealthCheckFollowsDockersRule(t *testing.T) {
	slow := func(since time.Duration) containers.Output {
		time.Sleep(during(never, 5*time.Second, 0)(since))
		return fine
	}
	expect(t, &project{health: slow}, "api: unhealthy")

	checks := 0
	everySecondFails := func(time.Duration) containers.Output {
		checks++
		return []containers.Output{fine, failed}[checks%2]
	}
	expect(t, &project{health: everySecondFails})

	expect(t, &project{victim: "api", health: during(50*time.Second, failed, fine), state: func(name string, since time.Duration, s *containers.State) {
		if name == "api" && since >= struck {
			s.Started = s.Started.Add(healAt - time.Second)
			s.HealthStartPeriod = time.Minute
		}
	}})
}

func TestAHealthCheckThatTurnsSlowIsATroubleAlthoughTheEngineNoticesItLate(t *testing.T) {
	slow := func(since time.Duration) containers.Output {
		time.Sleep(during(never, 5*time.Second, 0)(since))
		return fine
	}
	for engine, state := range map[string]func(string, time.Duration, *containers.State){
		"with the default interval": func(_ string, since time.Duration, s *containers.State) { s.Healthy = since < 100*time.Second },
		"in virtual time": func(_ string, _ time.Duration, s *containers.State) {
			s.Healthy = true
			s.HealthEnded = true
		},
	} {
		t.Run(engine, func(t *testing.T) { expect(t, &project{health: slow, state: state}, "api: unhealthy") })
	}
}

func TestAHealthCheckThatTheEngineAlwaysStartsSlowlyIsNoTrouble(t *testing.T) {
	slow := func(time.Duration) containers.Output {
		time.Sleep(2 * time.Second)
		return fine
	}
	expect(t, &project{health: slow, state: func(_ string, _ time.Duration, s *containers.State) { s.Healthy = true }})
}

// joined returns a log with the lines of two.
func joined(a, b func(time.Duration) string) func(time.Duration) string {
	return func(since time.Duration) string { return a(since) + b(since) }
}

func TestANewErrorThatNeverEndsIsATrouble(t *testing.T) {
	const head = `{"log":{"level":"ERROR","logger":"com.shop.Worker"},"process":{"thread":{"name":"main"}},"service":{"name":"worker"},"message":`
	const half = 500 * time.Millisecond
	name := func(since time.Duration) string {
		return strings.Map(func(r rune) rune { return r + 'm' - '0' }, fmt.Sprint(int64(since.Abs())))
	}

	for about, log := range map[string]func(time.Duration) string{
		"at each slow poll": joined(every(15*time.Second, -healAt, 0, "poll done"), every(15*time.Second, 15*time.Second, never, "cannot poll")),
		"at a poll that a short baseline sees only twice": joined(every(20*time.Second, -healAt, 0, "poll done"),
			every(20*time.Second, 16*time.Second, never, "cannot poll")),
		"behind a long head": joined(every(time.Second, -healAt, never, head+`"cannot export"}`),
			every(time.Second, half, never, head+`"the database is closed"}`)),
		"of known words": joined(every(time.Second, -healAt, never, "db: cannot connect to collector"),
			every(time.Second, half, never, "cannot connect to db")),
		"with a new name in each line": func(since time.Duration) string {
			return every(time.Second, 0, never, name(since)+" was not served: channel is not open")(since)
		},
	} {
		t.Run(about, func(t *testing.T) { expect(t, &project{log: log}, "worker: logs errors") })
	}
}

func TestAnErrorWithAPeriodAboveTheTimeLimitIsATroubleIfItHasComeTwice(t *testing.T) {
	p := &project{log: every(45*time.Second, 10*time.Second, never, "cannot poll")}
	r, _ := p.through(t, application.System{}, func(ctx context.Context, w *Watch) {
		time.Sleep(faultAt - time.Since(p.began))
		w.Strike([]string{"db"}, true)
		time.Sleep(healAt - faultAt)
		w.Healed()
		w.Recover(ctx, 1)
		time.Sleep(90 * time.Second)
	})
	if got := symptoms(r); !slices.Equal(got, []string{"worker: logs errors"}) {
		t.Errorf("the troubles are %q", got)
	}
}

func TestTheLevelOfALineDecidesBeforeItsWords(t *testing.T) {
	for line, want := range map[string]bool{
		`{"level":50,"msg":"job dropped"}`:                  true,
		`{"level":30,"msg":"last error: timeout"}`:          false,
		"10:00AM WRN job dropped":                           true,
		"10:00AM INF done=40 last_error=timeout":            false,
		"fail: Worker[0] job dropped":                       true,
		"2026-01-31T10:00:00.000Z info: last_error=timeout": false,
		"cannot load the user info: no answer":              true,
		"driver: bad connection":                            true,
		"Connection terminated unexpectedly":                true,
		"totals: done=40 failed=0":                          false,
	} {
		if isError(line) != want {
			t.Errorf("%q is an error: %v", line, !want)
		}
	}
}

func TestATotalOrAStateInALineIsNoError(t *testing.T) {
	for before, after := range map[string]string{
		"totals: done=33 failed=0":    "totals: done=33 failed=4",
		"INFO status: last error: no": "INFO status: last error: connection refused",
	} {
		expect(t, &project{log: joined(every(time.Second, -healAt, 0, before), every(time.Second, 0, never, after))})
	}
}

func TestAControlTellsWhetherAWeakSignNeedsTheFault(t *testing.T) {
	late := func() *project { return &project{log: every(2*time.Second, 0, never, "WARN failed to export spans")} }
	idleTimeout := func() *project { return &project{sockets: pollingEvery(time.Second, 0, never)} }
	recycling := func() *project { return &project{state: restarting(0, 10*time.Second)} }

	for name, c := range map[string]struct {
		run, control *project
		usual        bool
	}{
		"an error that comes anyway":      {late(), late(), true},
		"an error of the fault":           {late(), new(project), false},
		"a connection that ends anyway":   {idleTimeout(), idleTimeout(), true},
		"a connection that the fault cut": {idleTimeout(), &project{sockets: pollingEvery(time.Second, never, never)}, false},
		"restarts that come anyway":       {recycling(), recycling(), true},
		"restarts after the fault":        {recycling(), new(project), false},
	} {
		r, _ := c.run.run(t, application.System{})
		if r.ControlAge() <= healAt {
			t.Fatalf("%s: the troubles %v need a control of %v", name, r.Troubles(), r.ControlAge())
		}

		c.control.control(t, r)
		if r.ControlAge() > 0 || r.AllUsual() != c.usual {
			t.Errorf("%s: the sign is usual: %v, and needs a further control of %v", name, r.AllUsual(), r.ControlAge())
		}
	}
}

func TestARunWithABaselineBeginsWhenThatIsBack(t *testing.T) {
	healthyAfter := func(start time.Duration) *project {
		return &project{health: func(since time.Duration) containers.Output {
			if since+healAt < start {
				return failed
			}
			return fine
		}}
	}
	first := expect(t, healthyAfter(5*time.Second))
	known := application.System{Baseline: first.Baseline}

	p := healthyAfter(8 * time.Second)
	var began time.Duration
	_, err := p.through(t, known, func(context.Context, *Watch) { began = time.Since(p.began) })
	if err != nil || began < 8*time.Second || began > 15*time.Second {
		t.Errorf("the faults could begin after %v, and the error is %v", began, err)
	}

	p = healthyAfter(never)
	p.state = func(_ string, _ time.Duration, s *containers.State) { s.Unhealthy = true }
	if _, err := p.run(t, known); err == nil || !strings.Contains(err.Error(), "--start-within") {
		t.Errorf("a check that had passed in the baseline never passes, and the error is %v", err)
	}
}

func TestTheNextFaultHidesNoViolation(t *testing.T) {
	p := &project{second: time.Second}
	p.check = func(since time.Duration) containers.Output {
		if since < struck || p.repaired.Load() {
			return fine
		}
		return containers.Output{Stdout: "4711"}
	}

	r, _ := p.run(t, application.System{Load: loaded.Load, Rules: rules[1:]})
	if r.Invariants[0].Output != "4711" || p.repaired.Load() {
		t.Errorf("the invariant is %+v", r.Invariants[0])
	}
}

func TestTheLoadGoesOnAfterEachRecovery(t *testing.T) {
	var latest time.Duration
	p := &project{second: time.Minute}
	p.load = func(_ context.Context, since time.Duration) containers.Output {
		p.mu.Lock()
		defer p.mu.Unlock()
		latest = since
		return fine
	}

	r, _ := p.run(t, application.System{Load: loaded.Load, Rules: rules})
	if len(r.Recoveries) != 3 || len(r.Troubles()) > 0 || latest < time.Minute {
		t.Errorf("the recoveries are %+v, and the last request came %v after the first heal", r.Recoveries, latest)
	}
}

func TestABacklogThatOnlyGrowsIsNotCalledSlow(t *testing.T) {
	for about, output := range map[string]func(jobs int) string{
		"a list": func(jobs int) string {
			return strings.Join(strings.Split("abcdefghijklmnopqrstuvwxyz", "")[:jobs], "\n")
		},
		"a count": func(jobs int) string { return fmt.Sprint(jobs, " jobs") },
	} {
		p := &project{check: func(since time.Duration) containers.Output {
			return during(never, containers.Output{Stdout: output(1 + int(max(0, since)/(10*time.Second)))}, fine)(since)
		}}
		r, _ := p.run(t, application.System{Rules: rules[1:]})
		if i := r.Invariants[0]; !i.Growing || i.Changing || (about == "a list" && i.At > 2*r.Bound) {
			t.Errorf("%s: the invariant is %+v", about, i)
		}
	}
}

func TestAnInvariantRunsInEachReplica(t *testing.T) {
	p := &project{extra: "db-2", checkIn: func(name string, since time.Duration) containers.Output {
		if name == "db-2" && since > 0 {
			return containers.Output{Stdout: "stale"}
		}
		return fine
	}}
	r, _ := p.run(t, application.System{Rules: rules[:1]})
	if i := r.Invariants[0]; i.Output != "stale" || i.In != "db-2" {
		t.Errorf("the invariant is %+v", i)
	}
}

func TestALuckyRowOfSuccessesIsNoRecovery(t *testing.T) {
	for seed := range uint64(8) {
		random := rand.New(rand.NewPCG(seed, 0))
		p := new(project)
		p.load = func(_ context.Context, since time.Duration) containers.Output {
			p.mu.Lock()
			defer p.mu.Unlock()
			if since >= struck && random.IntN(3) == 0 { // one of three replicas is broken
				return failed
			}
			return fine
		}

		if r, _ := p.run(t, loaded); !slices.Equal(symptoms(r), []string{"api: load fails"}) {
			t.Errorf("seed %d: the recoveries are %+v", seed, r.Recoveries)
		}
	}
}

// failingAt returns a project with a slow load, whose executions fail by their number and their time.
func failingAt(fails func(number int, since time.Duration) bool) *project {
	p := new(project)
	number := 0
	p.load = func(ctx context.Context, since time.Duration) containers.Output {
		sleep.For(ctx, 3*time.Second)

		p.mu.Lock()
		defer p.mu.Unlock()
		number++
		if fails(number, since) {
			return failed
		}
		return fine
	}
	return p
}

func TestOneFailureDuringTheWarmUpDoesNotExcuseABrokenReplica(t *testing.T) {
	p := failingAt(func(number int, since time.Duration) bool { return number == 2 || since >= struck && number%2 == 0 })

	r, _ := p.run(t, loaded)

	if !slices.Equal(symptoms(r), []string{"api: load fails"}) {
		t.Errorf("the recoveries are %+v", r.Recoveries)
	}
}

func TestASlowLoadThatOftenFailsWithoutFaultsIsNotBlamed(t *testing.T) {
	p := failingAt(func(number int, _ time.Duration) bool { return number%2 == 0 })

	r, _ := p.run(t, loaded)

	if len(symptoms(r)) > 0 {
		t.Errorf("the recoveries are %+v", r.Recoveries)
	}
}

func TestTheRestartsAndErrorsOfALongMigrationAreNotUsual(t *testing.T) {
	const migrated = 60 * time.Second
	early := restarting(-healAt, 12*time.Second)
	late := restarting(0, 12*time.Second)
	p := &project{
		extra: "schema",
		log:   every(12*time.Second, -healAt, migrated-healAt+time.Second, "FATAL: no such table"),
		state: func(name string, since time.Duration, s *containers.State) {
			s.Running = name != "schema" || since+healAt < migrated-5*time.Second
			if since < 0 {
				early(name, min(since, migrated-healAt), s)
			} else {
				late(name, since, s)
			}
		},
	}

	r := expect(t, p, "worker: restarts")
	if usual, _ := r.Baseline.Of("worker"); usual.Life > 0 || len(usual.Phrases) > 0 {
		t.Errorf("the baseline of the worker is %+v", usual)
	}
}

func TestAServiceThatEndsEarlyInOneCopyIsNoJob(t *testing.T) {
	first := expect(t, new(project))
	p := &project{state: func(name string, _ time.Duration, s *containers.State) { s.Running = name != "worker" }}
	if _, err := p.run(t, application.System{Baseline: first.Baseline}); err == nil || !strings.Contains(err.Error(), "worker exited") {
		t.Errorf("the error is %v", err)
	}
}
