package linearizability

import (
	"slices"
	"testing"
)

func TestALongTrailKeepsItsFirstAndLastAttempts(t *testing.T) {
	var trail Trail
	for range 100 {
		trail.Add(Attempt{})
	}

	var numbers []int
	for _, a := range trail.Attempts {
		numbers = append(numbers, a.Number)
	}
	if want := []int{1, 2, 3, 4, 5, 98, 99, 100}; !slices.Equal(numbers, want) {
		t.Errorf("got the attempts %v, want %v", numbers, want)
	}
}
