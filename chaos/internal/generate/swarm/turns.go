package swarm

import (
	"cmp"
	"slices"

	"raftlab/chaos/schedule"
)

// inTurn returns the elements in the order in which this seed and the following ones get them. Each element must stand in `weighted` as
// often in a row as its weight says. A round of len(weighted) seeds has them all, so that a short hunt cannot miss one by bad luck.
func inTurn[T comparable](weighted []T, seed, stream uint64) []T {
	size := uint64(len(weighted))
	round := spread(weighted, seed/size, stream)

	first := seed % size
	return slices.Concat(round[first:], round[:first])
}

// spread returns the order of one round. Equal elements are equally far apart, so that a hunt that ends within a round has each about as
// often as its weight says.
func spread[T comparable](weighted []T, round, stream uint64) (order []T) {
	type placed struct {
		element T
		place   float64 // from 0 to 1
	}

	r := schedule.Random(round, stream)
	var all []placed
	for len(weighted) > 0 {
		weight := 1
		for weight < len(weighted) && weighted[weight] == weighted[0] {
			weight++
		}

		offset := r.Float64()
		for i := range weight {
			all = append(all, placed{weighted[0], (float64(i) + offset) / float64(weight)})
		}
		weighted = weighted[weight:]
	}

	slices.SortStableFunc(all, func(a, b placed) int { return cmp.Compare(a.place, b.place) })
	for _, p := range all {
		order = append(order, p.element)
	}
	return order
}
