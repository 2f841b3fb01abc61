package promise

import (
	"slices"
	"testing"
)

func TestATypeOrAPromiseStandsForTheExtraPromiseOfItsFaults(t *testing.T) {
	for word, want := range map[string][]string{
		"one-way":     {AsymmetricPartitions},
		"disk-errors": {BadDisks},
		BadDisks:      {BadDisks},
		Restarts:      nil,
		"partition":   nil,
	} {
		err := Check(word)
		if got := ExtrasNamed(word); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %v and the error %v, want %v", word, got, err, want)
		}
	}
}
