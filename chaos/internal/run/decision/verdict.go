package decision

import (
	"context"
	"math"
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
)

// judgedMax is the number of operations beyond which the judge reads no file during the run, because its work could slow real nodes down.
const judgedMax = 20_000

// FailedCheck returns the name of a check that fails whatever the rest of the run shows, or an empty string. A stall counts only while it
// lasts, because a cluster that has recovered can still show what it has lost.
func (w *Watcher) FailedCheck(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, fault.ProbeTimeout)
	defer cancel()

	r, isHealed := w.recordSoFar(ctx)
	result := judge.Run(ctx, r)

	// Only the heal of a fault tells whether it has allowed a node to exit, to panic or to forget. No fault affects these checks.
	despiteFaults := []string{string(monitoring.OneLeaderPerTerm), string(monitoring.EqualStateHash), checklist.ServerErrors}
	for _, checker := range r.Workload.Checkers {
		despiteFaults = append(despiteFaults, checker.Name)
	}

	for _, c := range result.Checks {
		isWrong := c.Is(verdict.Safety) && (isHealed || slices.Contains(despiteFaults, c.Name))
		isLivelock := slices.ContainsFunc(result.Stalls, func(s liveness.Stall) bool { return s.Check == c.Name && s.Flood != nil })
		isLastingStall := c.Name == checklist.Availability && (slices.ContainsFunc(r.Faults, gaveUpOnCluster) || isHealed && w.isStalled())
		if c.Verdict == verdict.Fail && (isWrong || isLivelock || isLastingStall) {
			return c.Name
		}
	}
	return ""
}

// recordSoFar builds a record of the run up to now. It also reports whether all faults were healed for as long as that took.
func (w *Watcher) recordSoFar(ctx context.Context) (r record.Record, isHealed bool) {
	o := w.Observer
	began := o.Now()
	w.Rules(&r)
	r.Work = o.Work()
	if !w.isUnderFault() {
		r.Healed = &record.Healed{}
		if control.CollectLogs(ctx, o.Dir, o.Cluster) == nil {
			r.Logged = control.NamesWithDropped(o.Cluster)
		}
	}

	r.Ends = o.Commands.Exits().Record(ctx)
	r.Faults = sets.Filter(w.Faults.All(), func(f fault.Record) bool { return f.From > 0 })
	for i, f := range r.Faults {
		if f.HealedAt == 0 { // for the checks, it never ends
			r.Faults[i].To = math.MaxInt64 / 2
		}
	}
	wasHealedMeanwhile := slices.ContainsFunc(r.Faults, func(f fault.Record) bool { return f.HealedAt > began })

	r.Observed = o.Observed()
	if o.History.Counts().Operations <= judgedMax {
		r.ReadFiles(record.Open(o.Dir.Dir()))
	} else {
		r.Workload.Checkers = nil
	}
	return r, !w.isUnderFault() && !wasHealedMeanwhile
}
