package hunt

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/record/declare"
)

// A run without a failover cannot tell a stall from a system that has none, so it advises the field no-failover. This field would hide a
// real stall. A hunt therefore decides for all its runs together, and gives the advice only at its end: see summary.Summary.FailedOver.

var withoutFailoverAdvice = strings.NewReplacer(declare.OutageAdvice, "", declare.FixedLeaderAdvice, "")

// dropFailoverAdvice takes the advice out of all that the hunt may quote from a run.
func (o *Outcome) dropFailoverAdvice() {
	o.Reason = withoutFailoverAdvice.Replace(o.Reason)

	o.Checks = slices.Clone(o.Checks)
	for i, c := range o.Checks {
		o.Checks[i].Reason = withoutFailoverAdvice.Replace(c.Reason)
	}
}
