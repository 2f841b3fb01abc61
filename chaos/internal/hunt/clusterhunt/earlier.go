package clusterhunt

import (
	"fmt"
	"strings"
	"time"

	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/schedule"
)

// A hunt begins with what has failed in the one before. The ledger puts such scenarios first. This file does it for the drawn runs.

// lastHunt returns the summary of the last hunt that has searched this system. It is zero if there is none.
func (s *searcher) lastHunt() summary.Summary {
	return lastHuntWith(s.State, func(last summary.Summary) bool { return last.Scenarios != nil && last.Unstarted == "" })
}

// lastHuntWith returns the latest summary of this system that has what the caller continues. It is zero if there is none.
func lastHuntWith(s *hunt.State, hasIt func(summary.Summary) bool) summary.Summary {
	for _, dir := range s.Earlier {
		last, err := summary.Read(dir)
		isSame := err == nil && last.System == s.Summary.System && last.Backend == s.Summary.Backend
		if isSame && hasIt(last) {
			return last
		}
	}
	return summary.Summary{}
}

// earlierFailures returns the runs of the last hunt's findings that no scenario has shown, as far as they fit this hunt. It leaves out
// those that the team has accepted since: they cannot change the verdict, and a few long ones would use up the budget.
func (s *searcher) earlierFailures(last summary.Summary) (runs []swarm.Run) {
	if last.Scenarios == nil {
		return nil
	}

	for _, f := range last.FindingsBesideList() {
		if s.Summary.Scenarios.HasAccepted(f) {
			continue
		}

		run, err := schedule.ParseSchedule(strings.NewReader(f.Schedule))
		if err == nil && len(run.Events) > 0 && s.Space.Admits(run) && !s.list.mayUse(run.Seed) {
			about := fmt.Sprintf("finding %d of the last hunt", f.Number)
			runs = append(runs, swarm.Run{Schedule: s.Space.OnPromisedDisk(run), About: about})
		}
	}
	return runs
}

// mayUse reports whether a scenario may get this seed, by which the list knows its runs.
func (l *list) mayUse(seed uint64) bool {
	const runsMax = 100_000
	first := swarm.ScenarioSeed(l.Seed+l.Shard.FirstSeed(), 0)
	return first <= seed && seed < first+runsMax
}

// failedOrNextRun is like nextRun, but begins with the earlier failures. The caller holds the lock.
func (s *searcher) failedOrNextRun(left time.Duration) (swarm.Run, bool) {
	if len(s.failedBefore) == 0 {
		return s.nextRun(left)
	}
	run := s.failedBefore[0]
	s.failedBefore = s.failedBefore[1:]
	return run, true
}
