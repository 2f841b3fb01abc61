package watch

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sleep"
	"raftlab/internal/testenv"
)

const struck = faultAt - healAt

// during returns `then` from the start of the fault until a time after the heal, and `usual` otherwise.
func during[T any](until time.Duration, then, usual T) func(time.Duration) T {
	return func(since time.Duration) T {
		if since >= struck && since < until {
			return then
		}
		return usual
	}
}

// every returns a log with a line at a period, between two times.
func every(period, from, until time.Duration, line string) func(time.Duration) string {
	return func(since time.Duration) string {
		if since >= from && since < until && (since-from)%period == 0 {
			return fmt.Sprintf("%d %s", since.Milliseconds(), line)
		}
		return ""
	}
}

func atWorker(change func(since time.Duration, s *containers.State)) func(string, time.Duration, *containers.State) {
	return func(name string, since time.Duration, s *containers.State) {
		if name == "worker" && since >= struck {
			change(since, s)
		}
	}
}

const never = time.Hour

var (
	fine   = containers.Output{}
	failed = containers.Output{Exit: 2, Stderr: "no connection"}
)

func TestAServiceThatDoesNotWorkAgainIsNamed(t *testing.T) {
	for want, p := range map[string]*project{
		"api: unhealthy":      {health: during(never, failed, fine)},
		"api: wrong answer":   {answer: during[application.Answer](never, 502, 404)},
		"worker: logs errors": {log: every(500*time.Millisecond, struck, never, "will try again: InterfaceError")},
		// even with the exit code 0
		"worker: down": {state: atWorker(func(_ time.Duration, s *containers.State) { s.Running = false })},
		"worker: restarts": {state: atWorker(func(since time.Duration, s *containers.State) {
			s.Started = s.Started.Add(healAt + since.Truncate(4*time.Second))
		})},
	} {
		r, err := p.run(t, application.System{})
		if got := symptoms(r); err != nil || !slices.Equal(got, []string{want}) {
			t.Errorf("the troubles are %q with the error %v, want %q", got, err, want)
		}
	}
}

func TestOnlyASignalThatNoProgramChoosesFailsAServiceThatRunsAgain(t *testing.T) {
	const nilPointer = "panic: runtime error\n[signal SIGSEGV: segmentation violation code=0x1 addr=0x0 pc=0x4]\n"

	for exit, crashes := range map[containers.Exit]bool{
		{Code: 139}:                true,
		{Code: 132}:                true,
		{Code: 136}:                true,
		{Code: 2, Log: nilPointer}: true,
		{Code: 134, Log: "#\n#  SIGSEGV (0xb) at pc=0x7f, pid=1, tid=7\n"}: true,

		{Code: 137}:                           false,
		{Code: 2, Log: "panic: no database"}:  false,
		{Code: 1, Log: "connection refused"}:  false,
		{Code: 134, Log: "handles SIGSEGV: "}: false,
	} {
		exit.Node = "worker"
		r, err := (&project{exit: exit}).run(t, application.System{})

		got := symptoms(r)
		if err != nil || slices.Contains(got, "worker: crashes") != crashes || len(got) > 1 {
			t.Errorf("%+v: the troubles are %q, with the error %v", exit, got, err)
		}
	}
}

func TestOnlyABugThatTheRuntimeReportsFailsAServiceThatRunsAgain(t *testing.T) {
	testenv.Long(t)
	const stack = "\n\ngoroutine 1 [running]:\nmain.main()\n\t/src/main.go:7 +0x1d\n"
	const index = "panic: runtime error: index out of range [0] with length 0" + stack
	const assertion = "worker: queue.c:41: pop: Assertion `q->length > 0' failed.\n"
	survived := strings.Repeat("http: panic serving 10.0.0.1:80: runtime error: integer divide by zero"+stack, 100)

	for name, c := range map[string]struct {
		code    int
		log     string
		crashes bool
	}{
		"a wrong index":           {2, index, true},
		"a race":                  {2, "fatal error: concurrent map writes" + stack, true},
		"a closed channel":        {2, survived + "panic: send on closed channel" + stack, true},
		"a failed assertion":      {134, assertion, true},
		"a panic on purpose":      {2, "panic: dial tcp: connection refused" + stack, false},
		"the same, after a bug":   {2, index + "panic: no database" + stack, true},
		"panics that it survived": {2, survived, true},
		"no memory":               {2, "fatal error: runtime: out of memory" + stack, false},
		"an abort on purpose":     {134, "terminate called after throwing an instance of 'pqxx::broken_connection'\n", false},
		"a kill":                  {137, index + assertion, false},
	} {
		r, err := (&project{exit: containers.Exit{Node: "worker", Code: c.code, Log: c.log}}).run(t, application.System{})
		if got := slices.Compact(symptoms(r)); err != nil || slices.Contains(got, "worker: crashes") != c.crashes || len(got) > 1 {
			t.Errorf("%s: the troubles are %q, with the error %v", name, got, err)
		}
	}
}

