package swarm

import (
	"slices"

	"raftlab/chaos/verdict"
)

// OfFaults reports whether the check asks whether the faults have tested anything, and not whether the system is correct.
func OfFaults(c verdict.Check) bool { return c.Name == "every fault proven" || c.Name == "coverage" }

// OfWaiting reports whether the check fails if clients or nodes wait too long.
func OfWaiting(c verdict.Check) bool {
	return c.Name == "availability" || c.Name == "converged" || c.Name == "final reads"
}

// Partly reports whether a run is UNKNOWN only because some fault has no evidence, or has met no client. A drawn run has many short
// faults, so this is usual. All checks of the system have passed. A leader that nobody replaces is not usual.
func Partly(r verdict.Result) bool {
	return r.Verdict == verdict.Unknown && !r.Interrupted && !r.NoTakeover && r.Counts.OK > 0 && slices.ContainsFunc(r.Checks, OfFaults) &&
		!slices.ContainsFunc(r.Checks, func(c verdict.Check) bool {
			return c.Verdict != verdict.Pass && c.Verdict != verdict.Nothing && !OfFaults(c)
		})
}
