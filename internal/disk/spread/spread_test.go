package spread

import (
	"math/rand/v2"
	"testing"
)

func TestFactorsHaveTheMeanOneAndReachTheirLimit(t *testing.T) {
	const draws = 100_000
	random := rand.New(rand.NewPCG(1, 1))

	var sum, largest float64
	for range draws {
		factor := Factor(random)
		sum += factor
		largest = max(largest, factor)
	}

	if mean := sum / draws; mean < 0.95 || mean > 1.05 || largest != FactorMax {
		t.Errorf("seed 1: the mean is %v, and the largest %v", mean, largest)
	}
}
