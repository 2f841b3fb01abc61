package swarm

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/testenv"
)

func anything(fault.Fault) error { return nil }

func space(t *testing.T, s Subject) *Space {
	t.Helper()
	if s.Possible == nil {
		s.Possible = anything
	}
	if s.Clusters == nil {
		s.Clusters = [][]string{Names(3)}
	}
	space, err := New(s)
	if err != nil {
		t.Fatal(err)
	}
	return space
}

// timedSpace draws no storms.
func timedSpace(t *testing.T, subject Subject) *Space {
	t.Helper()
	s := space(t, subject)
	s.NoElections = true
	return s
}

// eachRun calls `check` with the runs of four rounds.
func eachRun(s *Space, check func(seed uint64, run schedule.Schedule)) {
	for seed := range uint64(4 * s.Round()) {
		check(seed, s.Draw(seed).Schedule)
	}
}

func TestEveryDrawnScheduleHasFaultsAndFitsItsCluster(t *testing.T) {
	testenv.Long(t)
	for _, subject := range []Subject{
		{Leader: true, Clusters: [][]string{Names(3), Names(5), Names(1)}, Resizes: true, Workloads: []string{"registers", "lock"}},
		{Clusters: [][]string{Names(1)}}, {Clusters: [][]string{Names(2)}, Leader: true}, {Virtual: true, Nameless: true},
		{Leader: true, Clusters: [][]string{{"db1", "db2", "db3"}}, Services: []string{"etcd1"}},
		{Only: []string{"pause n2"}}, {Only: []string{"rolling"}}, {Only: []string{"upgrade", "dns"}},
	} {
		s := timedSpace(t, subject)
		eachRun(s, func(seed uint64, run schedule.Schedule) {
			parsed, err := schedule.ParseSchedule(strings.NewReader(run.String()))
			err = errors.Join(err, parsed.Fits(s.Clusters[max(0, slices.IndexFunc(s.Clusters, func(c []string) bool { return len(c) == run.Nodes }))], s.Services...))
			if err != nil || !slices.ContainsFunc(run.Events, func(e schedule.Event) bool { return !Background(e) }) {
				t.Fatalf("%v, seed %d: %v\n%s", subject.Clusters, seed, err, run)
			}
		})
	}
}

// A restart resets the clock of a system, so that the fault loses its evidence.
func TestNoRunRestartsANodeWhileAllClocksAreWrong(t *testing.T) {
	s := timedSpace(t, Subject{Leader: true, Only: []string{"clock-skew all", "clock-jump all", "rolling", "upgrade", "wipe", "replace", "bit-flip", "memory"}})
	eachRun(s, func(seed uint64, run schedule.Schedule) {
		for i, a := range run.Events {
			for _, b := range run.Events[i+1:] {
				during := a.When.On == schedule.AtTime && b.When.On == schedule.AtTime && b.When.Time >= a.When.Time && b.When.Time < a.When.Time+a.For
				if during && strings.HasPrefix(string(a.Fault.Kind), "clock") && a.Fault.Target == fault.All && restarts(b.Fault) {
					t.Fatalf("seed %d: `%s` during `%s`", seed, b, a)
				}
			}
		}
	})
}

func TestASeedAlwaysDrawsTheSameRun(t *testing.T) {
	a, b := timedSpace(t, Subject{Leader: true}), timedSpace(t, Subject{Leader: true})
	for seed := range uint64(a.Round()) {
		if first, second := a.Draw(seed).Schedule.String(), b.Draw(seed).Schedule.String(); first != second {
			t.Fatalf("seed %d:\n%s\n%s", seed, first, second)
		}
	}
}

func TestTwoRoundsHaveEveryTypeThatFits(t *testing.T) {
	s := timedSpace(t, Subject{Leader: true, Clusters: [][]string{Names(5)}})
	missing := s.Kinds()
	for seed := range uint64(2 * s.Round()) {
		for _, e := range s.Draw(seed).Schedule.Events {
			missing = slices.DeleteFunc(missing, func(kind fault.Kind) bool { return kind == e.Fault.Kind })
		}
	}
	if len(missing) > 0 || len(s.Kinds()) < 25 {
		t.Errorf("the seeds 0 to %d lack %v, of %d types", 2*s.Round()-1, missing, len(s.Kinds()))
	}
}

func TestNoRunHasAFaultThatTheSystemDoesNotPromiseToSurvive(t *testing.T) {
	s := timedSpace(t, Subject{Leader: true, NotPromised: scope.Exceptions{"durability", majorityRestarts, "damaged-files", "pause"}})
	eachRun(s, func(seed uint64, run schedule.Schedule) {
		for _, e := range run.Events {
			f := e.Fault
			if f.Kind == fault.PowerCut || f.Kind == fault.BitFlip || f.Kind == fault.Pause || f.Kind == fault.Crash && (f.Target == fault.All || f.Target == fault.Majority || len(f.Target.Names()) > 1) {
				t.Fatalf("seed %d has %s", seed, e)
			}
		}
	})
	if gaps := fmt.Sprint(s.Gaps); !strings.Contains(gaps, "power-cut, power-off per the settings, the system does not guarantee durability") {
		t.Errorf("the gaps do not name the power cuts: %s", gaps)
	}
}

