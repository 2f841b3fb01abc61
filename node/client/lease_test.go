package client

import (
	"context"
	"testing"
	"time"
)

// No timer runs in this lease, as in a process that has just been continued.
func TestTheContextOfALeaseReadsTheClock(t *testing.T) {
	for name, ended := range map[string]func(context.Context) bool{
		"Err":   func(ctx context.Context) bool { return ctx.Err() != nil },
		"Cause": func(ctx context.Context) bool { return context.Cause(ctx) == ErrLeaseLost },
		"Done": func(ctx context.Context) bool {
			select {
			case <-ctx.Done():
				return true
			default:
				return false
			}
		},
	} {
		l := newLease(t.Context(), &Client{background: background{ctx: t.Context()}}, bid{ttl: time.Hour})
		l.written.Store(new(time.Now()))
		ctx := l.Context()
		before := ended(ctx)
		l.written.Store(new(time.Now().Add(-55 * time.Minute)))
		if after := ended(ctx); before || !after {
			t.Errorf("%s says that the lease has ended: %t before the pause, and %t after it", name, before, after)
		}
	}
}
