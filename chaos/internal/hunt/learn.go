package hunt

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/swarm"
)

// warmUpMax is the default of Test.StartTimeout. If some function has not succeeded by then, the faults of a run begin anyway.
const warmUpMax = time.Minute

// learn takes out of the search what a run has shown to be impossible with this system.
func (s *state) learn(run swarm.Run, o outcome) {
	ignored := func(f fault.Record) bool { return strings.Contains(f.Evidence.Says, fault.ErrIgnoresTerm.Error()) }
	if !s.space.OnlyKills && slices.ContainsFunc(o.Faults, ignored) {
		s.space.OnlyKills = true
		s.summary.Gaps = append(s.summary.Gaps, swarm.Gap{What: "clean stops", Why: fault.ErrIgnoresTerm.Error()})
	}
	switch load := run.Schedule.Load; {
	case o.Interrupted || len(o.Faults) > 0 && o.Faults[0].From < warmUpMax: // otherwise the warm-up has failed
	case load.Clients > swarm.FewClients && !s.space.SlowClients && strings.Contains(fmt.Sprint(o.Reason, o.err), "the client program"):
		s.space.SlowClients = true
		s.summary.Gaps = append(s.summary.Gaps, swarm.Gap{What: "many clients", Why: "the client program did not answer in time when many of them started at once"})
	case load.ValueSize > 0 && !s.space.SmallValues && (len(o.Faults) == 0 || unusual(run.Schedule, s.space.Workloads) == ""): // others may not pad
		s.space.SmallValues = true
		s.summary.Gaps = append(s.summary.Gaps, swarm.Gap{What: "large values", Why: "a run with them did not get past its warm-up in time; the client or the system may refuse them"})
	}
}
