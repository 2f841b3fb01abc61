package watch

import (
	"context"
	"slices"
	"time"
)

// This file takes one recovery through its checks. The next fault may repair what this one has broken, so each group of faults is checked by
// itself. With a load, a recovery has these parts:
//
//  1. The services and the load must work.
//  2. The load pauses, and the invariants in `eventually` must hold.
//  3. The project must be as it was without a load. A request can cause an error that is correct, and can keep a connection busy whose
//     consumer has died.
//  4. The invariants in `always` must hold, and no work may be lost or doubled.
//
// The file pauses and resumes the workload, notes each pause in the damages and the logBooks, and ends the run in the findings if an
// invariant gives no result.

// recoverer orders the checks of a recovery. fresh.go has what it does after they have found wrong data, and overtime.go what
// it does after a failure.
type recoverer struct {
	*environment
	timeline   *timeline
	fleet      *fleet
	findings   *findings
	damages    *damages
	bursts     *bursts
	trials     *trialLog
	workload   *workload
	invariants *invariantChecker
	work       *workChecker
	waiter     *waiter

	abandon  context.CancelFunc // ends the recovery in progress, because another fault begins
	overtime overtime
}

// awaitRecovery runs all parts, and reports whether they have come to a result. `final` says that the run ends afterwards.
func (rc *recoverer) awaitRecovery(ctx context.Context, a wait, final bool) (recovery, bool) {
	rc.lock()
	earlier := rc.findings.recoveries
	hadWait := len(earlier) > 0 && earlier[len(earlier)-1].since.Equal(rc.timeline.healed)
	// The wait that has ended the run has checked all services.
	isChecked := final && rc.findings.isBroken() && (hadWait || !rc.timeline.hadFault())
	hasLoad := len(rc.workload.loads) > 0 && !rc.bursts.lockedOut
	rc.unlock()

	loaded := a
	if !hasLoad {
		loaded.quiet = a.since
	} else {
		loaded.until = time.Time{}
	}
	r, decided := rc.waiter.await(ctx, loaded)
	if !decided {
		return r, false
	}

	rc.pauseForCheck(ctx)
	if !final {
		defer rc.workload.resume()
	}
	a.quiet = time.Now()
	hasResults := r.failed() || rc.invariants.awaitEventually(ctx, final)
	if ctx.Err() != nil {
		return r, r.failed()
	}
	if !hasResults && !final { // the next fault would hide what this one has done to the data
		rc.findings.breakOff()
		return r, false
	}

	if hasLoad && !isChecked {
		r, decided = rc.awaitQuiet(ctx, a, r)
	}
	rc.lock()
	// Each id must be known before fresh requests. And the next fault may repair what keeps an invariant from answering.
	isOpen := func(i *invariant) bool { return i.isDamaged() || i.Problem != "" }
	needsAlways := rc.timeline.calm > 0 || slices.ContainsFunc(rc.invariants.all, isOpen)
	rc.unlock()
	if needsAlways && decided && !r.failed() && !final {
		hasResults = rc.invariants.awaitAlways(ctx)
		if !hasResults && ctx.Err() == nil {
			rc.findings.breakOff()
			return r, false
		}
	}
	if decided && !rc.findings.isBroken() {
		return rc.work.awaitWork(ctx, r, nil)
	}
	return r, decided
}

// awaitQuiet waits for the baseline while the load is paused, which is the third part of a recovery. It runs even after a failure under the
// load, so that this failure doesn't hide that of another service.
func (rc *recoverer) awaitQuiet(ctx context.Context, a wait, loaded recovery) (recovery, bool) {
	a.deadline = later(a.quiet.Add(rc.timeline.timeLimit), time.Now().Add(steady))
	a.found = loaded.troubles
	a.stranded = loaded.stranded

	quiet, decided := rc.waiter.await(ctx, a)

	rc.lock()
	defer rc.unlock()
	for _, c := range rc.fleet.running() {
		c.log.noteUnderLoad(a)
	}

	if !decided {
		return loaded, false
	}
	quiet.took = max(quiet.took, loaded.took)
	return quiet, true
}

// pauseForCheck pauses the load before a check of the data.
func (rc *recoverer) pauseForCheck(ctx context.Context) {
	rc.workload.pause(ctx)

	rc.lock()
	defer rc.unlock()
	rc.damages.pausedID = rc.workload.ids.last
}
