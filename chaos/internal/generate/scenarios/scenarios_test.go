package scenarios

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/systems/httpkv"
	"raftlab/harness/systems/raftkv"
)

func TestEachScenarioHasAValidSchedule(t *testing.T) {
	for _, s := range All() {
		if err := s.Schedule(1, Cluster{Virtual: true}).Validate(); err != nil {
			t.Errorf("%s: %v", s.Name, err)
		}
	}
}

func TestNoTwoScenariosHaveOneName(t *testing.T) {
	seen := map[string]bool{}
	for _, s := range Runnable() {
		if seen[s.Name] {
			t.Errorf("%s occurs twice", s.Name)
		}
		seen[s.Name] = true
	}
}

func TestAScenarioThatDoesNotFitSaysWhatItNeeds(t *testing.T) {
	notDurable := func(kind fault.Kind) bool { return kind != fault.PowerCut }
	for name, c := range map[string]struct {
		cluster Cluster
		needs   string
	}{
		"leader-chain":     {Cluster{Nodes: 2, Status: true}, "three nodes"},
		"deposed-leader":   {Cluster{Nodes: 3}, "status"},
		"figure-8":         {Cluster{Nodes: 3, Status: true}, "--backend virtual"},
		"torn-tail":        {Cluster{Nodes: 3, Status: true}, "power-cut"},
		"figure-8-batches": {Cluster{Nodes: 3, Status: true, Virtual: true, Unsized: true}, "registers"},
		"follower-down":    {Cluster{Nodes: 3, Status: true, NoFailover: true}, ""},
		"leader-down":      {Cluster{Nodes: 3, Status: true, NoFailover: true}, "no-failover"},
		"leader-frozen":    {Cluster{Nodes: 3}, "status"},
		"lossy-restarts":   {Cluster{Nodes: 3}, ""},
	} {
		s, _ := Named(name)
		c.cluster.Has = notDurable
		if got := s.Unfit(c.cluster); !strings.Contains(got, c.needs) || (got == "") != (c.needs == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.needs)
		}
	}
}

func TestAScenarioForLargeValuesIsNotReachedWithSmallOnes(t *testing.T) {
	s, _ := Named("figure-8-batches")
	verified := []fault.Record{{Evidence: fault.Evidence{Outcome: fault.Verified}}}

	_, withLarge := s.Reached(s.Load(), verified)
	why, withSmall := s.Reached(schedule.Load{}, verified)
	if !withLarge || withSmall {
		t.Errorf("it is reached with large values: %t; with small ones: %t (%s)", withLarge, withSmall, why)
	}
}

func TestEachTourHasAValidScheduleAndIsNotHunted(t *testing.T) {
	for _, s := range tours {
		if err := s.Schedule(1, Cluster{Virtual: true}).Validate(); err != nil || s.IsHunted() {
			t.Errorf("%s: hunted: %t, error: %v", s.Name, s.IsHunted(), err)
		}
	}
}

func TestAStoreWithPreVoteGetsNoSequelThatWaitsForARival(t *testing.T) {
	s, _ := Named("voter-power-loss")
	for system, lines := range map[harness.System]int{&httpkv.System{}: 2, raftkv.New(raftkv.Options{}): 1} {
		run, _ := s.ScheduleOn(nil, system, 1, Cluster{Virtual: true})
		if len(run.Events) != lines {
			t.Errorf("%s: want %d lines, got\n%s", system.Name(), lines, run)
		}
	}
}

func TestAChangeOfAScheduleLeavesItsScenarioAsItIs(t *testing.T) {
	scenario, _ := Named("power-outage")
	want := scenario.Schedule(1, Cluster{}).String()

	changed := scenario.Schedule(1, Cluster{})
	changed.Events[0].Fault.Params["names"] = "posix"
	changed.Events[1].For = 0
	if got := scenario.Schedule(1, Cluster{}).String(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
