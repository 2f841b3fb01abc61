package swarm

import (
	"slices"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// aloneFor returns for how long the first fault of a run keeps its nodes away after all others but the closing restart have ended.
func aloneFor(run Run) (away schedule.Event, alone time.Duration) {
	faults := faultsIn(run.WithoutClosingRestart())
	if len(faults) < 2 {
		return away, 0
	}

	away = faults[0]
	alone = away.For
	for _, e := range faults[1:] {
		alone = min(alone, ends(away)-ends(e))
	}
	return away, alone
}

func TestSomeRunsLeaveABareMajorityAloneForLongerThanTheBound(t *testing.T) {
	for _, size := range []int{3, 5} {
		s := briefSpace(t, Subject{Clusters: [][]string{Names(size)}})
		s.Bound = 20 * time.Second

		count := 0
		for seed := range uint64(150) {
			run := s.Draw(seed)
			away, alone := aloneFor(run)
			if alone <= s.Bound {
				continue
			}
			count++

			// Such a fault would wait until the absence has ended.
			needsAbsent := func(e schedule.Event) bool {
				named := e.Fault.Target.Names()
				return e.Fault.Target == fault.All || len(sets.Except(named, away.Fault.Target.Names())) < len(named)
			}
			others := faultsIn(run.WithoutClosingRestart())[1:]
			if len(away.Fault.Target.Names()) != size/2 || slices.ContainsFunc(others, needsAbsent) {
				t.Errorf("seed %d: want a minority of %d nodes away, and no other fault at them:\n%s", seed, size/2, run.Schedule)
			}
		}
		if count < 8 {
			t.Errorf("%d of the seeds 0 to 149 give such a run of %d nodes, want at least 8", count, size)
		}
	}
}

func TestNoNodeStaysAwayIfACorrectSystemCouldFailThen(t *testing.T) {
	for name, subject := range map[string]Subject{
		"two nodes":            {Clusters: [][]string{Names(2)}},
		"no availability":      {NotPromised: scope.Exceptions{Availability}},
		"no majority-restarts": {NotPromised: scope.Exceptions{majorityRestarts}, Only: []string{"crash"}},
		"damage":               {Only: []string{"crash", "bit-flip"}},
	} {
		s := briefSpace(t, subject)
		for seed := range uint64(40) {
			run := s.Draw(seed)
			_, alone := aloneFor(run)
			isDamage := func(e schedule.Event) bool { return damages(e.Fault.Kind) }
			harmless := name == "damage" && !slices.ContainsFunc(run.Schedule.Events, isDamage)
			if alone > 10*time.Second && !harmless {
				t.Errorf("%s: a node stays away in\n%s", name, run.Schedule)
			}
		}
	}
}

func TestAFairShareOfTheKillsComesAfterTheWritesHaveStopped(t *testing.T) {
	s := briefSpace(t, Subject{})

	all, quiet := 0, 0
	for seed := range uint64(150) {
		run := s.Draw(seed)
		for _, kill := range run.Schedule.Events {
			if !kills(kill.Fault.Kind) || kill.When.On != schedule.AtTime {
				continue
			}
			all++

			stopsWrites := func(e schedule.Event) bool {
				return e.Fault.Kind == fault.Idle && e.When.Time+100*time.Millisecond <= kill.When.Time && during(e, kill)
			}
			if slices.ContainsFunc(run.Schedule.Events, stopsWrites) {
				quiet++
			}
		}
	}
	if quiet < all/8 || quiet > all/3 {
		t.Errorf("in the seeds 0 to 149, %d of %d kills come while no client writes, want an eighth to a third", quiet, all)
	}
}

func TestInAFairShareOfTheRunsSomeClientsOnlyRead(t *testing.T) {
	s := briefSpace(t, Subject{})

	count := 0
	for seed := range uint64(90) {
		if s.Draw(seed).Schedule.Load.Readers > 0 {
			count++
		}
	}
	if count < 20 || count > 40 {
		t.Errorf("%d of the seeds 0 to 89 have readers, want 20 to 40", count)
	}
}
