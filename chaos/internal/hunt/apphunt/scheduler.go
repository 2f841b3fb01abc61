package apphunt

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/internal/sets"
)

// This file decides when a copy of an application starts, and answers it when it asks for more.

// copyRun is a copy in progress. The lock guards its fields.
type activeRun struct {
	plan               *ledger.Plan
	startedAt          time.Time
	recoveredBatches   int           // number of its rounds
	cpu                time.Duration // so far
	controlIsOldEnough bool          // it has failed, and the control has become as old
}

const (
	// copyGap is the time between two starts in real time. A start needs much more CPU time than a run.
	runStartGap = 4 * time.Second
	// copiesMin copies run even on a busy machine.
	parallelRunsMin = 2
	// A hunt allows a further copy if all together would then need less than this share of the cores. Other programs may have made the
	// first one seem larger.
	scaleUpCPUShareMax = 0.85
)

// startCopies reports whether any copy runs afterwards.
func (h *appHunt) startRuns(ctx context.Context) bool {
	h.Lock()
	defer h.Unlock()

	if h.canStopEarly() {
		h.endSearch()
	}
	if h.staysOverloaded() {
		h.scaleDown()
		h.lastNotOverloadedAt = time.Now()
	}
	if len(h.activeRuns) == h.Workers && h.canScaleUp() {
		h.Workers = min(h.Workers+1, h.Parallel)
	}

	for ctx.Err() == nil && len(h.activeRuns) < h.Workers {
		plan := h.nextPlan(ctx)
		if plan == nil {
			break
		}

		run := &activeRun{plan: plan, startedAt: time.Now()}
		h.activeRuns = append(h.activeRuns, run)
		h.lastScaledAt = time.Now()
		go h.executeRun(ctx, run)
	}

	if len(h.activeRuns) > 0 {
		h.startControl(ctx)
	}
	h.SetStatus(h.progressLine())
	return len(h.activeRuns) > 0
}

// bearsOneMore judges by the last minute, if the same copies have run in all of it.
func (h *appHunt) canScaleUp() bool {
	if h.Room == nil || h.Broken > 0 || time.Since(h.lastScaledAt) <= time.Minute {
		return false
	}

	running := h.Workers
	if h.control.isRunning {
		running++
	}
	sharePerRun := h.Busy(time.Minute) / float64(running)
	return sharePerRun*float64(running+1) < scaleUpCPUShareMax
}

// nextPlan returns nil if no further copy should start now.
func (h *appHunt) nextPlan(ctx context.Context) *ledger.Plan {
	if !h.isFirstPassStarved() {
		plan := h.ledger.StartRerun(false)
		if plan != nil {
			return plan
		}
	}
	if h.isCPUBudgetSpent() || !h.hasCapacityForRun() {
		return nil
	}

	queue := h.entriesThatFitDeadline(ctx, h.costs.startup)
	if h.firstPassNeedsAllCores() {
		queue = sets.Filter(queue, func(queued ledger.QueuedEntry) bool { return queued.Priority <= ledger.ThroughFirstPass })
		if len(queue) == 0 {
			return nil
		}
	}
	if h.CountReached() { // a known finding does not use up --count
		queue = sets.Filter(ledger.InRunGroup(queue, ledger.KnownFailureGroup), func(queued ledger.QueuedEntry) bool { return queued.Phase == ledger.FirstPassPhase })
	} else if len(queue) == 0 || queue[0].Priority >= ledger.ThroughList {
		if plan := h.ledger.StartRerun(true); plan != nil {
			return plan
		}
	}

	group := h.groupForNextRun(queue)
	if group == "" {
		return h.randomPlan(ctx)
	}
	if group != ledger.KnownFailureGroup || h.Drawn == 0 { // the first pass counts as one run even if all of it is known
		h.Drawn++
	}
	return h.ledger.StartRun(ledger.InRunGroup(queue, group))
}

// neglectsFirstPass reports whether the first pass could go on, but all copies do something else. A further probe must then wait.
func (h *appHunt) isFirstPassStarved() bool {
	waiting := sets.Filter(h.ledger.Queue(ledger.ThroughFirstPass), func(queued ledger.QueuedEntry) bool { return queued.Phase == ledger.FirstPassPhase })
	hasActiveRun := func(queued ledger.QueuedEntry) bool { return h.ledger.RunsInGroup(queued.RunGroup) > 0 }
	couldProceed := len(waiting) > 0 && !h.isCPUBudgetSpent() && !h.CountReached()
	return couldProceed && len(h.activeRuns) > 0 && !slices.ContainsFunc(waiting, hasActiveRun)
}

