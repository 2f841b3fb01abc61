package hunt

import (
	"slices"

	"raftlab/chaos/internal/search/swarm"
)

// A fault by the clock can meet the moment between two messages by luck. Its finding then names a time, and not the cause. So the faults of
// the same type at the steps of its target come next, and the finding waits for them before its last tries.

// causesMax limits these trials, because the rest of the first pass waits for them.
const causesMax = 40

// seekCause moves the trials to the front that may explain the failure of a run by the clock.
func (l *listing) seekCause(o *outcome) {
	blamed := o.blamed(o.failure.Checks())
	if len(blamed) == 0 || blamed[len(blamed)-1].AtStep {
		return
	}

	// A service that does not survive the kill of another has this cause at any moment.
	group := blamed[len(blamed)-1]
	if len(o.Application.Troubles()) > 0 && !group.Link {
		return
	}

	marked := 0
	for i, q := range l.pending {
		if marked < causesMax && !q.retried && q.Refines(swarm.Entry{Group: group.Group, Events: group.events}) {
			l.pending[i].mayExplain = true
			marked++
		}
	}
	l.sortPending()
}

// giveUpCause puts these trials back behind the first pass.
func (l *listing) giveUpCause() {
	for i := range l.pending {
		l.pending[i].mayExplain = false
	}
	l.sortPending()
}

// seeksCause reports whether such trials wait for a run, or are in one.
func (l *listing) seeksCause() bool {
	mayExplain := func(q queued) bool { return q.mayExplain }
	for _, queue := range l.running {
		if slices.ContainsFunc(queue, mayExplain) {
			return true
		}
	}
	return slices.ContainsFunc(l.pending, mayExplain)
}
