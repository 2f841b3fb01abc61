package watch

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/internal/harness/control"
)

// The next fault may repair what this one has broken, so each one is judged by itself. With a load, this has three parts. First the services
// and the load must work. Then the load stops, and the invariants in `eventually` must hold. Last, the project must be as it was without a
// load: a request can cause an error that is correct, and can keep a connection busy whose consumer has died.

// wait describes one wait for a recovery.
type wait struct {
	fault int       // whose heal began it; 0 at the end of the run
	since time.Time // all should work from now on
	limit time.Time // a symptom after this time is a failure
	quiet time.Time // no load has run since then; zero while it runs
	until time.Time // the wait does not end earlier
	found []trouble // by the wait under the load

	stranded []string // see application.Recovery
	overtime bool     // its limit is over, and the lab only measures how late the recovery is
}

func (a wait) isQuiet() bool { return !a.quiet.IsZero() }

type recovery struct {
	wait
	took     time.Duration
	troubles []trouble
	work     []tap.Difference // behind the troubles of lost or doubled work
}

func (r recovery) failed() bool { return len(r.troubles) > 0 }

type trouble struct {
	application.Trouble
	since time.Time
}

// Outcome is the result of the wait after a fault.
type Outcome struct {
	Recovered bool // all works, and all invariants hold but for Damage
	Observed  bool // the targets show signs of work, so that Took means something
	Took      time.Duration
	Troubles  []application.Trouble
	Damage    []application.Damage // without their times
}

// Recover waits after the heal of a fault until the baseline is back, and the invariants hold. If ctx ends or another fault begins, the
// outcome is empty.
func (w *Watch) Recover(ctx context.Context, fault int) Outcome {
	ctx, abandon := context.WithCancel(ctx)
	defer abandon()

	w.mu.Lock()
	w.abandon = abandon
	hasFailed := slices.ContainsFunc(w.recoveries, recovery.failed)
	if w.striking > 0 || hasFailed {
		abandon()
	} else {
		w.endSingle()
	}
	after := wait{fault: fault, since: w.healed, limit: w.healed.Add(w.bound)}
	earlier := len(w.damages.found)
	w.mu.Unlock()

	r, decided := w.judgeGroup(ctx, after, false)
	if decided && !r.failed() && !w.Broken() && w.listener.Mutes() {
		r, decided = w.endSilence(ctx, after)
	}
	if decided {
		r, decided = w.passDamage(ctx, r)
	}
	if !decided {
		return Outcome{}
	}
	w.conclude(r)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.suspicions.addIdle(w.fleet, fault)
	if !w.Broken() {
		w.trials.suspectHung(w.fleet, &w.suspicions)
	}
	w.trials.endBatch(w.fleet)
	unobserved := func(c *container) bool { return c.hit && !w.observed(c) }
	outcome := Outcome{
		Recovered: w.broken.Err() == nil,
		Observed:  !slices.ContainsFunc(w.running(), unobserved),
		Took:      r.took,
		Troubles:  r.record(after.since).Troubles,
	}
	for _, d := range w.damages.found[earlier:] {
		outcome.Damage = append(outcome.Damage, application.Damage{Check: d.check, Output: d.output})
	}
	return outcome
}

// judgeGroup executes the three parts. `final` says that the run ends afterwards.
func (w *Watch) judgeGroup(ctx context.Context, a wait, final bool) (recovery, bool) {
	w.mu.Lock()
	hadWait := len(w.recoveries) > 0 && w.recoveries[len(w.recoveries)-1].since.Equal(w.healed)
	isJudged := final && w.Broken() && (hadWait || w.firstFault.IsZero()) // the wait that has ended the run has looked at all services
	hasLoad := len(w.loads) > 0 && !w.bursts.lockedOut
	w.mu.Unlock()

	loaded := a
	if !hasLoad {
		loaded.quiet = a.since
	} else {
		loaded.until = time.Time{}
	}
	r, decided := w.await(ctx, loaded)
	if !decided {
		return r, false
	}

	w.pauseForCheck(ctx)
	if !final {
		defer w.resumeLoad()
	}
	a.quiet = time.Now()
	hasResults := r.failed() || w.awaitEventually(ctx, final)
	if ctx.Err() != nil {
		return r, r.failed()
	}
	if !hasResults && !final { // the next fault would hide what this one has done to the data
		w.breakOff()
		return r, false
	}

	if hasLoad && !isJudged {
		r, decided = w.awaitQuiet(ctx, a, r)
	}
	w.mu.Lock()
	// Each id must be known before fresh requests. And the next fault may repair what keeps an invariant from answering.
	isOpen := func(i *invariant) bool { return i.isDamaged() || i.Problem != "" }
	needsAlways := w.calm > 0 || slices.ContainsFunc(w.invariants, isOpen)
	w.mu.Unlock()
	if needsAlways && decided && !r.failed() && !final {
		hasResults = w.awaitAlways(ctx)
		if !hasResults && ctx.Err() == nil {
			w.breakOff()
			return r, false
		}
	}
	if decided && !w.Broken() {
		return w.awaitWork(ctx, r, nil)
	}
	return r, decided
}

