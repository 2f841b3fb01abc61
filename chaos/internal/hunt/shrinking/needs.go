package shrinking

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/retest"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// This file says what a failure needs. A fault belongs to it only if a run without that fault has passed.

// Needs wants so many failures with further seeds, in at most so many tries. Two schedules that fail equally often then differ in at most
// 2 of 100 comparisons.
const (
	failuresNeeded = 4
	comparedMax    = 10
)

// Needs reports whether a run that has failed needs what a milder schedule lacks. Any change gives another run of a seed, so one pass of the
// milder one shows little: it must pass with two seeds for each that fails the original. A rare failure needs nothing by this test.
func Needs(failed, milder schedule.Schedule, fails func(schedule.Schedule) (bool, error)) (bool, error) {
	if shown, err := fails(milder); shown || err != nil {
		return false, err
	}

	failures := 0
	for n := 1; failures+comparedMax-n+1 >= failuresNeeded && failures < failuresNeeded; n++ {
		shown, err := fails(retest.Reseeded(failed, n))
		if err != nil {
			return false, err
		}
		if !shown {
			continue
		}

		failures++
		for _, seed := range []int{n, n + comparedMax} {
			if shown, err := fails(retest.Reseeded(milder, seed)); shown || err != nil {
				return false, err
			}
		}
	}
	return failures == failuresNeeded, nil
}

// Settings returns those of a schedule, in the words of a title.
func Settings(run schedule.Schedule) (words []string) {
	for _, setting := range run.Settings {
		words = append(words, "the setting "+setting)
	}
	return words
}

// ingredients returns the types of faults and the settings of a run.
func ingredients(run schedule.Schedule) []string {
	return slices.Concat(hunt.FaultsOf(run), Settings(run))
}

// countOf returns the number of faults of one type.
func countOf(run schedule.Schedule, kind string) (count int) {
	for _, e := range run.Events {
		if string(e.Fault.Kind) == kind && !swarm.Background(e) {
			count++
		}
	}
	return count
}

// Proves reports whether a run has passed that had all ingredients of the smallest one except this, each at least as often. A run without
// any fault must also be as long, because the failure may only need time.
func (s *Search) Proves(ingredient string) bool {
	best := hunt.Outcome{Result: s.Best, Run: s.Smallest.Schedule}
	smallest := s.Smallest.Schedule
	smallest.Events = best.Until(s.Symptoms).Events

	return slices.ContainsFunc(s.Passed, func(run schedule.Schedule) bool {
		lacksOnlyThis := slices.Equal(sets.Except(ingredients(smallest), ingredients(run)), []string{ingredient})
		hasFewer := func(kind string) bool { return 0 < countOf(run, kind) && countOf(run, kind) < countOf(smallest, kind) }
		lacksRepetition := slices.ContainsFunc(sets.Except(hunt.KindsOf(smallest), strings.Fields(ingredient)), hasFewer)
		return lacksOnlyThis && !lacksRepetition && (len(hunt.KindsOf(run)) > 0 || run.End >= smallest.End)
	})
}
