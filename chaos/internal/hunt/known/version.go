package known

import (
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/internal/sets"
)

// The versions of a file. Up to b8737008, it had none.
const (
	exactVersion    = 2 // see Finding.Exact; it begins with 4c2df3b7
	completeVersion = 3 // see Finding.Complete; it begins with 53ff2cc6
	lenientVersion  = 4 // means the same as 3
	latestVersion   = 5 // see Finding.Strict
)

// versionOf returns 1 for findings that need no version.
func versionOf(findings []Finding) int {
	withFaults := sets.Filter(findings, func(f Finding) bool { return len(f.Faults) > 0 })
	complete := len(findings) > 0 && !slices.ContainsFunc(findings, func(f Finding) bool { return !f.Complete })
	switch {
	case complete && !slices.ContainsFunc(findings, func(f Finding) bool { return !f.Strict }):
		return latestVersion
	case complete:
		return lenientVersion
	case len(withFaults) > 0 && !slices.ContainsFunc(withFaults, func(f Finding) bool { return !f.Exact }):
		return exactVersion
	}
	return 1
}

// asInVersion1 gives each chain the parts that a file without a version names for it: a partition, and all that its plan had asked for,
// whether it happened or not.
func asInVersion1(records []fault.Record) []fault.Record {
	records = slices.Clone(records)
	for i, r := range records {
		plan := r.Fault.Plan()
		switch {
		case len(plan) == 0, r.Evidence.Outcome == fault.Skipped:
		case r.Chain == nil || !plan.HasSteps():
			records[i].Parts = askedFor(r.Fault, plan, r.From)
		default:
			records[i].Parts = []fault.Record{}
			for _, round := range r.Chain.Rounds {
				for n, at := range round.Began {
					records[i].Parts = append(records[i].Parts, askedFor(r.Fault, lastAsked(plan[:min(n+1, len(plan))]), at)...)
				}
			}
		}
	}
	return records
}

// lastAsked returns an action of a storm alone, because hundreds may precede it. Another item may be no plan without those before it.
func lastAsked(begun chain.Plan) chain.Plan {
	if last := begun[len(begun)-1:]; last.HasStorm() {
		return last
	}
	return begun
}

func askedFor(f fault.Fault, items chain.Plan, at time.Duration) (parts []fault.Record) {
	f.Params = maps.Collect(maps.All(f.Params))
	f.Params["plan"] = items.String()

	for _, planned := range append(f.Planned(), fault.Fault{Kind: fault.Partition}) {
		parts = append(parts, fault.Record{Fault: planned, From: at})
		if planned.Kind == fault.DiskError || planned.Kind == fault.PowerCut {
			parts = append(parts, fault.Record{Fault: fault.Fault{Kind: fault.Crash}, From: at})
		}
	}
	return parts
}
