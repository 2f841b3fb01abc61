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
func overtimeAfter(bound time.Duration) time.Duration {
	return min(6*bound, max(3*time.Minute, 2*bound))
}

// orderOvertime lets a copy go on watching its failure if it may become the example of a finding: it has one entry, and no more ordinary
// one has had an overtime for the check.
func (l *listing) orderOvertime(ctx context.Context, c *copyRun, overdue []string) (order application.Order) {
	l.Lock()
	defer l.Unlock()

	entries := c.plan.Entries()
	if len(entries) != 1 {
		return order
	}
	e := entries[0]
	rarity := ledger.Rarity(e.Part == ledger.FirstPass, e.Place, slices.Index(ledger.Names(l.list.Entries), e.Name()))

	isKnown := func(check string) bool {
		return l.ledger.Accepts(ledger.Failure{Check: check, Blamed: []string{e.Name()}, Hit: true})
	}
	if slices.ContainsFunc(overdue, isKnown) { // the others may only follow from it
		return order
	}

	for _, check := range overdue {
		if l.timed[check] == nil || slices.Compare(rarity, l.timed[check]) < 0 {
			l.timed[check] = rarity
			order.Overtime = overtimeAfter(l.list.Known.Bound)
		}
	}

	// The finding must still be confirmed in time. In virtual time, an overtime costs about as much as the copy so far, and so does the control.
	if !l.Space.Virtual {
		order.Overtime = min(order.Overtime, hunt.TimeLeft(ctx)/2)
	} else if hunt.TimeLeft(ctx) < 4*time.Since(c.began) {
		order.Overtime = 0
	}
	return order
}
