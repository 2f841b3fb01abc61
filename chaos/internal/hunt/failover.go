package hunt

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/record/declare"
	"raftlab/internal/harness/monitoring"
)

// A run without a failover cannot tell a stall from a system that has none, so it advises the field no-failover. This field would hide a
// real stall. A hunt therefore decides for all its runs together, and gives the advice only at its end: see summary.Summary.FailedOver.

// hasFailedOver reports whether a second node became the leader in a run. A command may have appointed it, so such a run proves nothing.
func (o *Outcome) hasFailedOver() bool {
	elections := o.Observed.Elections
	isSuccessor := func(e monitoring.Election) bool { return e.Node != elections[0].Node }
	return slices.ContainsFunc(elections, isSuccessor) && len(o.Timeline().Executions) == 0
}

var withoutFailoverAdvice = strings.NewReplacer(declare.OutageAdvice, "", declare.FixedLeaderAdvice, "")

// dropFailoverAdvice takes the advice out of all that the hunt may quote from a run.
func (o *Outcome) dropFailoverAdvice() {
	o.Reason = withoutFailoverAdvice.Replace(o.Reason)

	o.Checks = slices.Clone(o.Checks)
	for i, c := range o.Checks {
		o.Checks[i].Reason = withoutFailoverAdvice.Replace(c.Reason)
	}
}
