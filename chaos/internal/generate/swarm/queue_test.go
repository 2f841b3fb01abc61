package swarm

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/internal/sets"
	"raftlab/internal/testenv"
)

// turnsOf takes so many turns, and counts those of each source.
func turnsOf(q *Queue, shares Shares, count int, end func(Turn)) map[Source]int {
	turns := map[Source]int{}
	for range count {
		turn := q.Begin(q.Order(shares)[0], shares)
		turns[turn.Source]++
		end(turn)
	}
	return turns
}

func TestAQueueDividesTheCostAndNotTheRuns(t *testing.T) {
	var q Queue
	costs := map[Source]time.Duration{Storms: 4 * time.Second, Rounds: time.Second}

	got := turnsOf(&q, Shares{Storms: 2, Rounds: 1}, 30, func(turn Turn) { q.End(turn, costs[turn.Source], true) })
	if want := (map[Source]int{Storms: 10, Rounds: 20}); !maps.Equal(got, want) {
		t.Errorf("got the turns %v, want %v", got, want)
	}
}

func TestASourceThatBeginsLateDoesNotCatchUpEvenIfNoRunHasEnded(t *testing.T) {
	var q Queue
	turnsOf(&q, Shares{Scenarios: 1}, 50, func(Turn) {})

	got := turnsOf(&q, Shares{Scenarios: 1, Storms: 1}, 10, func(Turn) {})
	if got[Storms] != 5 {
		t.Errorf("storms got %d of 10 turns, want 5", got[Storms])
	}
}

func TestASourceWhoseRunsTestNothingLeavesItsShareToTheOthers(t *testing.T) {
	var q Queue
	got := turnsOf(&q, Shares{Storms: 1, Timed: 1}, 100, func(turn Turn) { q.End(turn, time.Second, turn.Source == Timed) })
	if got[Storms] != 7 {
		t.Errorf("storms got %d of 100 turns, want 7", got[Storms])
	}
}

func TestASourceRegainsItsShareWithItsFirstVerdict(t *testing.T) {
	var q Queue
	shares := Shares{Rounds: 1, Timed: 1}
	tests := func(turn Turn) { q.End(turn, time.Second, true) }
	turnsOf(&q, shares, 12, func(turn Turn) { q.End(turn, time.Second, turn.Source == Timed) })
	turnsOf(&q, shares, 12, tests)

	if got := turnsOf(&q, shares, 10, tests); got[Rounds] != 5 {
		t.Errorf("rounds got %d of 10 turns, want 5", got[Rounds])
	}
}

func TestTheSeedsOfATestHaveAllSources(t *testing.T) {
	testenv.Long(t)
	s := space(t, Subject{Leader: true, Virtual: true, Only: []string{"partition", "pause", "crash"}})

	seen := map[Source]bool{}
	for seed := range uint64(45) {
		switch about := s.Sample(seed).About; {
		case strings.Contains(about, " extreme"):
			seen[Extremes] = true
		case strings.Contains(about, ", overlapping"):
			seen[Storms] = true
		case strings.Contains(about, " disk calls"):
			seen[Sweep] = true
		case strings.Contains(about, ", one after another"):
			seen[Rounds] = true
		case strings.Contains(about, ": "):
			seen[Timed] = true
		default:
			seen[Scenarios] = true
		}
	}
	if len(seen) != int(sources) {
		t.Errorf("the seeds 0 to 44 have only the sources %v", seen)
	}
}

func TestBesideStormsTimedRunsHaveOnlyTheStatesThatStormsLack(t *testing.T) {
	for _, c := range []struct {
		command        string
		showsSnapshots bool
		want           []State
	}{
		{"snapshot", true, []State{Damaged, Plain}},
		{"defragment", true, []State{InCommand, Damaged, Plain}},
		{"snapshot", false, []State{Damaged, Plain, Receiving}},
	} {
		s := space(t, Subject{Leader: true, Commands: []string{c.command}, Workloads: []string{"watch"}})
		s.ShowsSnapshots = c.showsSnapshots

		var got []State
		for seed := range uint64(12) {
			got = sets.Union(got, []State{s.nextState(seed)})
		}
		slices.Sort(got)
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v: the seeds 0 to 11 have the states %q", c, got)
		}
	}
}

func TestBesideStormsTimedRunsInterruptCommandsAndLetStreamsMeetASnapshot(t *testing.T) {
	s := space(t, Subject{Leader: true, Virtual: true, Commands: []string{"compact", "defragment"}, Workloads: []string{"registers", "watch"}})
	var all string
	for seed := range uint64(13) {
		all += s.DrawTimed(seed).Schedule.String()
	}

	for _, pattern := range []string{
		`command \w+ pause=.*\n.* kill \w+ \w+=rename`,
		`workload watch\n.* rate=2100.*\n.* partition n\d for 12s`,
	} {
		if !regexp.MustCompile(pattern).MatchString(all) {
			t.Errorf("no run of the seeds 0 to 12 matches %s", pattern)
		}
	}
}
