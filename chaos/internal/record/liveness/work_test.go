package liveness

import (
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/internal/harness/control"
)

func TestAFloodIsMeasuredAgainstTheSteadyRate(t *testing.T) {
	wait := control.Interval{From: time.Second, To: 4 * time.Second}
	for name, c := range map[string]struct {
		before, during int // messages in a burst
		sender         string
		exceeds        bool
	}{
		"steady heartbeats":          {1000, 1000, "n1", false},
		"they move to a new leader":  {1000, 1000, "n2", false},
		"they begin with the fault":  {0, 1000, "n1", true},
		"a flood on top of the load": {1000, 8000, "n1", true},
	} {
		work := Work{BusyRate: BusyRate(0)}
		for at := time.Duration(0); at < wait.To; at += BurstLength {
			burst := Burst{Link{"n1", "n3"}, at, c.before}
			if at >= wait.From {
				burst = Burst{Link{c.sender, "n3"}, at, c.during}
			}
			work.Bursts = append(work.Bursts, burst)
		}

		var notBegun fault.Record
		flood, exceeds := work.Flood(wait, 10*time.Second, "", fault.Record{From: wait.From}, notBegun)
		if exceeds != c.exceeds {
			t.Errorf("%s: got %t, want %t: %v", name, exceeds, c.exceeds, flood)
		}
	}
}
