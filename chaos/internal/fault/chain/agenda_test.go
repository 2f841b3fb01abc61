package chain

import (
	"slices"
	"testing"
	"time"
)

func TestAPostponedStormKeepsItsSteadyLoadOnTime(t *testing.T) {
	a := agenda{end: 5, appointments: []appointment{{at: 1}, {at: 2, isSteady: true}, {at: 3}}}
	a.postpone(10)

	var times []time.Duration
	for _, next := range a.appointments {
		times = append(times, next.at)
	}
	if !slices.Equal(times, []time.Duration{2, 11, 13}) || a.end != 15 {
		t.Errorf("the times are %v, and the end is %v", times, a.end)
	}
}

func TestDueAppointmentsAreKeptByTimeAndThenInTheOrderOfTheirEntry(t *testing.T) {
	var a agenda
	var kept []int
	for n, at := range []time.Duration{2, 1, 3, 2} {
		a.at(at, func() { kept = append(kept, n) })
	}

	for next := a.take(2, false); next.do != nil; next = a.take(2, false) {
		next.do()
	}
	if want := []int{1, 0, 3}; !slices.Equal(kept, want) {
		t.Errorf("kept %v, want %v", kept, want)
	}
}
