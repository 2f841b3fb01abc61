package swarm

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/schedule"
	"raftlab/internal/testenv"
)

func stormSpace(t *testing.T, subject Subject) *Space {
	t.Helper()
	subject.Leader = true
	s := space(t, subject)
	if !s.HasStorms() {
		t.Fatalf("%+v has no storms", subject)
	}
	return s
}

func firstStorms(s *Space) (runs []schedule.Schedule) {
	for seed := range uint64(12) {
		runs = append(runs, s.drawStorms(seed, nil).Schedule)
	}
	return runs
}

func TestASeedGivesOneStormThatCanBeSavedAndRead(t *testing.T) {
	testenv.Long(t)
	s := stormSpace(t, Subject{Virtual: true})
	for _, run := range firstStorms(s) {
		read, err := schedule.ParseSchedule(strings.NewReader(run.String()))
		if again := s.drawStorms(run.Seed, nil).Schedule; err != nil || read.String() != again.String() {
			t.Fatalf("seed %d: got the error %v for\n%s\nand then\n%s", run.Seed, err, run, again)
		}
	}
}

func TestAStormHasOnlyWhatTheStorePromises(t *testing.T) {
	testenv.Long(t)
	for _, words := range []scope.Exceptions{{majorityRestarts, "clocks"}, {"restarts", "partition"}, {"durability", "disk-errors", "partial-partitions"}} {
		s := stormSpace(t, Subject{Virtual: true, NotPromised: words})
		for _, run := range firstStorms(s) {
			for _, e := range run.Events {
				if word := words.Excludes(e.Fault, 3); word != "" {
					t.Fatalf("seed %d needs %s:\n%s", run.Seed, word, e)
				}
			}
		}
	}
}

func TestWithoutMajorityRestartsNoStormEndsANode(t *testing.T) {
	s := stormSpace(t, Subject{Virtual: true, NotPromised: scope.Exceptions{majorityRestarts}, Only: []string{"crash", "disk-full", "pause"}})
	for _, run := range firstStorms(s) {
		kinds := kindsOf(run.Planned())
		if !slices.Equal(kinds, []fault.Kind{fault.Pause}) {
			t.Errorf("seed %d has %v", run.Seed, kinds)
		}
	}
}

func TestAStormHasOnlyTheSelectedTypes(t *testing.T) {
	for _, run := range firstStorms(stormSpace(t, Subject{Virtual: true, Only: []string{"pause"}})) {
		if kinds := kindsOf(run.Planned()); !slices.Equal(kinds, []fault.Kind{fault.Pause}) {
			t.Errorf("seed %d has %v", run.Seed, kinds)
		}
	}
}

func TestAStormInRealTimeNeedsNoSingleMessages(t *testing.T) {
	testenv.Long(t)
	for _, run := range firstStorms(stormSpace(t, Subject{})) {
		if slices.ContainsFunc(run.Events, func(e schedule.Event) bool { return e.Fault.Plan().Needs(chain.Messages) }) {
			t.Errorf("seed %d:\n%s", run.Seed, run)
		}
	}
}

func TestStormsHaveTheTypesAtWhichTheyAim(t *testing.T) {
	testenv.Long(t)
	s := stormSpace(t, Subject{Virtual: true, Clusters: [][]string{Names(5)}})
	for _, kind := range where(s.Kinds(), inStorms) {
		if run := s.drawStorms(1, []fault.Kind{kind}); !slices.Contains(kindsOf(run.Schedule.Planned()), kind) {
			t.Errorf("seed 1 has no %s", kind)
		}
	}
}

func TestStormsLastLongerInASlowStoreAndInALongHunt(t *testing.T) {
	testenv.Long(t)
	length := func(failover time.Duration, age int) (sum time.Duration) {
		s := stormSpace(t, Subject{Virtual: true})
		s.Failover = failover
		s.Age = age
		for _, run := range firstStorms(s) {
			for _, e := range run.Events {
				for _, step := range where(e.Fault.Plan().Actions(), func(step chain.Step) bool { return step.Does == chain.Load }) {
					sum += step.Lasts
				}
			}
		}
		return sum
	}

	usual := length(time.Second, 0)
	if slow, old := length(time.Minute, 0), length(time.Second, 3); slow < 5*usual || old < 2*usual {
		t.Errorf("the storms of the first seeds last %v, in a slow store %v, and in a long hunt %v", usual, slow, old)
	}
}