// awaitQuiet is the last part. It also follows a failure under the load, which must not hide that of another service.
func (w *Watch) awaitQuiet(ctx context.Context, a wait, loaded recovery) (recovery, bool) {
	a.limit = later(a.quiet.Add(w.bound), time.Now().Add(steady))
	a.found = loaded.troubles
	a.stranded = loaded.stranded

	quiet, decided := w.await(ctx, a)
	w.noteErrorsUnderLoad(a)
	if !decided {
		return loaded, false
	}
	quiet.took = max(quiet.took, loaded.took)
	return quiet, true
}

// await waits until judge has decided.
func (w *Watch) await(ctx context.Context, a wait) (r recovery, decided bool) {
	asked := time.Now()
	w.mu.Lock()
	w.asked = asked
	w.waiting = &a
	w.mu.Unlock()

	w.until(ctx, func() bool {
		a.limit = w.extendedLimit(a)
		r, decided = w.judge(a, asked)
		decided = decided && ctx.Err() == nil
		return decided
	})
	decided = decided || r.failed() // the wait for the other services must not lose what is certain

	w.mu.Lock()
	defer w.mu.Unlock()
	if w.waiting == &a {
		w.waiting = nil
	}
	if decided && len(r.troubles) == 0 {
		w.recovered = w.strikes
	}
	return r, decided
}

// conclude records the result of a group.
func (w *Watch) conclude(r recovery) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.recoveries = append(w.recoveries, r)
	if len(r.troubles) > 0 {
		w.breakOff()
	}
}

// extendedLimit returns the limit of a wait, which must leave a service the time that the engine takes or grants.
func (w *Watch) extendedLimit(a wait) time.Time {
	limit := later(a.limit, w.resent)
	for _, c := range w.running() {
		// The engine doubles its pause before each restart of a container, up to a minute (restartmanager in Moby). After a long fault, the
		// service has had no chance yet while it waits for its first two starts.
		heldBack := c.state.Restarting && c.symptom != "" && len(c.restartsSince(a.since)) < 2
		if heldBack && time.Since(a.since) < 3*time.Minute {
			limit = later(limit, time.Now().Add(w.bound))
		}

		// By Docker's rule, a health check may fail during its start period.
		if c.symptom == application.Unhealthy && len(c.restartsSince(a.since)) == 0 {
			limit = later(limit, c.state.Started.Add(c.state.HealthStartPeriod))
		}
	}
	return limit
}

func (w *Watch) noteErrorsUnderLoad(a wait) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, c := range w.running() {
		c.log.noteUnderLoad(a)
	}
}

// Starter starts a container that has ended.
type Starter func(ctx context.Context, name string) error

// Settle ends the run. It watches the project until a whole time for a recovery has passed since the last heal, because a service may
// fail long after it seemed to work. It also executes each invariant a last time.
func (w *Watch) Settle(ctx context.Context, stopLoad func(), start Starter) {
	w.mu.Lock()
	w.fixBaseline()
	w.endSingle()
	if ctx.Err() == nil {
		w.closeDamage()
	}
	last := wait{since: later(w.healed, w.ready), limit: time.Now().Add(w.bound)}
	if !w.firstFault.IsZero() && w.broken.Err() == nil {
		last.until = w.healed.Add(w.bound)
	}
	w.mu.Unlock()

	if !w.troubled() {
		r, decided := w.judgeGroup(ctx, last, true)
		if decided {
			w.conclude(r)
			w.suspectUnsent(ctx)
		}
	}

	w.watchOvertime(ctx)
	w.pauseLoad(ctx)
	w.KillLoad(stopLoad)
	if w.troubled() {
		w.checkDespiteTrouble(ctx, start)
		return
	}
	w.finishAlways(ctx)
}

func (w *Watch) troubled() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.recoveries, recovery.failed)
}

// revive starts the containers that have ended, and reports whether all works then.
func (w *Watch) revive(ctx context.Context, start Starter) (works bool) {
	var ended []string
	w.mu.Lock()
	for _, c := range w.running() {
		if c.isDown() {
			c.revived = true
			ended = append(ended, c.name)
		}
	}
	w.mu.Unlock()
	if len(ended) == 0 || control.Parallel(ended, func(name string) error { return start(ctx, name) }) != nil {
		return false
	}

	started := time.Now()
	w.until(ctx, func() bool {
		works = !slices.ContainsFunc(w.running(), func(c *container) bool {
			return c.symptom != "" || c.looked.Sub(later(c.since, started)) < steady
		})
		return works || time.Since(started) > w.bound
	})
	return works
}
