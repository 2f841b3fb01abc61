package traffic

import (
	"testing"
	"testing/synctest"
	"time"

	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

func TestOnlyALongFloodOnALinkOfTheWaitExceedsTheBound(t *testing.T) {
	const second = time.Second
	for name, row := range map[string]struct {
		perSecond int
		load      float64
		udp       bool
		from, to  time.Duration
		node      string
		exceeds   bool
	}{
		"a flood":                       {perSecond: 10_000, to: 3 * second, exceeds: true},
		"a flood of datagrams":          {perSecond: 10_000, to: 3 * second, udp: true, exceeds: true},
		"a flood at the stuck follower": {perSecond: 10_000, to: 3 * second, node: "n2", exceeds: true},
		"a flood between other nodes":   {perSecond: 10_000, to: 3 * second, node: "n3"},
		"a flood before the wait":       {perSecond: 10_000, from: 2 * second, to: 9 * second},
		"a short wait":                  {perSecond: 25_000, to: second},
		"a heavy load":                  {perSecond: 10_000, to: 3 * second, load: 4000},
		"fewer than the bound":          {perSecond: 5000, to: 3 * second},
	} {
		synctest.Test(t, func(t *testing.T) {
			zero := time.Now()
			r := Recorder{Rate: row.load}
			defer r.Close()
			for range 3 * row.perSecond {
				if row.udp {
					r.SentDatagram("n1", "n2")
				} else {
					r.See(containers.Piece{Sender: "n1", Receiver: "n2", Data: []byte(binary)})
				}
				time.Sleep(second / time.Duration(row.perSecond))
			}

			flood, exceeds := r.Work(zero).Flood(control.Interval{From: row.from, To: row.to}, 10*second, row.node)
			if exceeds != row.exceeds || exceeds && flood.Messages != 3*row.perSecond {
				t.Errorf("%s: got %t, want %t: %v", name, exceeds, row.exceeds, flood)
			}
		})
	}
}
