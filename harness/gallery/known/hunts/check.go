package main

import (
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"
)

// search executes one hunt, which may end when it has found the bugs in enough.
type search func(system string, seed int, enough []bug) (hunt, error)

// findAgain returns the names of the bugs that no seed finds.
func findAgain(wanted []bug, recorded results, huntIn search) ([]string, error) {
	if len(wanted) == 0 {
		return nil, errors.New("results.json has no hit that could be checked")
	}
	var systems []string
	bugs := map[string][]bug{}
	for _, b := range wanted {
		if bugs[b.system] == nil {
			systems = append(systems, b.system)
		}
		bugs[b.system] = append(bugs[b.system], b)
	}

	lost := make([][]string, len(systems))
	failures := make([]error, len(systems))
	var hunts errgroup.Group
	hunts.SetLimit(*parallel)
	for i, system := range systems {
		hunts.Go(func() error {
			lost[i], failures[i] = findInRelease(bugs[system], recorded, huntIn)
			return nil
		})
	}
	err := errors.Join(hunts.Wait(), errors.Join(failures...))
	return slices.Concat(lost...), err
}

// findInRelease tries further seeds only for a bug that is still missing. A hunt that may have ended early is repeated for such a bug.
func findInRelease(wanted []bug, recorded results, huntIn search) (lost []string, _ error) {
	var now results
	exhausted := map[int]bool{}

	for _, b := range wanted {
		for _, seed := range recorded.seedsFor(b) {
			if now.found(b) || exhausted[seed] {
				continue
			}

			var enough []bug
			for _, other := range wanted {
				expected := other.name == b.name || recorded.foundWith(seed, other)
				if expected && !now.found(other) {
					enough = append(enough, other)
				}
			}

			h, err := huntIn(b.system, seed, enough)
			if err != nil {
				return nil, err
			}
			now.Hunts = append(now.Hunts, h)
			exhausted[seed] = !h.foundAll(enough)
		}

		if !now.found(b) {
			lost = append(lost, b.name)
		}
	}
	return lost, nil
}

// seedsFor returns the seeds, beginning with those that have found the bug before.
func (r results) seedsFor(b bug) []int {
	var hits, misses []int
	for _, seed := range fixedSeeds[:*seeds] {
		if r.foundWith(seed, b) {
			hits = append(hits, seed)
		} else {
			misses = append(misses, seed)
		}
	}
	return slices.Concat(hits, misses)
}

func (r results) foundWith(seed int, b bug) bool {
	h := r.of(b.system, seed)
	return h != nil && h.found(b)
}

func (h hunt) foundAll(bugs []bug) bool {
	return !slices.ContainsFunc(bugs, func(b bug) bool { return !h.found(b) })
}
