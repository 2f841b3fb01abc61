package swarm

import (
	"math"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/schedule"
)

// Change returns a run that resembles an earlier one, in the hope that it reaches the same rare state and then goes further. It keeps the
// faults, and changes their times, the load, or one of them. If it finds no valid change, it draws a new run.
func (s *Space) Change(earlier Run, seed uint64) Run {
	r, fresh := schedule.Random(seed, runStream), s.Draw(seed)
	c := s.clusterOf(earlier.Schedule)
	for range 20 {
		next := earlier.Schedule
		next.Seed, next.Events = seed, slices.Clone(next.Events)
		e := &next.Events[r.IntN(len(next.Events))]
		switch r.IntN(4) {
		case 0:
			next.Load = fresh.Schedule.Load
		case 1:
			for i := range next.Events {
				if when := &next.Events[i].When; when.Time > 0 {
					when.Time += between(r, 0, 200)
				}
			}
			next.End += 200 * time.Millisecond
		case 2:
			if forms := c.forms[e.Fault.Kind]; len(forms) > 0 && !Background(*e) {
				e.Fault = pick(r, forms)
			}
		default:
			if e.When.On != schedule.AtTime || len(c.forms[fault.Crash]) == 0 {
				continue
			}
			kill := schedule.Event{When: schedule.At(e.When.Time + e.For + between(r, 0, 100)), For: between(r, 100, 300), Fault: pick(r, c.forms[fault.Crash])}
			next.Events, next.End = append(next.Events, kill), max(next.End, kill.When.Time+kill.For+quiet)
		}
		if next.End <= 2*s.Length && next.Validate() == nil && next.Fits(c.nodes, s.Services...) == nil && s.blames(next, c) {
			return Run{next, earlier.About}
		}
	}
	return fresh
}

func (s *Space) clusterOf(run schedule.Schedule) cluster {
	return s.clusters[max(0, slices.IndexFunc(s.clusters, func(c cluster) bool { return len(c.nodes) == run.Nodes }))]
}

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
			until += reaction + e.For
		}
	}
	return true
}
