package hunt

import (
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/verdict"
)

// warmUpMax is the default of Test.StartTimeout. If some function has not succeeded by then, the faults of a run begin anyway.
const warmUpMax = time.Minute

// learn takes out of the search what a run has shown to be impossible with this system.
func (s *drawing) learn(o *outcome) {
	ignored := func(f fault.Record) bool { // a service says nothing about the nodes
		return f.Evidence.IgnoresTerm && (len(o.Nodes) == 0 || len(fault.Except(f.Nodes, o.Services)) > 0)
	}
	if !s.space.OnlyKills && slices.ContainsFunc(o.Faults, ignored) {
		s.space.OnlyKills = true
		s.giveUp("clean stops", fault.ErrIgnoresTerm.Error())
	}
	fixed := s.space.Load
	switch load := o.run.Load; {
	case o.Interrupted || len(o.Faults) > 0 && o.Faults[0].From < warmUpMax: // otherwise the warm-up has failed
	case load.Clients > swarm.FewClients && fixed.Clients == 0 && !s.space.SlowClients && o.Obstacle == verdict.ClientProgram:
		s.space.SlowClients = true
		s.giveUp("many clients", "the client program did not answer in time when many of them started at once")
	case load.ValueSize == 0 || fixed.ValueSize > 0 || s.space.SmallValues:
	case len(o.Faults) == 0 || unusual(o.run, s.space.Workloads) == "": // other workloads may not pad
		s.space.SmallValues = true
		s.giveUp("large values", "a run with them did not get past its warm-up in time; the client or the system may refuse them")
	}
}

func (s *drawing) giveUp(what, why string) {
	s.summary.Gaps = append(s.summary.Gaps, swarm.Gap{What: what, Why: why})
}