// firstPassNeedsMachine reports whether a copy with other entries would slow down the first pass. In virtual time, each copy has a core.
func (h *appHunt) firstPassNeedsAllCores() bool {
	inFirstPass := func(queued ledger.QueuedEntry) bool { return queued.Phase == ledger.FirstPassPhase }
	return !h.Space.Virtual && slices.ContainsFunc(h.unfinishedEntries(), inFirstPass)
}

// left returns the entries that wait, and those whose recovery a copy has not reported yet.
func (h *appHunt) unfinishedEntries() []ledger.QueuedEntry {
	unfinished := h.ledger.Queue(h.priorityLimit())
	for _, run := range h.activeRuns {
		for _, entry := range slices.Concat(run.plan.Batches[run.recoveredBatches:]...) {
			unfinished = append(unfinished, ledger.QueuedEntry{Entry: entry})
		}
	}
	return unfinished
}

func (h *appHunt) hasCapacityForRun() bool {
	switch {
	case h.Space.Virtual || len(h.activeRuns) == 0:
		return true
	case time.Since(h.lastScaledAt) < runStartGap:
		return false
	}

	// A copy may be idle during its start, and shows only afterwards what it needs.
	starting := sets.Filter(h.activeRuns, func(run *activeRun) bool { return time.Since(run.startedAt) < h.costs.startup })
	if h.Room == nil || len(h.activeRuns) < parallelRunsMin {
		return true
	}
	busy := max(h.Busy(2*runStartGap), h.Busy(h.costs.startup)) // all copies may wait at the same moment
	return len(starting) < max(parallelRunsMin, h.Parallel/runsPerCoreMax) && busy < usableShare
}

func (h *appHunt) isCPUBudgetSpent() bool {
	used := h.Summary.CPU.Spent()
	for _, run := range h.activeRuns {
		used += run.cpu
	}
	return h.CPU > 0 && used >= h.CPU
}

// through says how far the hunt goes now. What follows the list must not take a copy from it, or delay its last watch.
func (h *appHunt) priorityLimit() ledger.Priority {
	isPending := func(cell huntlist.Cell) bool { return cell.Listed && cell.Status == ledger.Pending }
	switch {
	case h.Until == huntlist.UntilFirstPass:
		return ledger.ThroughFirstPass
	case h.Until == huntlist.UntilList || slices.ContainsFunc(h.table.Cells, isPending):
		return ledger.ThroughList
	}
	return ledger.ThroughAll
}

// queue returns the entries that wait, and that would have a result in time in a copy that is ready after a delay. The first pass is worth
// a try until the end.
func (h *appHunt) entriesThatFitDeadline(ctx context.Context, delay time.Duration) []ledger.QueuedEntry {
	return sets.Filter(h.ledger.Queue(h.priorityLimit()), func(queued ledger.QueuedEntry) bool {
		return queued.Phase == ledger.FirstPassPhase || h.Space.Virtual || delay+queued.EstimatedDuration+h.costs.teardown < hunt.TimeLeft(ctx)
	})
}

// neediest returns the lane that gains most from a further copy. It is empty if that copy would cost more time than it saves.
func (h *appHunt) groupForNextRun(queue []ledger.QueuedEntry) (best string) {
	longest := h.costs.startup + h.costs.teardown
	for _, group := range ledger.RunGroups(queue) {
		runs := h.ledger.RunsInGroup(group)
		if runs == 0 {
			return group
		}

		backlogPerRun := totalEstimate(ledger.InRunGroup(queue, group)) / time.Duration(runs)
		if group == ledger.FirstPassGroup && backlogPerRun > 3*h.costs.startup && !h.Space.Virtual { // a verdict waits for it
			return group
		}
		if backlogPerRun > longest {
			longest = backlogPerRun
			best = group
		}
	}
	return best
}

// draw returns random faults if all entries have had their turn. It takes only those from which the application has recovered.
func (h *appHunt) randomPlan(ctx context.Context) *ledger.Plan {
	isLate := !h.Space.Virtual && hunt.TimeLeft(ctx) < 2*(h.costs.startup+h.costs.teardown)
	if h.priorityLimit() != ledger.ThroughAll || len(h.ledger.Queue(ledger.ThroughAll)) > 0 || isLate || h.CountReached() {
		return nil
	}

	recovered := sets.Filter(h.list.Entries, func(entry ledger.Entry) bool {
		return h.Shard.Has(entry) && slices.Contains([]ledger.Status{ledger.Passed, ledger.Undeclared}, h.ledger.Status(entry.Name()))
	})
	if len(recovered) == 0 {
		return nil
	}
	h.Drawn++
	h.randomPlans++
	plan := h.list.Draw(h.Seed+h.Shard.FirstSeed()+h.randomPlans, recovered)
	h.ledger.AddEntries(plan.Entries()...)
	return plan
}

