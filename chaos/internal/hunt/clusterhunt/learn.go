package clusterhunt

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/internal/sets"
)

// warmUpMax is the default of Test.StartTimeout. If some function has not succeeded by then, the faults of a run begin anyway.
const warmUpMax = time.Minute

// learn takes out of the search what a run has shown to be impossible with this system.
func (s *drawing) learn(o *hunt.Outcome) {
	ignored := func(f fault.Record) bool { // a service says nothing about the nodes
		return f.Evidence.IgnoresTerm && (len(o.Nodes) == 0 || len(sets.Except(f.Nodes, o.Services)) > 0)
	}
	if !s.Space.OnlyKills && slices.ContainsFunc(o.Timeline().Injections, ignored) {
		s.Space.OnlyKills = true
		s.giveUp("clean stops", fault.ErrIgnoresTerm.Error())
	}
	fixed := s.Space.Load
	switch load := o.Run.Load; {
	case o.Interrupted || len(o.Faults) > 0 && o.Faults[0].From < warmUpMax: // otherwise the warm-up has failed
	case load.ValueSize == swarm.BacklogValueSize && fixed.ValueSize == 0:
		s.Space.SmallBacklog = true
		s.giveUp("values of 64 KiB", "a run with them timed out during warm-up; the client or the system may reject them")
	case load.Clients > swarm.FewClients && fixed.Clients == 0 && !s.Space.SlowClients && o.Obstacle == record.ClientProgram:
		s.Space.SlowClients = true
		s.giveUp("many clients", "the client program timed out when many instances started at once")
	case load.ValueSize == 0 || fixed.ValueSize > 0 || s.Space.SmallValues:
	case len(o.Faults) == 0 || unusual(o.Run, s.Space.Workloads) == "": // other workloads may not pad
		s.Space.SmallValues = true
		s.giveUp("large values", "a run with them timed out during warm-up; the client or the system may reject them")
	}
}

func showsSnapshot(o *hunt.Outcome) bool {
	for _, sample := range o.Observed.Last {
		if sample.Status != nil && sample.Status.Snapshot > 0 {
			return true
		}
	}
	return false
}

func (s *drawing) giveUp(what, why string) {
	s.Summary.Gaps = append(s.Summary.Gaps, scope.Gap{What: what, Why: why})
}

// restartTimes measures how long the backend needs to end and start nodes. A process needs milliseconds, and a container seconds.
type restartTimes struct {
	total time.Duration
	count int
}

func (r *restartTimes) add(run verdict.Result) {
	for _, f := range run.Faults {
		if f.Fault.Kind.Type().Impact.Nodes == fault.Ended && f.Evidence.Outcome == fault.Verified {
			ending := f.InForce - f.From
			starting := f.HealedAt - f.To
			r.total += ending + starting
			r.count++
		}
	}
}

func (r restartTimes) mean() time.Duration { return r.total / time.Duration(r.count) }
