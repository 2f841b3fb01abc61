package run

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

type escaping struct {
	harness.Cluster
	tried atomic.Bool
}

func (e *escaping) Blocked(context.Context) error {
	if e.tried.Load() {
		return control.ErrOption
	}
	return nil
}

func TestABlockedAttemptEndsARunWithinASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, abort := context.WithCancelCause(t.Context())
		cluster := new(escaping)
		c := confinement{abort: abort}
		c.watch(ctx, cluster)

		time.Sleep(time.Hour)
		if ctx.Err() != nil {
			t.Fatal("the run has ended without an attempt")
		}
		cluster.tried.Store(true)
		time.Sleep(time.Second)
		if !errors.Is(context.Cause(ctx), control.ErrOption) || !errors.Is(c.end(ctx), control.ErrOption) {
			t.Errorf("the run has the cause %v", context.Cause(ctx))
		}
	})
}
