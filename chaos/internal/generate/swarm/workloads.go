package swarm

import (
	"slices"

	"raftlab/chaos/internal/fault"
)

// chooseWorkload mostly returns one that the state or the faults disturb most. Otherwise, the usual one has two of three runs, and the
// others take turns.
func (d *draft) chooseWorkload() string {
	if len(d.Workloads) == 0 {
		return ""
	}

	suited := d.suitedWorkloads()
	if len(suited) > 0 && d.flood { // floods are too few for turns
		return suited[0]
	}
	if len(suited) > 0 && !oneIn(d.r, 4) {
		return pick(d.r, suited)
	}

	others := where(d.Workloads[1:], d.canJudge)
	if len(others) > 0 && d.plan.Seed%3 == 0 {
		return others[d.plan.Seed/3%uint64(len(others))]
	}
	return d.Workloads[0]
}

// suitedWorkloads returns those that suit the state, or else those of the first template that has any.
func (d *draft) suitedWorkloads() []string {
	preferences := [][]string{d.rule.suits}
	for _, f := range d.chosen() {
		preferences = append(preferences, types[f.Kind].suits)
		if tears(f) { // only some workloads have large values
			preferences = append(preferences, []string{"registers"})
		}
	}

	for _, preferred := range preferences {
		if suited := where(preferred, d.canJudge); len(suited) > 0 {
			return suited
		}
	}
	return nil
}

// canJudge reports whether the system has a workload, and its checkers can judge this run.
func (d *draft) canJudge(workload string) bool {
	return slices.Contains(d.Workloads, workload) && isJudgedUnder(workload, d.kinds())
}

// isJudgedUnder is false for leases under wrong clocks, because a lease is measured with the clocks of the nodes.
func isJudgedUnder(workload string, kinds []fault.Kind) bool {
	wrongClocks := slices.ContainsFunc(kinds, func(kind fault.Kind) bool { return kind.Type().Impact.Timers })
	needsClocks := workload == "lock" || workload == "lease"
	return !wrongClocks || !needsClocks
}
