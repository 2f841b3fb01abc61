package virtual

import (
	"testing"
	"time"
)

func TestAFastClockKeepsItsLead(t *testing.T) {
	var c clock
	c.setRate(time.Unix(10, 0), 4)
	c.setRate(time.Unix(12, 0), 1)

	for lab, node := range map[int64]int64{9: 9, 11: 14, 13: 19} {
		if got := c.nodeTime(time.Unix(lab, 0)); got != node*int64(time.Second) {
			t.Errorf("at %d s, the clock shows %v, want %d s", lab, time.Duration(got), node)
		}
	}
}

func TestATimerOfAFastClockIsDueWhenTheLabWakesItsNode(t *testing.T) {
	var c clock
	c.setRate(time.Unix(0, 10), 4)
	c.setRate(time.Unix(0, 20), 1)

	for due := range int64(70) {
		woken := c.labTime(due)
		if c.nodeTime(woken) < due || c.nodeTime(woken.Add(-1)) >= due {
			t.Errorf("the timer for %d ns wakes the node when its clock shows %d ns", due, c.nodeTime(woken))
		}
	}
}
