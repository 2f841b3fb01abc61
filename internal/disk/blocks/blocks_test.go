package blocks

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestASetAgreesWithAListOfAllBlocks(t *testing.T) {
	const count = 24
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		draw := func() Run {
			first := random.Int64N(count)
			return Run{First: first, After: min(count, first+random.Int64N(8))}
		}

		var set Set
		var has [count]bool
		for range 40 {
			changed := draw()
			adds := random.IntN(2) == 0
			if adds {
				set = set.With(changed)
			} else {
				set = set.Without(changed)
			}
			for block := changed.First; block < changed.After; block++ {
				has[block] = adds
			}

			asked := draw()
			part := has[asked.First:asked.After]
			if set.HasAll(asked) == slices.Contains(part, false) || set.HasAny(asked) != slices.Contains(part, true) {
				t.Fatalf("seed %d: the set %v is wrong about %v, whose blocks are %v", seed, set, asked, part)
			}
		}
	}
}
