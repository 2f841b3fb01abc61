package ledger

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
)

// This file decides which entry comes next.

// Urgency orders the entries that wait. A lower one comes first.
type Priority int

const (
	priorityQuickWin Priority = iota
	priorityFirstPass
	priorityKnownInFirstPass
	priorityFailedBefore
	priorityNew
	priorityOrdinary // the longest wait first
	priorityRetry    // it has had a try without a result
	priorityKnownFailure
	priorityRedundant
)

// These limit how far a hunt goes.
const (
	ThroughFirstPass = priorityFailedBefore
	ThroughList      = priorityKnownFailure
	ThroughAll       = priorityRedundant
)

// mayEndCopy reports whether a known finding says so of the entry.
func (e *entryState) hasRunEndingKnownFailure() bool {
	return slices.ContainsFunc(e.knownFailures, func(known KnownFailure) bool { return !known.InFlightOnly && !known.UnderAllEntries })
}

// FailedBefore reports whether an earlier hunt has seen an entry fail by more than the damage that the team has accepted since.
func (l *Ledger) FailedBefore(entry string) bool {
	state := l.byName[entry]
	earlier := l.EarlierResults[entry]
	isUnknown := func(check string) bool {
		return !l.IsKnownFailure(Failure{Check: check, InFlightOnly: true, Suspects: []string{entry}})
	}

	isAcceptedSince := len(earlier.FailedChecks) > 0 && !slices.ContainsFunc(earlier.FailedChecks, isUnknown) && !state.hasRunEndingKnownFailure()
	return earlier.Failed && !isAcceptedSince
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
	case !wasListed:
		return priorityNew
	}
	return priorityOrdinary
}

// Waiting is an entry that waits for a copy.
type QueuedEntry struct {
	Entry
	Priority    Priority
	lastRunUnix int64 // by an earlier hunt, in Unix time
}

func compareQueued(a, b QueuedEntry) int {
	return cmp.Or(cmp.Compare(a.Priority, b.Priority), cmp.Compare(a.lastRunUnix, b.lastRunUnix))
}

// The lanes of the entries that name none. A copy with the first pass gets nothing else: a later kill would repair a service that fails
// late. And a known failure would take the blame for the late failure of an earlier entry.
const (
	FirstPassGroup    = "first"
	KnownFailureGroup = "known"
	mainGroup         = "main"
)

// Queue returns the entries that wait, the most urgent one first, each in the form of its next try.
func (l *Ledger) Queue(through Priority) (queue []QueuedEntry) {
	isRunning := map[string]bool{}
	for _, plan := range l.running {
		for _, entry := range plan.Entries() {
			isRunning[entry.Name()] = true
		}
	}

	for _, entry := range l.entries {
		isWanted := l.priority(entry) <= through || entry.Phase == QuickWinPhase // an earlier hunt may put it off, but not out
		if entry.Status() == Pending && !isRunning[entry.Name()] && isWanted {
			queue = append(queue, l.queuedEntry(entry))
		}
	}
	slices.SortStableFunc(queue, compareQueued)
	return queue
}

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

	needsOwnBatch := entry.FaultUnverified+entry.FailedOrUnchecked > 0 || entry.hasRunEndingKnownFailure() || queued.Priority == priorityFailedBefore
	if needsOwnBatch {
		queued.BatchKey = ""
	}
	if entry.FaultUnverified > 0 && entry.RetryFaultDuration > 0 {
		queued.Events = slices.Clone(queued.Events)
		queued.Events[0].For = entry.RetryFaultDuration
		queued.EstimatedDuration += entry.RetryFaultDuration
	}
	return queued
}

// Lanes returns those of the entries, in their order.
func RunGroups(queue []QueuedEntry) (groups []string) {
	for _, queued := range queue {
		groups = sets.With(groups, queued.RunGroup)
	}
	return groups
}

// InLane returns the entries of one lane.
func InRunGroup(queue []QueuedEntry, group string) []QueuedEntry {
	return sets.Filter(queue, func(queued QueuedEntry) bool { return queued.RunGroup == group })
}

// Copies returns the number of copies that take their rounds from a lane.
func (l *Ledger) RunsInGroup(group string) int {
	return len(sets.Filter(l.running, func(plan *Plan) bool { return plan.RunGroup == group }))
}

// Begin returns the plan of a fresh copy, with the first round of a queue that has only one lane.
func (l *Ledger) StartRun(queue []QueuedEntry) *Plan {
	plan := &Plan{Batches: []FaultBatch{firstBatch(queue)}, Load: queue[0].Load, RunGroup: queue[0].RunGroup}
	l.running = append(l.running, plan)
	return plan
}

// roundsMax limits the life of a copy, because a failure may have to be tried again with all rounds before it.
const batchesPerRunMax = 32

// Extend adds the next round of its lane to the plan of a copy, and reports whether there is one. A copy also ends to make room for more
// urgent entries that no copy takes.
func (l *Ledger) ExtendRun(plan *Plan, queue []QueuedEntry) bool {
	ownGroup := InRunGroup(queue, plan.RunGroup)
	isStarved := func(queued QueuedEntry) bool {
		return compareQueued(queued, ownGroup[0]) < 0 && l.RunsInGroup(queued.RunGroup) == 0
	}
	if len(ownGroup) == 0 || len(plan.Batches) == batchesPerRunMax || ownGroup[0].Priority != priorityRetry && slices.ContainsFunc(queue, isStarved) {
		plan.RunGroup = ""
		return false
	}

	plan.Batches = append(plan.Batches, firstBatch(ownGroup))
	return true
}

// batchTime keeps slow trials from waiting in one copy while another has nothing to do.
const batchDurationMax = 100 * time.Second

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
