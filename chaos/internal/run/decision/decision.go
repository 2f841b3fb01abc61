// Package decision ends a run early once its verdict is certain. A broken store makes each wait of the run last to its limit, which costs
// minutes and adds nothing.
//
//	undecided, stop := watcher.Start(ctx)
//	injector.Run(undecided) // skips the remaining faults after a decision
//	r.Decided = stop()
//
// The [Watcher] looks for a cheap sign of trouble twice per second (trouble.go). At such a sign, it lets the judge read the record so far
// (verdict.go). Only a FAIL that no later event could undo is a decision.
//
// The watcher changes nothing but its own contexts, and the copies of the nodes' logs in the run directory.
package decision

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/active"
	"raftlab/chaos/internal/run/console"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/internal/run/pace"
	"raftlab/internal/sleep"
)

const (
	// lookEvery has odd nanoseconds, so that nothing else happens at the same moment, and a seed repeats the run.
	lookEvery = 500*time.Millisecond + 617
	// The pause between two calls of the judge doubles up to judgePauseMax.
	judgePauseMax = 16 * time.Second
	// judgePauseInStall replaces it while the judge may be about to prove a stall.
	judgePauseInStall = 2 * time.Second

	// lastLookMin is the time that the nodes of a decided run get to agree, and then for their final reads. These tell a lost write
	// from a stale read.
	lastLookMin = 2 * time.Second
	// lastLookInFlood replaces it while the nodes flood each other with messages, when a second costs as much as many runs.
	lastLookInFlood = 50*time.Millisecond + 719
)

// ErrDecided is the cause of the contexts that a decision ends.
var ErrDecided = errors.New("the run had already failed")

// Watcher waits for the moment at which the record of one run proves a FAIL.
type Watcher struct {
	Observer *live.Observer
	Faults   *active.Faults
	Pace     *pace.Pace
	Console  *console.Console
	// Rules adds to a record what the checks must know about the test, such as its workload and its bounds.
	Rules func(*record.Record)
	// KeepGoing turns the watcher off.
	KeepGoing bool

	undecided   context.Context // nil unless Start has turned the watcher on
	hasNoFaults atomic.Bool     // no further fault will be injected
}

// Start returns a context that ends at the decision. The function `stop` ends the watch, and returns the decision or nil.
func (w *Watcher) Start(ctx context.Context) (undecided context.Context, stop func() *record.Decision) {
	if w.KeepGoing {
		return ctx, func() *record.Decision { return nil }
	}

	undecided, end := context.WithCancelCause(ctx)
	w.undecided = undecided

	decided := make(chan *record.Decision, 1)
	go func() {
		d := w.await(undecided)
		if d != nil {
			w.Console.Say("check %q failed; skipping the remaining faults and waits", d.Check)
			end(ErrDecided)
		}
		decided <- d
	}()

	return undecided, func() *record.Decision {
		end(nil)
		return <-decided
	}
}

// EndFaults says that the schedule is over.
func (w *Watcher) EndFaults() { w.hasNoFaults.Store(true) }

// IsDecided reports whether the context of Start has ended.
func (w *Watcher) IsDecided() bool { return w.undecided != nil && w.undecided.Err() != nil }

// await returns the decision, or nil when ctx ends.
func (w *Watcher) await(ctx context.Context) *record.Decision {
	var next time.Time // before which a sign of trouble doesn't call the judge again
	var judged time.Time
	pause := time.Second
	gaveUp := false
	for sleep.For(ctx, lookEvery) {
		isDue := time.Now().After(next) && w.isTroubled() || time.Since(judged) > judgePauseInStall && w.isStalled()
		if !gaveUp && slices.ContainsFunc(w.Faults.Past(), gaveUpOnCluster) {
			gaveUp = true
			isDue = true
		}
		if !isDue && !w.isFlooded() {
			continue
		}

		check := w.FailedCheck(ctx)
		if check != "" && ctx.Err() == nil {
			return &record.Decision{At: w.Observer.Now(), Check: check}
		}
		judged = time.Now()
		next = judged.Add(pause)
		pause = min(2*pause, judgePauseMax)
	}
	return nil
}

// LastLook returns the context for one step of the work on the healed cluster, such as the final reads. If the run is decided, or gets
// decided during the step, the context ends soon afterwards.
func (w *Watcher) LastLook(ctx context.Context) (context.Context, context.CancelFunc) {
	if w.undecided == nil {
		return context.WithCancel(ctx)
	}

	ctx, end := context.WithCancelCause(ctx)
	forget := context.AfterFunc(w.undecided, func() {
		if !sleep.For(ctx, lastLookInFlood) {
			return
		}
		if !w.Observer.Work().IsBusy(w.Observer.Now()) {
			sleep.For(ctx, max(lastLookMin, 2*w.Pace.Election())-lastLookInFlood)
		}
		end(ErrDecided)
	})
	return ctx, func() {
		forget()
		end(nil)
	}
}
