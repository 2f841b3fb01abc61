package ledger

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
)

// This file decides which entry comes next.

// Priority orders the queue. A lower value runs first.
type Priority int

const (
	priorityQuickWin Priority = iota
	priorityFirstPass
	priorityKnownInFirstPass // in the first pass, and expected to end its run
	priorityFailedBefore     // in an earlier hunt
	priorityAdvanced         // see Ledger.Advance
	priorityNew              // no earlier hunt had it on its list
	priorityOrdinary         // the least recently run first
	priorityRetry            // it has had an inconclusive run
	priorityKnownFailure     // expected to end its run
	priorityRedundant
)

// These arguments of Queue limit how far a hunt goes. Each is the last priority that is included.
const (
	ThroughFirstPass = priorityAdvanced
	ThroughList      = priorityKnownFailure
	ThroughAll       = priorityRedundant
)

// FailedBefore reports whether the entry failed in an earlier hunt. Failures of in-flight requests that known.yml has accepted since
// then don't count.
func (l *Ledger) FailedBefore(entry string) bool {
	state := l.byName[entry]
	earlier := l.EarlierResults[entry]
	isUnknown := func(check string) bool {
		return !l.IsKnownFailure(Failure{Check: check, InFlightOnly: true, Suspects: []string{entry}})
	}

	isAcceptedSince := len(earlier.FailedChecks) > 0 && !slices.ContainsFunc(earlier.FailedChecks, isUnknown) &&
		!state.hasRunEndingKnownFailure()
	return earlier.Failed && !isAcceptedSince
}

// Advance lets entries follow the first pass, even in a hunt that would end with it. It ignores those that the ledger lacks.
func (l *Ledger) Advance(entries ...Entry) {
	for _, entry := range entries {
		state, isListed := l.byName[entry.Name()]
		if isListed {
			state.isAdvanced = true
		}
	}
}

func (l *Ledger) priority(entry *entryState) Priority {
	earlier, wasListed := l.EarlierResults[entry.Name()]
	isKnown := entry.hasRunEndingKnownFailure()

	switch {
	case entry.Phase == FirstPassPhase && isKnown:
		return priorityKnownInFirstPass
	case entry.Phase == FirstPassPhase:
		return priorityFirstPass
	case l.FailedBefore(entry.Name()) && !isKnown:
		return priorityFailedBefore
	case entry.Phase == RedundantPhase:
		return priorityRedundant
	case isKnown:
		return priorityKnownFailure
	case entry.FaultUnverified+entry.FailedOrUnchecked > 0:
		return priorityRetry
	case entry.Phase == QuickWinPhase && earlier.LastRun.IsZero():
		return priorityQuickWin
	case entry.isAdvanced:
		return priorityAdvanced
	case !wasListed:
		return priorityNew
	}
	return priorityOrdinary
}

// QueuedEntry is an entry that waits for a run.
type QueuedEntry struct {
	Entry
	Priority    Priority
	lastRunUnix int64 // when an earlier hunt last ran it
}

func compareQueued(a, b QueuedEntry) int {
	return cmp.Or(cmp.Compare(a.Priority, b.Priority), cmp.Compare(a.lastRunUnix, b.lastRunUnix))
}

// The run groups that the ledger assigns. The first pass has runs of its own, because a later kill would repair a service that fails
// late. So do known failures, which would otherwise take the blame for the late failure of an earlier entry.
const (
	FirstPassGroup    = "first"
	KnownFailureGroup = "known"
	mainGroup         = "main"
)

// Queue returns the pending entries up to a priority that no running plan contains, the most urgent first.
func (l *Ledger) Queue(through Priority) (queue []QueuedEntry) {
	isRunning := map[string]bool{}
	for _, plan := range l.running {
		for _, entry := range plan.Entries() {
			isRunning[entry.Name()] = true
		}
	}

	for _, entry := range l.entries {
		// An earlier hunt may lower the priority of a quick win, but never excludes it.
		isWanted := l.priority(entry) <= through || entry.Phase == QuickWinPhase
		if entry.Status() == Pending && !isRunning[entry.Name()] && isWanted {
			queue = append(queue, l.queuedEntry(entry))
		}
	}
	slices.SortStableFunc(queue, compareQueued)
	return queue
}

