package main

import (
	"slices"
	"testing"
)

var (
	staleRead = bug{name: "stale-read", system: "db:1"}
	lostWrite = bug{name: "lost-write", system: "db:2"}
	table     = results{Hunts: []hunt{
		{System: "db:1", Seed: fixedSeeds[2], Hits: map[string]int{"stale-read": 5}},
		{System: "db:2", Seed: fixedSeeds[0], Hits: map[string]int{"lost-write": 5}},
	}}
)

// findsOnly returns a search that finds the bug only with one seed, and notes the seeds that it has tried.
func findsOnly(b bug, with int, tried *[]int) search {
	return func(system string, seed int, _ []bug) (hunt, error) {
		*tried = append(*tried, seed)
		h := hunt{System: system, Seed: seed}
		if system == b.system && seed == with {
			h.Hits = map[string]int{b.name: 1}
		}
		return h, nil
	}
}

func TestTheCheckNeedsOnlyTheSeedOfTheTable(t *testing.T) {
	var tried []int
	lost, err := findAgain([]bug{staleRead}, table, findsOnly(staleRead, fixedSeeds[2], &tried))
	if err != nil || len(lost) > 0 || !slices.Equal(tried, fixedSeeds[2:]) {
		t.Errorf("the check has tried the seeds %v, and the error is %v", tried, err)
	}
}

func TestTheCheckNamesOnlyTheBugThatNoSeedFinds(t *testing.T) {
	var tried []int
	lost, err := findAgain([]bug{staleRead, lostWrite}, table, findsOnly(staleRead, fixedSeeds[1], &tried))
	if err != nil || !slices.Equal(lost, []string{"lost-write"}) {
		t.Errorf("the check has lost %v, and the error is %v", lost, err)
	}
}

func TestAHuntStaysForEachBugThatItsSeedHasFound(t *testing.T) {
	bugs := []bug{{name: "a", system: "db"}, {name: "b", system: "db"}, {name: "c", system: "db"}}
	recorded := results{Hunts: []hunt{
		{System: "db", Seed: fixedSeeds[0], Hits: map[string]int{"a": 1, "b": 1}},
		{System: "db", Seed: fixedSeeds[1], Hits: map[string]int{"b": 1, "c": 1}},
	}}

	var awaited []string
	lost, err := findAgain(bugs, recorded, func(system string, seed int, enough []bug) (hunt, error) {
		names := ""
		for _, b := range enough {
			names += b.name
		}
		awaited = append(awaited, names)
		return *recorded.of(system, seed), nil
	})

	if want := []string{"ab", "c"}; err != nil || len(lost) > 0 || !slices.Equal(awaited, want) {
		t.Errorf("the hunts have waited for %v, want %v; the error is %v", awaited, want, err)
	}
}

func TestAHuntThatEndedEarlyIsRepeatedForAMissingBug(t *testing.T) {
	bugs := []bug{{name: "a", system: "db"}, {name: "b", system: "db"}}

	lost, err := findAgain(bugs, results{}, func(system string, seed int, enough []bug) (hunt, error) {
		h := hunt{System: system, Seed: seed}
		if seed == fixedSeeds[0] {
			h.Hits = map[string]int{enough[0].name: 1}
		}
		return h, nil
	})

	if err != nil || len(lost) > 0 {
		t.Errorf("the check has lost %v, and the error is %v", lost, err)
	}
}
