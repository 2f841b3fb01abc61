package watch

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
)

func TestAnInvariantThatProvokesTrafficMeetsTheFaultWithoutFailing(t *testing.T) {
	var met atomic.Bool
	p := &project{check: func(since time.Duration) containers.Output {
		if since <= -application.Long || since >= 0 {
			return fine
		}
		met.Store(true)
		return containers.Output{Stdout: "connection reset"}
	}}

	r, _ := p.through(t, application.System{Rules: rules[1:]}, func(ctx context.Context, w *Watch) {
		time.Sleep(-application.Long - p.since()) // in the bubble
		w.Strike([]string{"db"}, false)
		w.ProvokeTraffic(application.Long)
		time.Sleep(application.Long)
		w.Healed()
		w.Recover(ctx, 1)
	})

	if !met.Load() || len(r.FailedChecks()) > 0 {
		t.Errorf("the invariant has met the fault: %t; %q have failed", met.Load(), r.FailedChecks())
	}
}