// queuedEntry adapts an entry to its next run.
func (l *Ledger) queuedEntry(entry *entryState) QueuedEntry {
	queued := QueuedEntry{Entry: entry.Entry, Priority: l.priority(entry)}
	if queued.Priority > ThroughFirstPass {
		queued.lastRunUnix = l.EarlierResults[entry.Name()].LastRun.Unix()
	}

	switch {
	case entry.hasRunEndingKnownFailure():
		queued.RunGroup = KnownFailureGroup + queued.RunGroup
	case queued.Priority > priorityFirstPass:
		queued.RunGroup = cmp.Or(queued.RunGroup, mainGroup)
	default:
		queued.RunGroup = cmp.Or(queued.RunGroup, FirstPassGroup)
	}

	// An entry that is likely to fail runs alone in its batch, so that it is the only suspect.
	needsOwnBatch := entry.FaultUnverified+entry.FailedOrUnchecked > 0 || entry.hasRunEndingKnownFailure() ||
		queued.Priority == priorityFailedBefore
	if needsOwnBatch {
		queued.BatchKey = ""
	}
	// The fault may have been too short to meet any traffic.
	if entry.FaultUnverified > 0 && entry.RetryFaultDuration > 0 {
		queued.Events = slices.Clone(queued.Events)
		queued.Events[0].For = entry.RetryFaultDuration
		queued.EstimatedDuration += entry.RetryFaultDuration
	}
	return queued
}

// RunGroups returns the distinct run groups of a queue, in order.
func RunGroups(queue []QueuedEntry) (groups []string) {
	for _, queued := range queue {
		groups = sets.With(groups, queued.RunGroup)
	}
	return groups
}

// InRunGroup returns the entries of one run group.
func InRunGroup(queue []QueuedEntry, group string) []QueuedEntry {
	return sets.Filter(queue, func(queued QueuedEntry) bool { return queued.RunGroup == group })
}

// RunsInGroup returns the number of running plans that still take batches from a run group.
func (l *Ledger) RunsInGroup(group string) int {
	return len(sets.Filter(l.running, func(plan *Plan) bool { return plan.RunGroup == group }))
}

// StartRun returns the plan of a new run and marks it as running. The plan has the first batch of the queue, whose entries must all be
// in one run group.
func (l *Ledger) StartRun(queue []QueuedEntry) *Plan {
	plan := &Plan{Batches: []FaultBatch{firstBatch(queue)}, Load: queue[0].Load, RunGroup: queue[0].RunGroup}
	l.running = append(l.running, plan)
	return plan
}

// batchesPerRunMax limits the length of a run, because reproducing a failure may take all the batches before it.
const batchesPerRunMax = 32

// ExtendRun appends the next batch of the plan's run group, and reports whether it did. If not, the plan is final.
func (l *Ledger) ExtendRun(plan *Plan, queue []QueuedEntry) bool {
	ownGroup := InRunGroup(queue, plan.RunGroup)
	isStarved := func(queued QueuedEntry) bool {
		return compareQueued(queued, ownGroup[0]) < 0 && l.RunsInGroup(queued.RunGroup) == 0
	}
	// A run ends to free its slot for more urgent entries whose group has no run, unless its next entry is a retry.
	mustYield := len(ownGroup) > 0 && ownGroup[0].Priority != priorityRetry && slices.ContainsFunc(queue, isStarved)
	if len(ownGroup) == 0 || len(plan.Batches) == batchesPerRunMax || mustYield {
		plan.RunGroup = ""
		return false
	}

	plan.Batches = append(plan.Batches, firstBatch(ownGroup))
	return true
}

// batchDurationMax keeps slow entries from piling up in one run while another run has nothing to do.
const batchDurationMax = 100 * time.Second

// firstBatch returns the head of the queue, with the later entries that can share its batch.
func firstBatch(queue []QueuedEntry) FaultBatch {
	head := queue[0]
	batch := FaultBatch{head.Entry}
	duration := head.EstimatedDuration

	for _, queued := range queue[1:] {
		fits := len(batch) < steps.BatchMax && duration+queued.EstimatedDuration <= batchDurationMax
		if fits && head.BatchKey != "" && queued.BatchKey == head.BatchKey && compareQueued(queued, head) == 0 {
			batch = append(batch, queued.Entry)
			duration += queued.EstimatedDuration
		}
	}
	return batch
}
