package apphunt

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/hunt"
)

// extendedWaitFor returns how long to keep watching a check that has missed its time limit, to tell a slow recovery from none. For the
// default limit it is three minutes, which outlasts the usual lockouts and retry backoffs.
func extendedWaitFor(recoveryLimit time.Duration) time.Duration {
	return min(6*recoveryLimit, max(3*time.Minute, 2*recoveryLimit))
}

// answerOverdueChecks answers a run whose checks have missed their time limit. It grants an extended wait, Order.Overtime, only if the
// run may become the example of a finding.
func (h *appHunt) answerOverdueChecks(ctx context.Context, run *activeRun, overdue []string) (order application.Order) {
	h.Lock()
	defer h.Unlock()

	entries := run.plan.Entries()
	if len(entries) != 1 { // an example has exactly one entry
		return order
	}
	entry := entries[0]
	rank := ledger.ExampleRank(entry.Phase == ledger.FirstPassPhase, entry.TargetKind, slices.Index(ledger.Names(h.list.Entries), entry.Name()))

	isKnown := func(check string) bool {
		return h.ledger.IsKnownFailure(ledger.Failure{Check: check, Suspects: []string{entry.Name()}, InFlightOnly: true})
	}
	if slices.ContainsFunc(overdue, isKnown) { // the other checks may be mere consequences of the known failure
		return order
	}

	// Wait again for the same check only if this entry makes a better example.
	for _, check := range overdue {
		if h.extendedWaitRank[check] == nil || slices.Compare(rank, h.extendedWaitRank[check]) < 0 {
			h.extendedWaitRank[check] = rank
			order.Overtime = extendedWaitFor(h.list.Known.Bound)
		}
	}

	// Leave time to confirm the finding. In virtual time, the extended wait costs about as much as the run so far, and so does the
	// control run.
	if !h.Space.Virtual {
		order.Overtime = min(order.Overtime, hunt.TimeLeft(ctx)/2)
	} else if hunt.TimeLeft(ctx) < 4*time.Since(run.startedAt) {
		order.Overtime = 0
	}
	return order
}
