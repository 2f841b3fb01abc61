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
)

func TestEachNamedLoadIsACheckThatTheNameOfItsServiceCovers(t *testing.T) {
	var load []application.Command
	for _, name := range []string{"buy", "report"} {
		load = append(load, application.Command{Service: "api", Request: name, Args: []string{name}})
	}

	const want = "the load of api succeeds for report"
	r, _ := (&project{brokenRequest: "report"}).run(t, application.System{Load: load})
	if got := r.FailedChecks(); !slices.Equal(got, []string{want}) {
		t.Errorf("%q have failed", got)
	}
	if got := application.CoveredBy("the load of api succeeds", load); !slices.Contains(got, want) {
		t.Errorf("the name of the whole load covers only %q", got)
	}
}

func TestAServiceThatTheLoadCannotReachIsNeitherBlamedNorClearedForItsIdleConnection(t *testing.T) {
	for exit, want := range []string{"api: connection missing", "api: load fails"} {
		var bytes atomic.Uint64
		p := new(project)
		p.load = func(_ context.Context, since time.Duration) containers.Output {
			if since >= struck {
				return containers.Output{Exit: exit}
			}
			bytes.Add(1)
			return fine
		}
		p.sockets = func(name string, _ time.Duration) []containers.Connection {
			used := containers.Connection{Peer: addressOf("db"), Port: 5432, ClientPort: 40000, Open: true, Bytes: bytes.Load()}
			return map[string][]containers.Connection{"api": {used}}[name]
		}

		r, _ := p.run(t, buying)
		isUnjudged := r.IsShadowed("api works again")
		if !slices.Equal(symptoms(r), []string{want}) || isUnjudged != (exit != 0) {
			t.Errorf("the troubles are %q, want %s; the waits are %+v", symptoms(r), want, r.Recoveries)
		}
	}
}

func TestNoFaultFollowsOneAfterWhichAnInvariantGivesNoAnswer(t *testing.T) {
	for _, calm := range []float64{2, 0} {
		p := &project{calm: calm, second: time.Second, check: during(never, containers.Output{Exit: 1, Stderr: "AssertionError"}, fine)}
		r, _ := p.run(t, application.System{Rules: rules[:1]})
		if i := r.Invariants[0]; p.repaired.Load() || i.Held() || i.Problem == "" {
			t.Errorf("with the calm rate %v, the invariant is %+v, after the waits %+v", calm, i, r.Recoveries)
		}
	}
}

func TestAViolationInTheMiddleOfSomeFaultsHidesNoTroubleOfAService(t *testing.T) {
	p := &project{check: during(never, containers.Output{Stdout: "order-4711"}, fine), sockets: pollingEvery(time.Second, struck, never)}
	r, _ := p.through(t, application.System{Load: buying.Load, Rules: rules[:1]}, func(_ context.Context, w *Watch) {
		time.Sleep(faultAt - time.Since(p.began) - time.Millisecond)
		w.Strike([]string{"worker"}, false)
		time.Sleep(healAt - time.Since(p.began))
		w.Healed() // no wait follows, because a further fault is due
	})
	if len(r.FailedChecks()) != 2 {
		t.Errorf("%q have failed", r.FailedChecks())
	}
}

// apiNeedsWorker lets api poll worker.
func apiNeedsWorker(name string, since time.Duration) []containers.Connection {
	polls := toDB(time.Second, since)
	polls.Peer = addressOf("worker")
	return map[string][]containers.Connection{"api": {polls}}[name]
}

func TestATroubleQuotesAnotherServiceOnlyIfItNeedsItAndTheErrorIsNewAndLasts(t *testing.T) {
	const warning, full = "WARNING overcommit is off", "ERROR the disk is full"

	for name, c := range map[string]struct {
		sockets  sockets
		line     string
		at       time.Duration
		isQuoted bool
	}{
		"it explains the trouble":    {apiNeedsWorker, full, 25 * time.Second, true},
		"it comes at each start":     {apiNeedsWorker, warning, 25 * time.Second, false},
		"it has ended with the heal": {apiNeedsWorker, full, time.Second, false},
		"its service is not needed":  {nil, full, 25 * time.Second, false},
	} {
		p := &project{health: during(never, failed, fine), sockets: c.sockets, log: func(since time.Duration) string {
			return map[time.Duration]string{-healAt: warning, c.at: c.line}[since]
		}}
		if got := expect(t, p, "api: unhealthy").Troubles()[0].Logged; (got != nil) != c.isQuoted {
			t.Errorf("%s: the trouble quotes %v", name, got)
		}
	}
}

func TestATroubleQuotesNoErrorAfterWhichItsServiceWasConnectedAgain(t *testing.T) {
	for next, isQuoted := range map[string]bool{"Connected to redis://db:6379": false, "Trying again": true} {
		p := &project{sockets: pollingEvery(time.Second, struck, never), log: func(since time.Duration) string {
			return map[time.Duration]string{-time.Second: "ERROR Name or service not known", time.Second: next}[since]
		}}
		if got := expect(t, p, "worker: connection missing").Troubles()[0].Logged; (got != nil) != isQuoted {
			t.Errorf("before %q, the trouble quotes %v", next, got)
		}
	}
}

func TestAServerIsNotBlamedForTheEchoOfAClientThatHasStoppedCallingIt(t *testing.T) {
	for lost, want := range map[time.Duration]int{struck: 1, never: 2} {
		p := &project{answer: during[application.Answer](never, 502, 200), sockets: func(name string, since time.Duration) []containers.Connection {
			return append(apiNeedsWorker(name, min(since, lost)), pollingEvery(time.Second, struck, never)(name, since)...)
		}}
		r := expect(t, p, "api: wrong answer", "worker: connection missing")
		if len(r.FailedChecks()) != want {
			t.Errorf("with calls until %v, %q have failed", lost, r.FailedChecks())
		}
	}
}

func TestAPassNamesAnErrorThatTheBaselineRepeatsButNoneOfTheStart(t *testing.T) {
	for until, isNamed := range map[time.Duration]bool{never: true, 5*time.Second - healAt: false} {
		r := expect(t, &project{log: every(time.Second, -healAt, until, "[CRITICAL] WORKER TIMEOUT")})
		if strings.Contains(r.DataChecked(), "WORKER TIMEOUT") != isNamed {
			t.Errorf("with the error until %v, the PASS says %q", until, r.DataChecked())
		}
	}
}
