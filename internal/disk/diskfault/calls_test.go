package diskfault

import (
	"math/rand/v2"
	"testing"
)

func TestDamageOftenHitsALargeFileAndAlsoSmallOnes(t *testing.T) {
	random, hits := rand.New(rand.NewPCG(1, 1)), make([]int, 5)
	for range 1000 {
		hits[Damage{}.Choose([]int64{1, 1, 1 << 20, 1, 1}, random)]++
	}
	if small := min(hits[0], hits[1], hits[3], hits[4]); hits[2] < 500 || small < 50 {
		t.Errorf("with seed 1, the files were hit %v times; want about 600 for the large one, and 100 for each small one", hits)
	}
}