func TestNoRunHasAFaultThatTheBackendRefusesAndTheGapSaysWhy(t *testing.T) {
	s := timedSpace(t, Subject{Leader: true, Possible: func(f fault.Fault) error {
		if f.BreaksDisk() {
			return fmt.Errorf("%w: needs /dev/fuse", harness.ErrUnsupported)
		}
		return nil
	}})
	eachRun(s, func(seed uint64, run schedule.Schedule) {
		if run.BreaksDisks() {
			t.Fatalf("seed %d:\n%s", seed, run)
		}
	})
	if !slices.ContainsFunc(s.Gaps, func(g scope.Gap) bool { return strings.Contains(g.What, "power-cut") && g.Why == "needs /dev/fuse" }) {
		t.Errorf("gaps: %v", s.Gaps)
	}
}

func TestWithoutAKnownLeaderNoFaultAimsAtOne(t *testing.T) {
	eachRun(timedSpace(t, Subject{}), func(seed uint64, run schedule.Schedule) {
		if text := run.String(); strings.Contains(text, "leader") || strings.Contains(text, "follower") {
			t.Fatalf("seed %d:\n%s", seed, text)
		}
	})
}

func TestASubjectWithoutPossibleFaultsIsRefusedWithTheReason(t *testing.T) {
	_, err := New(Subject{Clusters: [][]string{Names(3)}, Only: []string{"power-cut"}, NotPromised: scope.Exceptions{"durability"}, Possible: anything, Leader: true})
	if !errors.Is(err, scope.ErrNothing) || !strings.Contains(err.Error(), "durability") {
		t.Error(err)
	}
}

func TestAMisspeltPromiseIsRefusedWithTheRightWord(t *testing.T) {
	if _, err := ParseExceptions("clocks,durabilty"); err == nil || !strings.Contains(err.Error(), "durability") {
		t.Error(err)
	}
}

func TestFaultsOfClocksAloneCanBeDrawnForAWorkloadWithLeases(t *testing.T) {
	eachRun(timedSpace(t, Subject{Leader: true, Only: []string{"clock-jump"}, Workloads: []string{"lease"}}), func(seed uint64, run schedule.Schedule) {
		if !strings.Contains(run.String(), "clock-jump") {
			t.Fatalf("seed %d:\n%s", seed, run)
		}
	})
}

func TestAFaultThatTheUserHasSpeltOutKeepsItsTarget(t *testing.T) {
	only := []string{"crash follower", "pause follower", "delay follower direction=in", "one-way follower direction=in"}
	s := timedSpace(t, Subject{Leader: true, Only: only})
	eachRun(s, func(seed uint64, run schedule.Schedule) {
		for _, e := range run.Events {
			if !Background(e) && e.Fault.String() != s.clusters[0].templates[e.Fault.Kind][0].String() {
				t.Fatalf("seed %d has %s", seed, e)
			}
		}
	})
}

func TestWithoutMajorityRestartsANodeMayRecoverBeforeTheNextOneEnds(t *testing.T) {
	s := timedSpace(t, Subject{Leader: true, NotPromised: scope.Exceptions{majorityRestarts}})
	for text, want := range map[string]bool{
		"at 2.5s crash n2 for 1s": true, "at 2.3s crash n2 for 1s": false,
		"at 2.1s pause n3 for 3s\nat 4s crash n2 for 1s": false, "at 3s pause n3 for 3s\nat 4s crash n2 for 1s": true,
	} {
		run, err := schedule.ParseSchedule(strings.NewReader("at 1s crash n1 for 1s\n" + text + "\nend 9s\n"))
		if err != nil || s.promisesToSurvive(run, s.clusters[0]) != want {
			t.Errorf("%v: want %v for\n%s", err, want, run)
		}
	}
}

func TestMostRunsWithAHangingDiskHaveLeasesOrLocksIfTheSystemHasThem(t *testing.T) {
	testenv.Long(t)
	s, runs := timedSpace(t, Subject{Leader: true, Workloads: []string{"registers", "lock", "watch", "lease"}}), map[bool]int{}
	for seed := range uint64(8 * s.Round()) {
		if run := s.Draw(seed); strings.Contains(run.About, "(disk-hang)") {
			runs[run.Schedule.Workload == "lease" || run.Schedule.Workload == "lock"]++
		}
	}
	if runs[true] <= runs[false] {
		t.Errorf("%d runs have leases or locks, and %d have none", runs[true], runs[false])
	}
}

func TestASystemThatElectsSlowlyGetsTimeAfterItsLastCut(t *testing.T) {
	s := timedSpace(t, Subject{Leader: true, Only: []string{"partition leader"}})
	s.Extension = 30 * time.Second
	for seed := range uint64(20) {
		run := s.Draw(seed).Schedule
		for _, e := range run.Events {
			if after := run.End - e.When.Time - e.For; !Background(e) && e.For >= time.Second && after < s.Extension/2 {
				t.Errorf("seed %d: the run ends %v after a cut:\n%s", seed, after, run)
			}
		}
	}
}

func TestEachRunHasTheLoadThatTheUserHasFixed(t *testing.T) {
	testenv.Long(t)
	for _, s := range []Subject{
		{Load: schedule.Load{Clients: 5, Rate: 20}}, {Load: schedule.Load{AtLeader: 30, Keys: 2}}, {Load: schedule.Load{ValueSize: 99}, ExactAtLeader: true},
	} {
		s.Leader = true
		eachRun(timedSpace(t, s), func(seed uint64, run schedule.Schedule) {
			if got := run.Load; s.Load.Or(got) != got || got.AtLeader > got.Clients || s.ExactAtLeader && got.AtLeader > 0 {
				t.Errorf("seed %d: %v, although the user has fixed %v", seed, got, s.Load)
			}
		})
	}
}
