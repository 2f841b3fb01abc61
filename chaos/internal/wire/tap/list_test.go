package tap

import (
	"context"
	"slices"
	"testing"
	"time"

	"raftlab/internal/sleep"
)

// sweepAfter lets the worker send a message without the id of a request.
func (w *world) sweepAfter(ctx context.Context, pause time.Duration) {
	if sleep.For(ctx, pause) {
		w.dial("worker", "db").send(ctx, true, "*2\r\n$3\r\nDEL\r\n$3\r\nold\r\n")
	}
}

func TestASlowTimerIsNoSlowJob(t *testing.T) {
	timer := func(t *testing.T, w *world) { go w.sweepAfter(t.Context(), 8*time.Second) }

	inWorld(t, timer, func(t *testing.T, w *world) {
		if w.Catalog.Work > 0 {
			t.Errorf("the lab waits %v for a job after each request", w.Catalog.Work)
		}
	})
}

func TestASlowJobHasStepsWithoutTheID(t *testing.T) {
	const slow = 8 * time.Second

	for _, second := range []time.Duration{slow, time.Second} {
		job := func(t *testing.T, w *world) {
			w.charge = func(ctx context.Context, id int64) error {
				takes := slow
				if id == 1e8+2 {
					takes = second
				}
				go w.sweepAfter(t.Context(), takes)
				return w.incr(ctx, id)
			}
		}

		inWorld(t, job, func(t *testing.T, w *world) {
			if got := stepsOf(w); !slices.Contains(got, "worker → db: DEL old") {
				t.Errorf("the second job takes %v, and the steps are %q", second, got)
			}
		})
	}
}
