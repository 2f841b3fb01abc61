package swarm

import (
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/schedule"
)

func spaceOfThree(t *testing.T, subject Subject) *Space {
	t.Helper()
	subject.Clusters = [][]string{Names(3)}
	subject.Virtual = true
	subject.Possible = func(fault.Fault) error { return nil }

	s, err := New(subject)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestAScenarioThatDoesNotFitIsNamedWithTheReason(t *testing.T) {
	for _, c := range []struct {
		subject          Subject
		fits, unfit, why string
	}{
		{Subject{Leader: true, NoFailover: true}, "full-restart", "figure-8", "no-failover"},
		{Subject{Leader: true, Services: []string{"etcd"}}, "isolated-node", "figure-8", "--faults chain"},
		{Subject{}, "isolated-node", "figure-8", "status"},
		{Subject{Leader: true, NotPromised: scope.Exceptions{"durability"}}, "voter-restart", "power-loss", "guarantee durability"},
		{Subject{Leader: true, NotPromised: scope.Exceptions{"restarts"}}, "deposed-leader", "voter-restart", "guarantee restarts"},
		{Subject{Leader: true, NotPromised: scope.Exceptions{majorityRestarts}}, "deposed-leader", "lossy-restarts", majorityRestarts},
		{Subject{Leader: true, NotPromised: scope.Exceptions{"durability"}}, "compaction-crash", "torn-tail", "guarantee durability"},
		{Subject{Leader: true, NotPromised: scope.Exceptions{majorityRestarts}}, "isolated-node", "leader-down", majorityRestarts},
		{Subject{Leader: true, NotPromised: scope.Exceptions{majorityRestarts}}, "figure-8", "interrupted-snapshot", majorityRestarts},
		{Subject{Leader: true, NotPromised: scope.Exceptions{"bad-disks"}}, "power-loss", "leader-disk-hangs", "guarantee bad-disks"},
		{Subject{Leader: true, NotPromised: scope.Exceptions{"removed-nodes"}}, "figure-8", "overlapping-changes", "guarantee removed-nodes"},
		{Subject{Leader: true, NotPromised: scope.Exceptions{"partition"}}, "full-restart", "figure-8", "survive partition"},
		{Subject{Leader: true, NotPromised: scope.Exceptions{"chain"}}, "isolated-node", "figure-8", "survive chain"},
		{Subject{Leader: true, Only: []string{"partition", "crash one"}}, "deposed-leader", "voter-restart", "--faults"},
		{Subject{Leader: true, Only: []string{"chain"}}, "power-loss", "full-restart", "--faults"},
	} {
		fitting, unfit := spaceOfThree(t, c.subject).Scenarios()
		fits := slices.ContainsFunc(fitting, func(s scenarios.Scenario) bool { return s.Name == c.fits })
		named := slices.ContainsFunc(unfit, func(g scope.Gap) bool { return strings.Contains(g.What, c.unfit) && strings.Contains(g.Why, c.why) })
		if !fits || !named {
			t.Errorf("want %s to fit, and %q for %s; got %v", c.fits, c.why, c.unfit, unfit)
		}
	}
}

func TestEachScenarioHasTheLoadThatTheUserHasFixed(t *testing.T) {
	s := spaceOfThree(t, Subject{Leader: true, SmallValues: true, Load: schedule.Load{Clients: 3, Rate: 10}})
	for _, scenario := range scenarios.All() {
		run := s.ScenarioRun(scenario, 1, true).Schedule
		if err := run.Validate(); err != nil || run.Load.Clients != 3 || run.Load.Rate != 10 || run.Load.ValueSize > 0 {
			t.Errorf("%s, seed 1: %v:\n%s", scenario.Name, err, run)
		}
	}
}

func TestOneSelectedTypeOfFaultGetsRoundsWithOnlyThisType(t *testing.T) {
	for _, kind := range []fault.Kind{fault.DiskError, fault.DiskHang, fault.Crash, fault.PowerCut, fault.Pause, fault.OneWay} {
		s := spaceOfThree(t, Subject{Leader: true, Only: []string{string(kind)}})
		g := s.Rounds(func(string) bool { return true }, nil)
		if g == nil {
			t.Errorf("%s has no rounds", kind)
			continue
		}

		run, _ := s.RoundsRun(g, 1)
		faults := run.Schedule.Planned()
		if len(faults) == 0 || slices.ContainsFunc(faults, func(f fault.Fault) bool { return f.Kind != kind }) {
			t.Errorf("seed 1: the rounds for %s have %v", kind, faults)
		}
	}
}
