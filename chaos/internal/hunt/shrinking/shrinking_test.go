package shrinking

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
)

func scheduleOf(t *testing.T, lines ...string) schedule.Schedule {
	t.Helper()
	run, err := schedule.ParseSchedule(strings.NewReader(strings.Join(lines, "\n") + "\nend 9s"))
	if err != nil {
		t.Fatal(err)
	}
	return run
}

func TestARunThatAlsoLacksARepetitionDoesNotShowThatAFaultIsNeeded(t *testing.T) {
	const first, cut, second = "at 1s pause n1 for 1s", "at 3s partition n2 for 1s", "at 5s pause n1 for 1s"
	whole := scheduleOf(t, first, cut, second)
	var best verdict.Result
	for i, e := range whole.Events {
		best.Faults = append(best.Faults, fault.Record{Number: i + 1, Fault: e.Fault})
	}

	for want, passed := range map[bool]schedule.Schedule{true: scheduleOf(t, first, second), false: scheduleOf(t, second)} {
		s := Search{Smallest: schedule.Candidate{Schedule: whole}, Best: best, Passed: []schedule.Schedule{passed}}
		if got := s.Proves("partition"); got != want {
			t.Errorf("the partition is needed: %v, after a PASS of\n%s", got, passed)
		}
	}
}

func TestAKillReplacesThePowerCutsOfAPlanToo(t *testing.T) {
	planned := func(plan string) schedule.Schedule {
		return scheduleOf(t, "seed 1", "at 1s chain all plan="+plan+" for 1s")
	}
	original := planned("write+tear+stay,write+power,power:b@vote-2")

	got := WithCrashes(original).String()
	if got != planned("write+restart+stay,write+restart,kill:b@vote-2").String() || got == original.String() {
		t.Errorf("got:\n%s\nfrom:\n%s", got, original)
	}
}

