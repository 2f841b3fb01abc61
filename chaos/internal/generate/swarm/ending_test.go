package swarm

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/schedule"
	"raftlab/internal/testenv"
)

func firstRuns(s *Space, count uint64) (runs []Run) {
	for seed := range count {
		runs = append(runs, s.Draw(seed))
	}
	return runs
}

func faultsIn(run schedule.Schedule) []schedule.Event {
	return slices.DeleteFunc(slices.Clone(run.Events), Background)
}

func TestEachRunEndsWithARestartOfAllNodes(t *testing.T) {
	for name, subject := range map[string]Subject{
		"three nodes":          {},
		"one node":             {Clusters: [][]string{Names(1)}},
		"no durability":        {NotPromised: scope.Exceptions{"durability"}},
		"no majority-restarts": {NotPromised: scope.Exceptions{majorityRestarts}},
	} {
		for _, run := range firstRuns(briefSpace(t, subject), 60) {
			faults := faultsIn(run.Schedule)
			last := faults[len(faults)-1]
			outlasts := func(e schedule.Event) bool { return ends(e) > ends(last) }
			if !restarts(last.Fault) || last.Fault.Target != fault.All || slices.ContainsFunc(faults, outlasts) {
				t.Errorf("%s: no restart of all nodes ends\n%s", name, run.Schedule)
			}
		}
	}
}

func TestTheClosingRestartIsAPowerCutIfDurabilityIsPromised(t *testing.T) {
	for want, notPromised := range map[fault.Kind]scope.Exceptions{fault.PowerCut: nil, fault.Crash: {"durability"}} {
		closing := 0
		for _, run := range firstRuns(briefSpace(t, Subject{Virtual: true, NotPromised: notPromised}), 30) {
			last := run.Schedule.Events[len(run.Schedule.Events)-1].Fault
			if IsClosingRestart(last) {
				closing++
			}
			if IsClosingRestart(last) && last.Kind != want {
				t.Errorf("no %s ends\n%s", want, run.Schedule)
			}
		}
		if closing == 0 {
			t.Errorf("%s: none of the seeds 0 to 29 has a closing restart", want)
		}
	}
}

func TestNoRunEndsWithARestartThatIsNotPromisedPossibleOrWanted(t *testing.T) {
	cannotRestart := func(f fault.Fault) error {
		if restarts(f) {
			return errors.New("the nodes belong to the user")
		}
		return nil
	}
	for name, subject := range map[string]Subject{
		"not promised":  {NotPromised: scope.Exceptions{"restarts"}},
		"the only node": {NotPromised: scope.Exceptions{majorityRestarts}, Clusters: [][]string{Names(1)}},
		"not possible":  {Possible: cannotRestart},
		"not wanted":    {Only: []string{"pause", "partition"}},
	} {
		for _, run := range firstRuns(briefSpace(t, subject), 30) {
			if slices.ContainsFunc(run.Schedule.Events, func(e schedule.Event) bool { return restarts(e.Fault) }) {
				t.Errorf("%s: a node restarts in\n%s", name, run.Schedule)
			}
		}
	}
}

// The restart would repair a copy that is wrong only in memory.
func TestSomeRunsHaveNoClosingRestartIfOnlyTheLastReadsCompareTheReplicas(t *testing.T) {
	s := briefSpace(t, Subject{Peeks: true})

	closing := 0
	for seed := range uint64(100) {
		if s.Draw(seed).closes {
			closing++
		}
	}
	if closing < 30 || closing > 80 {
		t.Errorf("%d of 100 runs have a closing restart", closing)
	}
}

func TestAHuntWithoutKillsSaysThatNoStartReadsTheDisks(t *testing.T) {
	gaps := briefSpace(t, Subject{Only: []string{"pause"}}).Gaps
	if !slices.ContainsFunc(gaps, func(g scope.Gap) bool { return strings.Contains(g.What, "from their disks") }) {
		t.Errorf("the gaps are %v", gaps)
	}
}

func TestARunThatIsCalledDamagedHasADamagedFile(t *testing.T) {
	testenv.Long(t)
	s := briefSpace(t, Subject{NotPromised: scope.Exceptions{majorityRestarts}})
	for seed := range uint64(2000) {
		run := s.Draw(seed)
		hasDamage := slices.ContainsFunc(run.Schedule.Events, func(e schedule.Event) bool { return damages(e.Fault.Kind) })
		if strings.Contains(run.About, string(Damaged)) && !hasDamage {
			t.Fatalf("seed %d: %s\n%s", seed, run.About, run.Schedule)
		}
	}
}

// The restart would free a cluster that is stuck.
func TestManyRunsWaitForLongerThanTheBoundBeforeTheirClosingRestart(t *testing.T) {
	s := briefSpace(t, Subject{Only: []string{"crash", "transfer", "pause"}})
	s.Bound = 20 * time.Second

	waiting := 0
	for seed := range uint64(100) {
		events := faultsIn(s.Draw(seed).Schedule)
		restart := events[len(events)-1]
		tooLate := func(e schedule.Event) bool { return restart.When.Time-ends(e) <= s.Bound }
		if !slices.ContainsFunc(events[:len(events)-1], tooLate) {
			waiting++
		}
	}
	if waiting < 30 || waiting > 60 {
		t.Errorf("%d of the seeds 0 to 99 wait, want 30 to 60", waiting)
	}
}
