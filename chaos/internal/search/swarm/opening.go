package swarm

import (
	"slices"
	"time"

	"raftlab/chaos/fault"
)

// openingLength is the planned time of the faults in a run of the opening.
const openingLength = 4 * time.Second

// Opening returns short runs that only cut the power of all nodes, kill them, or isolate the leader. These show the most frequent mistakes,
// which even a hunt of a few runs must not miss. Other faults could keep the system from the election in which it makes them.
// Like all runs, they end with a restart.
func (s *Space) Opening(seed uint64) (runs []Run) {
	strikes := []fault.Fault{
		{Kind: fault.PowerCut, Target: fault.All},
		{Kind: fault.Crash, Target: fault.All},
		{Kind: fault.Partition, Target: fault.Leader},
	}
	if s.Extension > 0 { // a system that elects slowly also starts slowly, so its restarts could take the whole hunt
		slices.Reverse(strikes)
	}

	for i, strike := range strikes {
		d := s.newDraft(seed+uint64(i), s.clusters[0], Plain)
		d.dangerous = where(d.templates[strike.Kind], func(f fault.Fault) bool {
			return f.Target == strike.Target && f.Params["from"] == "" && f.Params["signal"] == ""
		})
		if len(d.dangerous) == 0 {
			continue
		}

		d.length = min(d.length, openingLength)
		d.longCuts = true
		d.waitsLong = s.Virtual && d.mayWaitLong()
		if len(s.Workloads) > 0 {
			d.plan.Workload = s.Workloads[0]
		}
		runs = append(runs, d.finish())
	}
	return runs
}