func TestAGoRuntimeErrorFailsAServiceWhereverItIsLogged(t *testing.T) {
	const nilPointer = "runtime error: invalid memory address or nil pointer dereference"
	system := application.System{Harmless: regexp.MustCompile("self-test")}

	for line, fails := range map[string]bool{
		"http: panic serving 10.0.0.1:80: " + nilPointer: true,
		`{"level":"error","error":"` + nilPointer + `"}`: true,
		"child | fatal error: concurrent map writes":     true,
		"http: panic serving 10.0.0.1:80: no database":   false,
		"non-fatal error: runtime error: no such table":  false,
		"self-test: " + nilPointer:                       false,
	} {
		r, err := (&project{log: every(time.Hour, struck, never, line)}).run(t, system)
		if got := symptoms(r); err != nil || slices.Equal(got, []string{"worker: crashes"}) != fails {
			t.Errorf("after %q, the troubles are %q, with the error %v", line, got, err)
		}
	}
}

func TestExitCode1IsACrashOnlyIfAddressSanitizerHasEndedTheProcessForABug(t *testing.T) {
	const freed = "SUMMARY: AddressSanitizer: heap-use-after-free log.c:8 in log_get\nShadow bytes around the buggy address:\n"
	const aborting = "==7==ABORTING\n"

	for log, crashes := range map[string]bool{
		freed + aborting:        true,
		freed + "no database\n": false,
		"SUMMARY: AddressSanitizer: 8 byte(s) leaked in 1 allocation(s).\n":       false,
		"SUMMARY: AddressSanitizer: out-of-memory log.c:8 in malloc\n" + aborting: false,
		"SUMMARY: UndefinedBehaviorSanitizer: undefined-behavior log.c:8:3\n":     false,
		"panic: runtime error: integer divide by zero\n":                          false,
	} {
		if bug := fatalBug(containers.Exit{Code: 1, Log: log}); (bug != "") != crashes {
			t.Errorf("after %q, the bug is %q", log, bug)
		}
	}
}

func TestARecoveryWithinTheLimitIsMeasured(t *testing.T) {
	const took = 12 * time.Second
	for name, p := range map[string]*project{
		"health": {health: during(took, failed, fine)},
		"port":   {answer: during[application.Answer](took, application.Closed, 200)},
		"log":    {log: every(500*time.Millisecond, struck, took, "error: connection refused")},
	} {
		r, _ := p.run(t, application.System{})
		if len(r.Troubles()) > 0 || !r.Finished() || (r.Recoveries[0].Took-took).Abs() > time.Second {
			t.Errorf("%s: the recoveries are %+v, want one of %v", name, r.Recoveries, took)
		}
	}
}

func TestWhatIsUsualForAnApplicationIsNoTrouble(t *testing.T) {
	for name, p := range map[string]*project{
		"an error that it logs all the time": {log: every(time.Second, -healAt, never, "failed to send telemetry")},
		"an error that is seldom":            {log: every(25*time.Second, -healAt, never, "failed to send telemetry")},
		"a new line that is no error":        {log: every(time.Second, 0, never, "polled: errors=0")},
		"a port that has always failed":      {answer: func(time.Duration) application.Answer { return 500 }},
		"a limit of requests":                {answer: during[application.Answer](never, 429, 200)},
		"a job": {state: func(name string, _ time.Duration,
			s *containers.State) {
			s.Running = name != "worker"
		}},
		"the pause of the engine before a restart": {state: atWorker(func(since time.Duration, s *containers.State) {
			s.Running, s.Restarting = since > 50*time.Second, since <= 50*time.Second
		})},
	} {
		r, err := p.run(t, application.System{})
		if err != nil || len(r.Troubles()) > 0 || !r.Finished() {
			t.Errorf("%s: the troubles are %v, and the error is %v", name, r.Troubles(), err)
		}
	}
}

