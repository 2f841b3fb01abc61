// Package spread draws the lengths of delays that are mostly short and sometimes very long, as those of busy networks and disks.
package spread

import (
	"math"
	"math/rand/v2"
)

// FactorMax limits Factor, so that checks know the longest delay.
const FactorMax = 50

// Factor returns a number whose mean is about 1. Half are below 0.42, and one in a hundred is above 9 (a Lomax distribution of shape 2).
func Factor(random *rand.Rand) float64 {
	return min(1/math.Sqrt(1-random.Float64())-1, FactorMax)
}
