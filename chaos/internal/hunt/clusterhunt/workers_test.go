package clusterhunt

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/sleep"
	"raftlab/internal/testenv"
)

// outage breaks all runs that execute at some time between `from` and `to`.
func outage(from, to time.Duration) func(*hunt.Hunt, *swarm.Subject, context.CancelFunc) {
	return func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		began := time.Now()
		usual := h.Execute
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			if time.Since(began) >= to {
				return usual(ctx, file, out, within)
			}

			working, cancel := context.WithDeadline(ctx, began.Add(from))
			defer cancel()
			result, err := usual(working, file, out, within)
			if working.Err() != nil {
				sleep.For(ctx, time.Second)
				return verdict.Result{}, errors.New("no space left on device")
			}
			return result, err
		}
	}
}

// census gives the hunt so many workers, counts the runs that execute at one moment, and then ends the hunt.
func census(workers int, at time.Duration, counted *atomic.Int64) func(*hunt.Hunt, *swarm.Subject, context.CancelFunc) {
	return func(h *hunt.Hunt, _ *swarm.Subject, interrupt context.CancelFunc) {
		h.Parallel = workers
		var running atomic.Int64
		time.AfterFunc(at, func() {
			counted.Store(running.Load())
			interrupt()
		})

		usual := h.Execute
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			running.Add(1)
			defer running.Add(-1)
			return usual(ctx, file, out, within)
		}
	}
}

func TestAShortOutageCostsNoWorkerForGood(t *testing.T) {
	testenv.Long(t)
	for _, workers := range []int{1, 3, 16} {
		var working atomic.Int64
		s, _, _ := hunted(t, healthy, outage(10*time.Second, 70*time.Second), census(workers, 4*time.Minute, &working))
		if int(working.Load()) != workers || s.GaveUp || s.Runs[string(verdict.Environment)] < workers {
			t.Errorf("seed 1: %d of %d workers are left, after the runs %v: %s", working.Load(), workers, s.Runs, s.Reason)
		}
	}
}

func TestAnOverloadCostsNoWorkerForGood(t *testing.T) {
	overloaded := func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		began := time.Now()
		h.Overloaded = func() bool { return time.Since(began) < time.Minute }
		subject.NotPromised = scope.Exceptions{swarm.Availability}
	}

	for at, wantsAll := range map[time.Duration]bool{2 * time.Minute: false, 5 * time.Minute: true} {
		var working atomic.Int64
		hunted(t, failsUnder(fault.Partition, "availability"), overloaded, census(4, at, &working))
		if (working.Load() == 4) != wantsAll {
			t.Errorf("seed 1: %d of 4 workers after %v", working.Load(), at)
		}
	}
}

func TestAHuntWithoutAFindingHasSavedItsRunsAfterAMinute(t *testing.T) {
	var saved summary.Summary
	var err error
	hunted(t, healthy, func(h *hunt.Hunt, _ *swarm.Subject, interrupt context.CancelFunc) {
		h.SaveInterval = 0
		time.AfterFunc(time.Minute, func() {
			saved, err = summary.Read(h.Dir)
			interrupt()
		})
	})
	if err != nil || saved.Runs[string(verdict.Pass)] < 2 || !saved.Interrupted {
		t.Errorf("seed 1: saved the runs %v: %v", saved.Runs, err)
	}
}