func TestAnErrorOfTheStartIsNewIfItHadStopped(t *testing.T) {
	p := &project{
		health: func(since time.Duration) containers.Output {
			if since+healAt < 3*time.Second {
				return failed
			}
			return fine
		},
		log: func(since time.Duration) string {
			return every(time.Second, -healAt, 2*time.Second-healAt, "connection refused")(since) + every(time.Second, 0, never,
				"connection refused")(since)
		},
	}
	r, err := p.run(t, application.System{})
	if got := symptoms(r); err != nil || !slices.Equal(got, []string{"worker: logs errors"}) {
		t.Errorf("the troubles are %q, and the error is %v", got, err)
	}
}

func TestAnApplicationThatIsBrokenFromTheStartIsRefused(t *testing.T) {
	for want, p := range map[string]*project{
		"api fails its health check with exit code 2: no connection": {health: func(time.Duration) containers.Output { return failed }},
		"db exited with code 3": {state: func(name string, _ time.Duration,
			s *containers.State) {
			s.Running, s.Exit = name != "db", 3
		}},
		"the load of api fails with exit code 2": {load: func(context.Context,
			time.Duration) containers.Output {
			return failed
		}},
	} {
		if _, err := p.run(t, loaded); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q", err, want)
		}
	}
}

var loaded = application.System{Load: []application.Command{{Service: "api", Args: []string{"buy"}}}}

func TestTheLoadMustSucceedAgain(t *testing.T) {
	for name, c := range map[string]struct {
		load   func(ctx context.Context, since time.Duration) containers.Output
		broken bool
	}{
		"it fails for a while": {func(_ context.Context, since time.Duration) containers.Output {
			return during(9*time.Second, failed, fine)(since)
		}, false},
		"it fails for good": {func(_ context.Context, since time.Duration) containers.Output {
			return during(never, failed, fine)(since)
		},
			true},
		"one of two replicas fails": {func(_ context.Context, since time.Duration) containers.Output {
			return during(never, []containers.Output{fine, failed}[since.Abs()/(400*time.Millisecond)%2], fine)(since)
		}, true},
		"each copy hangs in the fault": {func(ctx context.Context, since time.Duration) containers.Output {
			sleep.For(ctx, during(0, never, 0)(since))
			return fine
		}, false},
		"it hangs for good": {func(ctx context.Context, since time.Duration) containers.Output {
			sleep.For(ctx, during(never, never, 0)(since))
			return fine
		}, true},
	} {
		r, err := (&project{load: c.load}).run(t, loaded)
		if got := symptoms(r); err != nil || slices.Equal(got, []string{"api: load fails"}) != c.broken || len(got) > 0 != c.broken {
			t.Errorf("%s: the troubles are %q, and the error is %v", name, got, err)
		}
	}
}

func TestEachExecutionOfTheLoadHasItsOwnID(t *testing.T) {
	p := new(project)
	p.run(t, loaded)
	if ids := slices.Compact(slices.Sorted(slices.Values(p.ids))); len(ids) != len(p.ids) || len(ids) < 100 ||
		!strings.HasPrefix(ids[0], "RAFTLAB_ID=") {
		t.Errorf("%d executions had %d ids", len(p.ids), len(ids))
	}
}

func TestWithALoadOnlyErrorsThatOutlastItCount(t *testing.T) {
	for until, want := range map[time.Duration]int{3 * time.Second: 0, never: 1} {
		r, _ := (&project{log: every(500*time.Millisecond, struck, until, "error: sold out")}).run(t, loaded)
		if got := symptoms(r); len(got) != want {
			t.Errorf("an error that lasts for %v gives the troubles %q", until, got)
		}
	}
}

