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

// This file schedules runs. It decides how many execute in parallel and which plan starts next, and it answers the reports of a run in
// progress.

// activeRun is a run in progress. The hunt's lock guards its fields.
type activeRun struct {
	plan               *ledger.Plan
	startedAt          time.Time
	recoveredBatches   int           // how many batches of the plan the application has recovered from
	cpu                time.Duration // CPU time used so far
	controlIsOldEnough bool          // the run has failed, and the control run has lasted as long without failing
}

const (
	// runStartGap is the least time between two starts in real time. Starting an application takes much more CPU than running it.
	runStartGap = 4 * time.Second
	// parallelRunsMin runs are allowed even on a busy machine.
	parallelRunsMin = 2
	// scaleUpCPUShareMax is the share of all cores below which the runs must stay after one more is allowed.
	scaleUpCPUShareMax = 0.85
)

// startRuns adjusts h.Workers, the current limit on parallel runs, and starts runs up to it. It reports whether any run is active
// afterwards. h.Workers never exceeds h.Parallel.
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

// canScaleUp reports whether the machine has CPU for one more parallel run. The first estimate may have been too cautious, because
// other programs were busy.
func (h *appHunt) canScaleUp() bool {
	isMonitored := h.Room != nil
	hasExecutionErrors := h.Broken > 0
	// The last minute's CPU usage says nothing if the number of runs changed during it.
	if !isMonitored || hasExecutionErrors || time.Since(h.lastScaledAt) <= time.Minute {
		return false
	}

	running := h.Workers
	if h.control.isRunning {
		running++
	}
	sharePerRun := h.Busy(time.Minute) / float64(running) // Busy is the share of all cores in use, from 0 to 1
	return sharePerRun*float64(running+1) < scaleUpCPUShareMax
}

