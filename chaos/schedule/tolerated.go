package schedule

import (
	"fmt"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/sets"
)

// Tolerant returns the schedule as one whose faults the lab has chosen, except for those that the user has named: see Schedule.Tolerated.
func (s Schedule) Tolerant(named ...fault.Fault) Schedule {
	var all []fault.Fault
	for _, e := range s.Events {
		all = append(all, e.Fault)
	}

	s.Tolerated = sets.Except(humanize.Strings(liveness.NamedBy(all...)), humanize.Strings(liveness.NamedBy(named...)))
	if len(s.Tolerated) == 0 {
		s.Tolerated = nil
	}
	return s
}

func parseTolerated(words []string) ([]string, error) {
	promises, err := liveness.Parse(words...)
	if err == nil && len(promises) == 0 {
		return nil, fmt.Errorf("tolerate needs a value; use %s, or all", humanize.List(humanize.Strings(liveness.Promises)))
	}
	return humanize.Strings(promises), err
}
