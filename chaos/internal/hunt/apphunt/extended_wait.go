package apphunt

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/hunt"
)

// overtimeAfter returns three minutes for the default time limit. That outlasts the usual lockouts and pauses between retries.
func extendedWaitFor(recoveryLimit time.Duration) time.Duration {
	return min(6*recoveryLimit, max(3*time.Minute, 2*recoveryLimit))
}

// orderOvertime lets a copy go on watching its failure if it may become the example of a finding: it has one entry, and no more ordinary
// one has had an overtime for the check.
func (h *appHunt) answerOverdueChecks(ctx context.Context, run *activeRun, overdue []string) (order application.Order) {
	h.Lock()
	defer h.Unlock()

	entries := run.plan.Entries()
	if len(entries) != 1 {
		return order
	}
	entry := entries[0]
	rank := ledger.ExampleRank(entry.Phase == ledger.FirstPassPhase, entry.TargetKind, slices.Index(ledger.Names(h.list.Entries), entry.Name()))

	isKnown := func(check string) bool {
		return h.ledger.IsKnownFailure(ledger.Failure{Check: check, Suspects: []string{entry.Name()}, InFlightOnly: true})
	}
	if slices.ContainsFunc(overdue, isKnown) { // the others may only follow from it
		return order
	}

	for _, check := range overdue {
		if h.extendedWaitRank[check] == nil || slices.Compare(rank, h.extendedWaitRank[check]) < 0 {
			h.extendedWaitRank[check] = rank
			order.Overtime = extendedWaitFor(h.list.Known.Bound)
		}
	}

	// The finding must still be confirmed in time. In virtual time, an overtime costs about as much as the copy so far, and so does the control.
	if !h.Space.Virtual {
		order.Overtime = min(order.Overtime, hunt.TimeLeft(ctx)/2)
	} else if hunt.TimeLeft(ctx) < 4*time.Since(run.startedAt) {
		order.Overtime = 0
	}
	return order
}