func TestTheResultOfACommandDecidesItsInvariant(t *testing.T) {
	prints := containers.Output{Stdout: "order-4711\n"}
	constant := func(out containers.Output) func(time.Duration) containers.Output {
		return func(time.Duration) containers.Output { return out }
	}
	for name, c := range map[string]struct {
		eventually bool
		check      func(time.Duration) containers.Output
		want       string
	}{
		"it prints nothing":             {false, constant(containers.Output{Stdout: "\n"}), "holds"},
		"it cannot run for a while":     {false, during(2*time.Second, failed, fine), "holds"},
		"it prints for a moment":        {false, during(3*time.Second, prints, fine), "violated"},
		"it prints from the start":      {false, constant(prints), "violated without faults"},
		"it exits with 1 in a recovery": {false, during(2*time.Second, containers.Output{Exit: 1, Stdout: "refused"}, fine), "holds"},
		"it exits with 1 and prints":    {false, during(never, containers.Output{Exit: 1, Stdout: "order-4711"}, fine), "violated"},
		"its query fails in a recovery": {false, during(2*time.Second, containers.Output{Stdout: "wrong", Stderr: "refused"}, fine), "holds"},
		"it exits with 1 at the start": {false, func(since time.Duration) containers.Output {
			if since+healAt < 3*time.Second {
				return containers.Output{Exit: 1, Stdout: "refused"}
			}
			return fine
		}, "holds"},
		"it never runs":                {false, constant(failed), "open"},
		"it no longer runs":            {false, during(never, failed, fine), "open"},
		"a pipeline hides its failure": {false, constant(containers.Output{Stderr: "psql: not found"}), "open"},
		"it holds late":                {true, during(25*time.Second, prints, fine), "holds"},
		"it stays violated":            {true, during(never, prints, fine), "violated"},
		"it has never held":            {true, constant(prints), "violated without faults"},
		"it cannot run in the end":     {true, during(never, failed, fine), "open"},
		"its backlog shrinks slowly": {true, func(since time.Duration) containers.Output {
			return during(80*time.Second, containers.Output{Stdout: fmt.Sprint(int(100 - since.Seconds()))}, fine)(since)
		}, "holds"},
	} {
		rule := application.Rule{Name: "rule", Eventually: c.eventually, Command: application.Command{Service: "db", Args: []string{"check"}}}
		r, _ := (&project{check: c.check}).run(t, application.System{Rules: []application.Rule{rule}})
		got := "open"
		switch i := r.Invariants[0]; {
		case i.Faultless:
			got = "violated without faults"
		case i.Output != "":
			got = "violated"
		case i.Final:
			got = "holds"
		}
		if got != c.want {
			t.Errorf("%s: the invariant is %s, want %s: %+v", name, got, c.want, r.Invariants[0])
		}
	}
}

func TestAViolationComesWithTheLogLinesThatContainItsIDs(t *testing.T) {
	p := &project{
		check: during(never, containers.Output{Stdout: "4711|2\n"}, fine),
		log: func(since time.Duration) string {
			return map[time.Duration]string{-time.Second: "paid /orders/4711/pay", 0: "paid 47110", time.Second: "paid 2"}[since]
		},
	}
	r, _ := p.run(t, application.System{Rules: []application.Rule{{Name: "rule", Command: application.Command{Service: "db", Args: []string{"check"}}}}})
	if got, want := r.Invariants[0].Lines, []application.LogLine{{At: -time.Second, Container: "worker", Text: "paid /orders/4711/pay"}}; !slices.Equal(got, want) {
		t.Errorf("the lines are %v, want %v", got, want)
	}
}

func TestALookFromBeforeTheHealDoesNotShowThatAServiceStaysDown(t *testing.T) {
	r := ran(t, &project{state: func(name string, since time.Duration, s *containers.State) {
		if name != "db" {
			return
		}
		s.Running = !duringFault(since)
		if since > 0 && since < timeLimitMin { // the engine is slow
			time.Sleep(timeLimitMin + 5*time.Second)
		}
	}})
	if len(r.Troubles()) > 0 {
		t.Errorf("the troubles are %+v", r.Troubles())
	}
}