func (h *appHunt) executeRun(ctx context.Context, run *activeRun) {
	guide := func(report application.Report) application.Order {
		switch {
		case report.Advice != "": // the first run has given it
			return application.Order{}
		case len(report.Overdue) > 0:
			return h.answerOverdueChecks(ctx, run, report.Overdue)
		case len(report.Failed) > 0:
			return h.answerFailure(ctx, run, report)
		}
		return h.answerRecovery(ctx, run, report)
	}
	outcome := h.Run(ctx, hunt.Outcome{Run: run.plan.Schedule(h.Seed), Examines: run.plan.IsRerun(), Guide: guide})

	h.Lock()
	defer h.Unlock()
	h.activeRuns = sets.Without(h.activeRuns, run)
	h.recordRun(run, outcome)
	if outcome.Busy {
		h.scaleDown()
	}

	select {
	case h.runEnded <- struct{}{}:
	default:
	}
}

func (h *appHunt) answerRecovery(ctx context.Context, run *activeRun, report application.Report) application.Order {
	h.Lock()
	defer h.Unlock()
	run.recoveredBatches = len(run.plan.Batches)
	run.cpu = report.CPU

	extendableRuns := sets.Filter(h.activeRuns, func(other *activeRun) bool { return other.plan.RunGroup != "" })

	var queue []ledger.QueuedEntry
	if ctx.Err() == nil && !h.isCPUBudgetSpent() && len(extendableRuns) <= h.Workers && !h.hasNewInFlightFailure(run, report) {
		queue = h.entriesThatFitDeadline(ctx, 0)
	}
	if !h.ledger.ExtendRun(run.plan, queue) {
		return application.Order{}
	}
	return application.Order{Schedule: run.plan.Schedule(h.Seed).String()}
}

// hasNews reports whether the last round of a copy has done the first damage of its kind. The copy then ends, because the ledger learns of
// a failure only at that time, and a short hunt must still confirm it.
func (h *appHunt) hasNewInFlightFailure(run *activeRun, report application.Report) bool {
	return slices.ContainsFunc(report.Damaged, func(check string) bool {
		isKnownUnder := func(entry ledger.Entry) bool {
			return h.ledger.IsKnownFailure(ledger.Failure{Check: check, InFlightOnly: true, Suspects: []string{entry.Name()}})
		}
		lastBatch := run.plan.Batches[len(run.plan.Batches)-1]
		return !h.ledger.HasSimilarFailure(ledger.Failure{Check: check, InFlightOnly: true}) && !slices.ContainsFunc(lastBatch, isKnownUnder)
	})
}

// overloadMax outlasts the start of a copy, or a burst. To end a copy for such a peak would only add the start of its successor.
const overloadDurationMax = 90 * time.Second

func (h *appHunt) staysOverloaded() bool {
	const fullShare = 0.9 // the load also counts threads that wait for a disk
	hasIdleCores := h.Busy != nil && h.Busy(time.Minute) < fullShare
	if h.Space.Virtual || h.lastNotOverloadedAt.IsZero() || hasIdleCores || !h.Overloaded() {
		h.lastNotOverloadedAt = time.Now()
	}
	return time.Since(h.lastNotOverloadedAt) > overloadDurationMax
}

// shed lowers the number of copies on an overloaded machine.
func (h *appHunt) scaleDown() {
	fewer := min(h.Workers, len(h.activeRuns)) - 1
	if fewer >= parallelRunsMin {
		h.Workers = fewer
		h.lastScaledAt = time.Now()
		h.eventOnce("the machine is overloaded, so fewer copies will run until its load drops")
	}
}

// orderAfterFailure waits for the control if the copy can make a finding. The failure of an older copy is first tried in a fresh one.
func (h *appHunt) answerFailure(ctx context.Context, run *activeRun, report application.Report) application.Order {
	h.Lock()
	defer h.Unlock()

	entries := ledger.Names(run.plan.Entries())
	isUnknown := func(check string) bool {
		return !h.ledger.IsKnownFailure(ledger.Failure{Check: check, InFlightOnly: slices.Contains(report.Damaged, check), Suspects: entries})
	}
	switch {
	case len(entries) == 0:
		run.controlIsOldEnough = true
	case (run.plan.HasAtMostOneEntry() || run.plan.IsRerun()) && slices.ContainsFunc(report.Failed, isUnknown):
		run.controlIsOldEnough = h.awaitControl(ctx, report.Age)
	}
	return application.Order{Baseline: h.control.baseline}
}
