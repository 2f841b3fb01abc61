package swarm

import (
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/record/promise"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
	"raftlab/internal/testenv"
)

// firstExtremes returns one turn of the runs with extremes.
func firstExtremes(s *Space) (runs []Run) {
	s.ShowsSnapshots = true
	for nth := range extremeRuns {
		runs = append(runs, s.DrawExtremes(uint64(nth), nth))
	}
	return runs
}

func TestTheFirstRunsHaveEachExtremeAndCanBeSavedAndRead(t *testing.T) {
	testenv.Long(t)
	for _, size := range []int{3, 5} {
		s := stormSpace(t, Subject{Virtual: true, Clusters: [][]string{Names(size)}})
		var drawn []string
		for _, run := range firstExtremes(s) {
			drawn = sets.Union(drawn, run.Extremes)
			if _, err := schedule.ParseSchedule(strings.NewReader(run.Schedule.String())); err != nil {
				t.Errorf("seed %d with %d nodes: %v", run.Schedule.Seed, size, err)
			}
		}
		for _, e := range allExtremes() {
			if !slices.Contains(drawn, e.name) {
				t.Errorf("the first seeds with %d nodes lack %s", size, e.name)
			}
		}
	}
}

func TestExtremesHaveOnlyWhatIsPossiblePromisedAndSelected(t *testing.T) {
	testenv.Long(t)
	for _, subject := range []Subject{
		{Virtual: true, NotPromised: scope.Exceptions{majorityRestarts, promise.RemovedNodes}},
		{Virtual: true, NotPromised: scope.Exceptions{"durability", promise.PartialPartitions, promise.AsymmetricPartitions}},
		{Virtual: true, Only: []string{"pause", "leave"}},
		{},
	} {
		s := stormSpace(t, subject)
		for _, run := range firstExtremes(s) {
			for _, e := range run.Schedule.Events {
				isPossible := s.Virtual || s.unfit(scenarios.OfPlans(e.Fault.Plan().String()), Names(3)) == ""
				if s.NotPromised.Excludes(e.Fault, 3) != "" || !s.selects(e.Fault) || !isPossible {
					t.Errorf("seed %d does not fit %+v:\n%s", run.Schedule.Seed, subject, e)
				}
			}
		}
	}
}

func TestAnExtremeThatDoesNotFitIsAGapWithItsReason(t *testing.T) {
	for _, c := range []struct {
		subject Subject
		lacking extreme
		why     string
	}{
		{Subject{Leader: true, Virtual: true, SmallValues: true}, backlog, "64 KiB"},
		{Subject{Leader: true, Virtual: true, NotPromised: scope.Exceptions{"restarts"}}, openWrites, "guarantee restarts"},
		{Subject{Leader: true, JournalsNames: true}, posixDisk, "--promised posix-disks"},
		{Subject{Leader: true, Clusters: [][]string{Names(7)}}, oneVoter, "five nodes"},
		{Subject{Virtual: true}, youngCluster, "status"},
	} {
		s := space(t, c.subject)
		names := func(gap scope.Gap) bool {
			return strings.Contains(gap.What, c.lacking.name) && strings.Contains(gap.Why, c.why)
		}
		if !slices.ContainsFunc(s.Gaps, names) || slices.Contains(s.Extremes(), c.lacking.name) {
			t.Errorf("want a gap for %s because of %q, got %v", c.lacking.name, c.why, s.Gaps)
		}
	}
}
