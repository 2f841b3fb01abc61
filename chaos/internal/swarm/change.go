package swarm

import (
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

// blames reports whether the system promises to survive the schedule as a whole. Without the promise majority-restarts, faults that are
// harmless alone must not restart several nodes at a time.
func (s *Space) blames(run schedule.Schedule, c cluster) bool {
	if !slices.Contains(s.NotPromised, majorityRestarts) {
		return true
	}
	var until time.Duration // end of the last restart
	for _, e := range run.Events {
		if !restarts(e.Fault) {
			continue
		}
		if e.When.On != schedule.AtTime || e.When.Time < until || e.Fault.Target == fault.Same || 2*len(e.Fault.Target.Names()) >= len(c.nodes) {
			return false
		}
		until = e.When.Time + e.For
	}
	return true
}
