package chain

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/internal/harness/control"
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

func TestTCPMayBackOffAsLongAsAnyFaultHasCutALink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Chain{}
		for _, word := range []Word{"bridge", Cut} {
			c.noteOpenLinks()
			c.inForce = append(c.inForce, &Injection{Word: word, Cut: []control.Link{{From: "n1", To: "n2"}}})
			time.Sleep(time.Second)
		}

		c.retire(c.inForce[0])
		if got := c.backOff(); got != 2*time.Second {
			t.Errorf("the back-off is %v, want 2s", got)
		}
	})
}
