package swarm

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
)

// Partly reports whether a run is UNKNOWN only because some fault has no evidence, or has met no client. A drawn run has many short
// faults, so this is usual. All checks of the system have passed. A leader that nobody replaces is not usual.
func Partly(r verdict.Result) bool {
	aboutTest := func(c verdict.Check) bool { return c.Is(verdict.Testing) }
	doubtsSystem := func(c verdict.Check) bool {
		return c.Verdict != verdict.Pass && c.Verdict != verdict.Nothing && !aboutTest(c)
	}

	complete := !r.Interrupted && !r.NoTakeover
	served := r.Counts.OK > 0 || r.Application != nil
	onlyTestInDoubt := slices.ContainsFunc(r.Checks, aboutTest) && !slices.ContainsFunc(r.Checks, doubtsSystem)
	return r.Verdict == verdict.Unknown && complete && served && onlyTestInDoubt
}

// IsDeadlocked reports whether a run has ended in the stall that a correct store may have after a change between two voters and one.
func IsDeadlocked(r verdict.Result) bool {
	lasts := func(d chain.Deadlock) bool { return d.To == 0 }
	return slices.ContainsFunc(r.Faults, func(f fault.Record) bool { return f.Chain != nil && slices.ContainsFunc(f.Chain.Deadlocks, lasts) })
}

// LimitOf returns the limit of a run in virtual time. It leaves room for elections and recoveries, and for a wait above the bound.
// Otherwise the limit would heal the faults of a store that never elects a leader before its run could fail.
func LimitOf(run schedule.Schedule, bound time.Duration) time.Duration {
	const chainRound = 2 * time.Minute // it has no planned time, and gives up by itself if no leader comes

	limit := 2*run.End + max(time.Minute, bound)
	for _, e := range run.Events {
		if e.Fault.Kind == fault.Chain {
			limit += time.Duration(e.Fault.Value("rounds")) * chainRound
		}
	}
	return limit.Round(time.Second)
}
