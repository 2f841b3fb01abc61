package run

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/internal/backend/egress"
)

// escaping always has a blocked attempt.
type escaping struct {
	harness.Cluster
	unguarded atomic.Bool
}

var errUnguarded = errors.New("the guard doesn't answer")

func (e *escaping) Blocked(context.Context) (egress.Question, error) {
	if e.unguarded.Load() {
		return egress.Question{}, errUnguarded
	}
	return egress.Question{Attempts: []egress.Attempt{{Service: "api", Host: "db.example", Port: 5432}}}, nil
}

func TestOnlyAFailureOfTheGuardEndsARun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, abort := context.WithCancelCause(t.Context())
		cluster := new(escaping)
		c := confinement{abort: abort}
		c.watch(ctx, cluster)

		time.Sleep(time.Hour)
		if ctx.Err() != nil {
			t.Fatal("a blocked attempt has ended the run")
		}
		cluster.unguarded.Store(true)
		time.Sleep(time.Second)
		if _, err := c.end(ctx); ctx.Err() == nil || isInterrupted(ctx) || !errors.Is(err, errUnguarded) {
			t.Errorf("the run has the cause %v, and the error %v", context.Cause(ctx), err)
		}
	})
}