func TestAClosingPowerCutBecomesAClosingCrash(t *testing.T) {
	got := WithCrashes(scheduleOf(t, "seed 1", "at 1s power-cut all names=journal if=recovered for 1s")).String()
	if want := scheduleOf(t, "seed 1", "at 1s crash all if=recovered for 1s").String(); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestAClosingPowerCutIsALastRestart(t *testing.T) {
	run := scheduleOf(t, "seed 1", "at 1s pause leader for 1s", "at 3s power-cut all if=recovered for 1s")
	if got := withoutLastRestart(run); len(got.Events) != 1 {
		t.Errorf("got:\n%s", got)
	}
}

func wrongAnswer(kind string) failure.Failure {
	return failure.Failure{{Check: verdict.Check{Name: "linearizable"}, Kind: kind}}
}

// searchIn returns a search in a store whose runs have the wrong answers that `shows` names.
func searchIn(run schedule.Schedule, shows func(schedule.Schedule) string) *Search {
	resultOf := func(run schedule.Schedule) (r verdict.Result) {
		r.Verdict = verdict.Fail
		for i, e := range run.Events {
			r.Faults = append(r.Faults, fault.Record{Number: i + 1, Fault: e.Fault})
		}
		return r
	}

	s := New(schedule.Candidate{Schedule: run}, resultOf(run), wrongAnswer(shows(run)))
	s.Exact = true
	s.Execute = func(_ context.Context, c schedule.Candidate) (Run, error) {
		kind := shows(c.Schedule)
		if kind == "" {
			return Run{Passed: true}, nil
		}
		return Run{Result: resultOf(c.Schedule), Shown: s.Kept(wrongAnswer(kind))}, nil
	}
	return s
}

func has(run schedule.Schedule, kind fault.Kind) bool {
	return slices.ContainsFunc(run.Events, func(e schedule.Event) bool { return e.Fault.Kind == kind })
}

func TestOnlyTheClassOfAViolationMustSurviveShrinking(t *testing.T) {
	const stale = "stale-read-at-deposed-leader"
	for _, c := range []struct {
		first, smaller string
		shrinks        bool
	}{
		{stale, "stale-read-at-new-leader", true},
		{stale, "missed-write", false},
		{"lost-write", stale, false},
		{"lost-write-at-deposed-leader", "lost-write", true},
	} {
		s := searchIn(scheduleOf(t, "at 1s pause n1 for 1s", "at 3s partition n2 for 1s"), func(run schedule.Schedule) string {
			return []string{"", c.smaller, c.first}[len(run.Events)]
		})
		if err := s.Shrink(t.Context()); err != nil || (len(s.Smallest.Schedule.Events) == 1) != c.shrinks {
			t.Errorf("%+v: got %v and\n%s", c, err, s.Smallest.Schedule)
		}
	}
}

func TestOnlyAStaleReadInACrowdedStormMayBecomeAMissedWrite(t *testing.T) {
	storm := scheduleOf(t, "at 100ms chain all plan="+strings.Repeat("write:a+at=0s,", 20)+"calm:a for 100ms")
	for first, want := range map[string]int{"stale-read-at-follower": 1, "lost-write": 0} {
		s := New(schedule.Candidate{Schedule: storm}, verdict.Result{}, wrongAnswer(first))
		if got := s.Kept(wrongAnswer("missed-write")); len(got) != want {
			t.Errorf("%s is kept as %q", first, got.Names())
		}
	}
}

func TestValuesShrinkToTheSizeThatABugNeeds(t *testing.T) {
	for least, want := range map[int]int{0: 0, 500: 512} {
		s := searchIn(scheduleOf(t, "load value-size=8KiB", "at 1s pause n1 for 1s"), func(run schedule.Schedule) string {
			if run.Load.ValueSize < least {
				return ""
			}
			return "never-written"
		})
		if err := s.Shrink(t.Context()); err != nil || s.Smallest.Schedule.Load.ValueSize != want || s.NeedsValues != (want > 0) {
			t.Errorf("a bug from %d bytes on: got %v, NeedsValues %t, and\n%s", least, err, s.NeedsValues, s.Smallest.Schedule)
		}
	}
}

func TestChanceSeldomMakesAFailureNeedAFault(t *testing.T) {
	const comparisons = 4000
	random := rand.New(rand.NewPCG(1, 1))
	for _, rate := range []float64{0.1, 0.2, 0.3, 0.5} {
		wrong := 0
		for range comparisons {
			needed, _ := Needs(schedule.Schedule{}, schedule.Schedule{}, func(schedule.Schedule) (bool, error) { return random.Float64() < rate, nil })
			if needed {
				wrong++
			}
		}
		if 100*wrong > 2*comparisons {
			t.Errorf("seed 1: %d of %d comparisons of equal schedules with the rate %v have found a need", wrong, comparisons, rate)
		}
	}
}

func TestTheCheapTriesDropEachSpecialFaultThatTheFailureDoesNotNeed(t *testing.T) {
	run := scheduleOf(t, "at 1s power-cut n1 for 1s", "at 3s clock-jump n2 for 1s")
	s := searchIn(run, func(run schedule.Schedule) string {
		if has(run, fault.PowerCut) {
			return "lost-write"
		}
		return ""
	})

	err := s.Begin(t.Context(), true)
	if err != nil || has(s.Smallest.Schedule, fault.ClockJump) || !has(s.Smallest.Schedule, fault.PowerCut) {
		t.Errorf("got %v and\n%s", err, s.Smallest.Schedule)
	}
}

func TestOneLuckyPassWithAKillDoesNotKeepThePowerCut(t *testing.T) {
	run := scheduleOf(t, "seed 1", "at 1s power-cut n1 for 1s")
	s := searchIn(run, func(run schedule.Schedule) string {
		if has(run, fault.PowerCut) || has(run, fault.Crash) && run.Seed != 1 {
			return "lost-write"
		}
		return ""
	})

	err := s.Shrink(t.Context())
	if err != nil || has(s.Smallest.Schedule, fault.PowerCut) {
		t.Errorf("got %v and\n%s", err, s.Smallest.Schedule)
	}
}

func TestASearchEndsWithItsBudget(t *testing.T) {
	s := searchIn(scheduleOf(t, "at 1s pause n1 for 1s", "at 3s partition n2 for 1s"), func(schedule.Schedule) string { return "lost-write" })
	s.Affords = func(schedule.Candidate) bool { return false }
	if err := s.Reduce(t.Context()); !errors.Is(err, ErrSpent) || s.Tried() > 0 {
		t.Errorf("got %v after %d runs", err, s.Tried())
	}
}

func TestAStormIsTriedAloneWithTheNodesThatItHasHit(t *testing.T) {
	filler := strings.Repeat("write:leader+at=0s,", 20)
	run := scheduleOf(t, "at 100ms chain all plan="+filler+"calm:a,mute:former+at=0s,transfer:b+at=1s,calm:a for 100ms")
	s := searchIn(run, func(other schedule.Schedule) string {
		if text := other.String(); text == run.String() || strings.Contains(text, "mute:b") && strings.Contains(text, "transfer:b") {
			return "lost-write"
		}
		return ""
	})
	s.Quick = true
	s.Best.Faults[0].Chain = &chain.Record{Rounds: []chain.Round{{Hit: map[int]chain.Word{21: "b"}}}}

	if err := s.Reduce(t.Context()); err != nil || IsCrowded(s.Smallest.Schedule) {
		t.Errorf("got %v and\n%s", err, s.Smallest.Schedule)
	}
}
