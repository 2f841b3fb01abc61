package swarm

import (
	"math"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/schedule"
)

// recovery returns the time without faults that must come between two restarts. After a shorter one, the lab does not wait until the
// nodes are ready.
func (s *Space) recovery() time.Duration {
	if slices.Contains(s.NotPromised, majorityRestarts) {
		return 500 * time.Millisecond
	}
	return 0
}

// blames reports whether the system promises to survive the schedule as a whole. Without the promise majority-restarts, faults that are
// harmless alone must not end a node while another one is down, or has not recovered yet.
func (s *Space) blames(run schedule.Schedule, c cluster) bool {
	if !slices.Contains(s.NotPromised, majorityRestarts) {
		return true
	}
	const never = time.Duration(math.MaxInt64)
	var until, recovered time.Duration // end of the faults so far, and the time at which the node of the last restart is ready
	for _, e := range run.Events {
		if Background(e) && e.Fault.Kind != fault.Idle {
			continue
		}
		timed := e.When.On == schedule.AtTime
		if recovered == never && timed && e.When.Time >= until+s.recovery() {
			recovered = until + s.recovery()
		}
		if restarts(e.Fault) {
			if !timed || e.When.Time < recovered || e.Fault.Target == fault.Same || 2*len(e.Fault.Target.Names()) >= len(c.nodes) {
				return false
			}
			recovered = never
		}
		if timed {
			until = max(until, e.When.Time+e.For)
		} else {
			until += election + e.For
		}
	}
	return true
}