// nextPlan returns the plan of the next run, or nil if none should start now. In order of preference: an urgent rerun, queued entries,
// any other rerun, redundant entries, random faults.
func (h *appHunt) nextPlan(ctx context.Context) *ledger.Plan {
	// Confirming a failure comes first, even over the CPU budget, but reruns must not occupy every slot during the first pass.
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
	// h.Drawn counts runs against --count. Known failures of the first pass don't use it up, so they may still run.
	if h.CountReached() {
		queue = sets.Filter(ledger.InRunGroup(queue, ledger.KnownFailureGroup), inFirstPass)
	} else if len(queue) == 0 || queue[0].Priority >= ledger.ThroughList {
		// At most known failures and redundant entries are left, so there is time for the other reruns.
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

func inFirstPass(queued ledger.QueuedEntry) bool { return queued.Phase == ledger.FirstPassPhase }

// isFirstPassStarved reports whether first-pass entries could run, but all active runs are doing something else.
func (h *appHunt) isFirstPassStarved() bool {
	waiting := sets.Filter(h.ledger.Queue(ledger.ThroughFirstPass), inFirstPass)
	hasActiveRun := func(queued ledger.QueuedEntry) bool { return h.ledger.RunsInGroup(queued.RunGroup) > 0 }
	couldProceed := len(waiting) > 0 && !h.isCPUBudgetSpent() && !h.CountReached()
	return couldProceed && len(h.activeRuns) > 0 && !slices.ContainsFunc(waiting, hasActiveRun)
}

// firstPassNeedsAllCores reports whether a run of other entries would slow down the first pass. In virtual time it wouldn't, because
// each run has its own core.
func (h *appHunt) firstPassNeedsAllCores() bool {
	return !h.Space.Virtual && slices.ContainsFunc(h.unfinishedEntries(), inFirstPass)
}

// unfinishedEntries returns the queued entries, and the entries of active runs that have not recovered yet.
func (h *appHunt) unfinishedEntries() []ledger.QueuedEntry {
	unfinished := h.ledger.Queue(h.priorityLimit())
	for _, run := range h.activeRuns {
		for _, entry := range slices.Concat(run.plan.Batches[run.recoveredBatches:]...) {
			unfinished = append(unfinished, ledger.QueuedEntry{Entry: entry})
		}
	}
	return unfinished
}

// hasCapacityForRun reports whether the machine can take the start of another run right now.
func (h *appHunt) hasCapacityForRun() bool {
	switch {
	case h.Space.Virtual || len(h.activeRuns) == 0:
		return true
	case time.Since(h.lastScaledAt) < runStartGap:
		return false
	}

	// A run may be idle while it starts, and shows its real CPU usage only afterwards. So few may be starting at once.
	starting := sets.Filter(h.activeRuns, func(run *activeRun) bool { return time.Since(run.startedAt) < h.costs.startup })
	isMonitored := h.Room != nil
	if !isMonitored || len(h.activeRuns) < parallelRunsMin {
		return true
	}
	busy := max(h.Busy(2*runStartGap), h.Busy(h.costs.startup)) // two windows, because all runs may idle at the same moment
	return len(starting) < max(parallelRunsMin, h.Parallel/runsPerCoreMax) && busy < usableShare
}

// isCPUBudgetSpent reports whether the finished and the active runs have used up --cpu. Zero means no limit.
func (h *appHunt) isCPUBudgetSpent() bool {
	used := h.Summary.CPU.Spent()
	for _, run := range h.activeRuns {
		used += run.cpu
	}
	return h.CPU > 0 && used >= h.CPU
}

// priorityLimit returns how far down the queue the hunt goes at present.
func (h *appHunt) priorityLimit() ledger.Priority {
	isPending := func(cell huntlist.Cell) bool { return cell.Listed && cell.Status == ledger.Pending }
	switch {
	case h.Until == huntlist.UntilFirstPass:
		return ledger.ThroughFirstPass
	case h.Until == huntlist.UntilList || slices.ContainsFunc(h.table.Cells, isPending):
		// Redundant entries must not take a slot from the others, or prolong a run whose results are awaited.
		return ledger.ThroughList
	}
	return ledger.ThroughAll
}

// entriesThatFitDeadline returns the queued entries that would finish before the deadline in a run that is ready after `delay`.
func (h *appHunt) entriesThatFitDeadline(ctx context.Context, delay time.Duration) []ledger.QueuedEntry {
	return sets.Filter(h.ledger.Queue(h.priorityLimit()), func(queued ledger.QueuedEntry) bool {
		// No hunt passes without the first pass, so it is always worth starting. Virtual time doesn't wait for the estimates.
		return queued.Phase == ledger.FirstPassPhase || h.Space.Virtual ||
			delay+queued.EstimatedDuration+h.costs.teardown < hunt.TimeLeft(ctx)
	})
}

// groupForNextRun returns the run group that gains most from another run. It returns "" if the run would cost more time than it saves.
func (h *appHunt) groupForNextRun(queue []ledger.QueuedEntry) (best string) {
	// Another run pays off only if the backlog per run exceeds the time to start and remove it.
	longest := h.costs.startup + h.costs.teardown
	for _, group := range ledger.RunGroups(queue) {
		runs := h.ledger.RunsInGroup(group)
		if runs == 0 {
			return group // the queue is sorted, so this is the most urgent group without a run
		}

		backlogPerRun := totalEstimate(ledger.InRunGroup(queue, group)) / time.Duration(runs)
		// The verdict waits for the first pass, so it goes before groups with a longer backlog.
		if group == ledger.FirstPassGroup && backlogPerRun > 3*h.costs.startup && !h.Space.Virtual {
			return group
		}
		if backlogPerRun > longest {
			longest = backlogPerRun
			best = group
		}
	}
	return best
}

// randomPlan returns a plan of random faults once every entry has run, and otherwise nil.
func (h *appHunt) randomPlan(ctx context.Context) *ledger.Plan {
	isLate := !h.Space.Virtual && hunt.TimeLeft(ctx) < 2*(h.costs.startup+h.costs.teardown)
	if h.priorityLimit() != ledger.ThroughAll || len(h.ledger.Queue(ledger.ThroughAll)) > 0 || isLate || h.CountReached() {
		return nil
	}

	// Combine only entries that the application survives one by one: the others would fail for a known reason.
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

// executeRun executes a run to its end, answers its reports meanwhile, and records its result.
func (h *appHunt) executeRun(ctx context.Context, run *activeRun) {
	guide := func(report application.Report) application.Order {
		switch {
		case report.Advice != "": // the user has seen it during the first run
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
	if outcome.Busy { // clients waited too long on an overloaded machine
		h.scaleDown()
	}

	select {
	case h.runEnded <- struct{}{}:
	default:
	}
}

// answerRecovery answers a run that has recovered from all its batches. The order has a longer schedule, or is empty to end the run.
func (h *appHunt) answerRecovery(ctx context.Context, run *activeRun, report application.Report) application.Order {
	h.Lock()
	defer h.Unlock()
	run.recoveredBatches = len(run.plan.Batches)
	run.cpu = report.CPU

	extendableRuns := sets.Filter(h.activeRuns, func(other *activeRun) bool { return other.plan.RunGroup != "" })

	// An empty queue ends the run. After scaleDown, this is how the surplus runs end.
	var queue []ledger.QueuedEntry
	if ctx.Err() == nil && !h.isCPUBudgetSpent() && len(extendableRuns) <= h.Workers && !h.hasNewInFlightFailure(run, report) {
		queue = h.entriesThatFitDeadline(ctx, 0)
	}
	if !h.ledger.ExtendRun(run.plan, queue) {
		return application.Order{}
	}
	return application.Order{Schedule: run.plan.Schedule(h.Seed).String()}
}

// hasNewInFlightFailure reports whether the run's last batch has made in-flight requests fail a check for the first time in this hunt.
// The run could go on, but should end: the ledger learns of failures only then, and a short hunt must still have time to confirm it.
func (h *appHunt) hasNewInFlightFailure(run *activeRun, report application.Report) bool {
	return slices.ContainsFunc(report.Damaged, func(check string) bool {
		isKnownUnder := func(entry ledger.Entry) bool {
			return h.ledger.IsKnownFailure(ledger.Failure{Check: check, InFlightOnly: true, Suspects: []string{entry.Name()}})
		}
		lastBatch := run.plan.Batches[len(run.plan.Batches)-1]
		return !h.ledger.HasSimilarFailure(ledger.Failure{Check: check, InFlightOnly: true}) && !slices.ContainsFunc(lastBatch, isKnownUnder)
	})
}

// overloadDurationMax outlasts the start of a run, or a burst of load. Ending a run for such a peak would only add the start of the
// next.
const overloadDurationMax = 90 * time.Second

// staysOverloaded reports whether the machine has been overloaded for longer than overloadDurationMax. It updates lastNotOverloadedAt.
func (h *appHunt) staysOverloaded() bool {
	const fullShare = 0.9 // the load average also counts threads that wait for a disk, so check the cores too
	hasIdleCores := h.Busy != nil && h.Busy(time.Minute) < fullShare
	if h.Space.Virtual || h.lastNotOverloadedAt.IsZero() || hasIdleCores || !h.Overloaded() {
		h.lastNotOverloadedAt = time.Now()
	}
	return time.Since(h.lastNotOverloadedAt) > overloadDurationMax
}

// scaleDown lowers the limit on parallel runs on an overloaded machine.
func (h *appHunt) scaleDown() {
	fewer := min(h.Workers, len(h.activeRuns)) - 1
	if fewer >= parallelRunsMin {
		h.Workers = fewer
		h.lastScaledAt = time.Now()
		h.eventOnce("the machine is overloaded, so fewer copies will run until its load drops")
	}
}

// answerFailure answers a run that has failed, with the baseline to compare itself to.
func (h *appHunt) answerFailure(ctx context.Context, run *activeRun, report application.Report) application.Order {
	h.Lock()
	defer h.Unlock()

	entries := ledger.Names(run.plan.Entries())
	isUnknown := func(check string) bool {
		return !h.ledger.IsKnownFailure(ledger.Failure{Check: check, InFlightOnly: slices.Contains(report.Damaged, check), Suspects: entries})
	}
	switch {
	case len(entries) == 0: // a run without faults is its own control
		run.controlIsOldEnough = true
	case (run.plan.HasAtMostOneEntry() || run.plan.IsRerun()) && slices.ContainsFunc(report.Failed, isUnknown):
		// Only such a run can confirm a finding, so only it waits for the control. Any other failure is rerun first.
		run.controlIsOldEnough = h.awaitControl(ctx, report.Age)
	}
	return application.Order{Baseline: h.control.baseline}
}
