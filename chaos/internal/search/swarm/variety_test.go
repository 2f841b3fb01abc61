package swarm

import (
	"slices"
	"testing"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/schedule"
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
				return e.Fault.Target == fault.All || len(fault.Except(named, away.Fault.Target.Names())) < len(named)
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
		"no availability":      {NotPromised: Exceptions{Availability}},
		"no majority-restarts": {NotPromised: Exceptions{majorityRestarts}, Only: []string{"crash"}},
		"damage":               {Only: []string{"crash", "bit-flip"}},
	} {
		s := briefSpace(t, subject)
		for seed := range uint64(40) {
			run := s.Draw(seed)
			_, alone := aloneFor(run)
			harmless := name == "damage" && !slices.ContainsFunc(run.Schedule.Events, func(e schedule.Event) bool { return damages(e.Fault.Kind) })
			if alone > 10*time.Second && !harmless {
				t.Errorf("%s: a node stays away in\n%s", name, run.Schedule)
			}
		}
	}
}
