package summary

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
)

// ExcusedRuns counts the runs in which one cause has kept a check from failing, without a warning. Run and Quote describe the first one.
type ExcusedRuns struct {
	Cause string `json:"cause"`
	Runs  int    `json:"runs"`
	Run   string `json:"run"`
	Quote string `json:"quote"`
}

func (e ExcusedRuns) String() string {
	return fmt.Sprintf("in %s, because %s; first in %s: %s", humanize.Count(e.Runs, "run"), e.Cause, e.Run, e.Quote)
}

// AddExcuses counts a run once for each cause. Those with a warning are among the warnings.
func (s *Summary) AddExcuses(run string, excuses []record.Excuse) {
	counted := map[string]bool{}
	for _, e := range excuses {
		counted[e.Cause] = counted[e.Cause] || e.Warning != ""
	}

	for _, e := range excuses {
		if !counted[e.Cause] {
			s.joinExcuses(ExcusedRuns{Cause: e.Cause, Runs: 1, Run: run, Quote: humanize.Shorten(e.Quote, LineMax)})
		}
		counted[e.Cause] = true
	}
}

func (s *Summary) joinExcuses(e ExcusedRuns) {
	i := slices.IndexFunc(s.Excuses, func(other ExcusedRuns) bool { return other.Cause == e.Cause })
	if i < 0 {
		s.Excuses = append(s.Excuses, e)
	} else {
		s.Excuses[i].Runs += e.Runs
	}
}
