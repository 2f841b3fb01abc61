package watch

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sleep"
)

func TestTheSetupRunsOnceBeforeTheLoad(t *testing.T) {
	var setups, early atomic.Int64
	p := &project{extra: "db-2"}
	p.check = func(time.Duration) containers.Output {
		setups.Add(1)
		return fine
	}
	p.load = func(context.Context, time.Duration) containers.Output {
		early.Add(1 - setups.Load())
		return fine
	}

	_, err := p.run(t, application.System{Load: buying.Load, Setup: []application.Command{{Service: "db", Args: []string{"seed"}}}})
	if err != nil || setups.Load() != 1 || early.Load() != 0 {
		t.Errorf("%d setups after %d requests, with the error %v", setups.Load(), early.Load(), err)
	}
}

func TestAServiceThatIsOutsideIsNotJudged(t *testing.T) {
	p := &project{health: during(never, failed, fine)}
	r, err := p.run(t, application.System{Outside: []string{"api"}})
	if err != nil || len(r.Troubles()) > 0 || !r.Finished() {
		t.Errorf("the troubles are %v, and the error is %v", r.Troubles(), err)
	}
}

func TestASlowLoadGetsAdviceBeforeItsFirstEnd(t *testing.T) {
	var ended, advised atomic.Int64
	p := &project{load: func(ctx context.Context, _ time.Duration) containers.Output {
		sleep.For(ctx, 48*time.Second)
		ended.Add(1)
		return fine
	}}

	_, err := p.run(t, application.System{Load: buying.Load, Advise: func(string) { advised.Add(1 + ended.Load()) }})
	if err != nil || advised.Load() != 1 {
		t.Errorf("the advice came late, often or never (%d), with the error %v", advised.Load(), err)
	}
}

func TestTheErrorOfCurlIsShownWithoutItsProgressMeter(t *testing.T) {
	const (
		head = "  % Total    % Received % Xferd  Average Speed   Time    Time     Time  Current\n" +
			"                                 Dload  Upload   Total   Spent    Left  Speed\n"
		row   = "\r  0     0    0     0    0     0      0      0 --:--:--  0:00:01 --:--:--     0"
		cause = "curl: (6) Could not resolve host: db"
	)
	for _, meter := range []string{head + row + row + "\n", head + row} {
		if got := exitText(containers.Output{Exit: 6, Stderr: meter + cause}); got != "exit code 6: "+cause {
			t.Error(got)
		}
	}
}
