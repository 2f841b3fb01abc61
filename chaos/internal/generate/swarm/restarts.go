package swarm

import (
	"math"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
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

// promisesToSurvive reports whether the system can be blamed for a failure under the schedule as a whole. Without the promise
// majority-restarts, faults that are harmless alone must not end a node while another one is down, or has not recovered yet.
func (s *Space) promisesToSurvive(run schedule.Schedule, c cluster) bool {
	if !slices.Contains(s.NotPromised, majorityRestarts) {
		return true
	}

	const notYet = time.Duration(math.MaxInt64)
	var healed time.Duration    // end of the faults so far
	var idle time.Duration      // end of the idle times so far, in which the lab waits for no recovery
	var recovered time.Duration // when the node of the last restart is ready
	for _, e := range run.Events {
		isLatency := Background(e) && e.Fault.Kind != fault.Idle
		if isLatency {
			continue
		}

		timed := e.When.On == schedule.AtTime
		ready := max(healed, idle) + s.recovery()
		if recovered == notYet && timed && e.When.Time >= ready {
			recovered = ready
		}

		if restarts(e.Fault) {
			mayBeEarly := !timed || e.When.Time < recovered
			mayBeMany := e.Fault.Target == fault.Same || 2*len(e.Fault.Target.Names()) >= len(c.nodes)
			if mayBeEarly || mayBeMany {
				return false
			}
			recovered = notYet
		}

		switch {
		case e.Fault.Kind == fault.Idle:
			idle = max(idle, ends(e))
		case timed:
			healed = max(healed, ends(e))
		default:
			healed += election + e.For
		}
	}
	return true
}
