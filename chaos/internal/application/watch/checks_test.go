package watch

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/containers"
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

func TestAServiceThatTheLoadCannotReachIsNotBlamedForItsIdleConnection(t *testing.T) {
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

		if r, _ := p.run(t, buying); !slices.Equal(symptoms(r), []string{want}) {
			t.Errorf("the troubles are %q, want %s", symptoms(r), want)
		}
	}
}

func TestNoFaultFollowsOneAfterWhichAnInvariantGivesNoAnswer(t *testing.T) {
	p := &project{calm: 2, second: time.Second, check: during(never, containers.Output{Exit: 1, Stderr: "AssertionError"}, fine)}
	r, _ := p.run(t, application.System{Rules: rules[:1]})
	if i := r.Invariants[0]; p.repaired.Load() || i.Held() || i.Problem == "" {
		t.Errorf("the invariant is %+v, after the waits %+v", i, r.Recoveries)
	}
}

func TestAWarningOfEachStartDoesNotExplainTheTroubleOfAnotherService(t *testing.T) {
	for later, isQuoted := range map[string]bool{"WARNING overcommit is off": false, "ERROR the disk is full": true} {
		p := &project{health: during(never, failed, fine), log: func(since time.Duration) string {
			return map[time.Duration]string{-healAt: "WARNING overcommit is off", time.Second: later}[since]
		}}
		if got := expect(t, p, "api: unhealthy").Troubles()[0].Logged; (got != nil) != isQuoted {
			t.Errorf("after %q, the trouble quotes %v", later, got)
		}
	}
}
