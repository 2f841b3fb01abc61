package chain

import (
	"slices"
	"testing"
	"time"
)

func TestAPostponedStormKeepsItsSteadyLoadOnTime(t *testing.T) {
	s := &storm{end: 5, agenda: []appointment{{at: 1}, {at: 2, isSteady: true}, {at: 3}}}
	s.postpone(10)

	var times []time.Duration
	for _, a := range s.agenda {
		times = append(times, a.at)
	}
	if !slices.Equal(times, []time.Duration{2, 11, 13}) || s.end != 15 {
		t.Errorf("the times are %v, and the end is %v", times, s.end)
	}
}
