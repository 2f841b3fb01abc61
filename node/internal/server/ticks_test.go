package server

import (
	"context"
	"maps"
	"sync"
	"testing"
	"time"

	"raftlab/node"
	"raftlab/node/internal/clock"
)

// The nodes of a test get a tick only when all of them have handled their messages and saved their entries. With the ticks of the system
// clock, a busy machine would look like a stalled disk or a lost link, and the leader would step down in the middle of a write.

const tickEvery = 5 * time.Millisecond

// ticks is the clock of one node. Only network.tick advances its ticker.
type ticks struct {
	node.Clock
	c chan time.Time
}

func (t ticks) NewTicker(time.Duration) node.Ticker { return t }
func (t ticks) C() <-chan time.Time                 { return t.c }
func (ticks) Due() int                              { return 1 }
func (ticks) Stop()                                 {}

// newClock returns the clock for another node of the network.
func (n *network) newClock(t testing.TB) ticks {
	n.ticking.Do(func() {
		ctx := t.Context() // a testing.F refuses this call while its target runs
		var done sync.WaitGroup
		done.Go(func() {
			for {
				select {
				case <-time.After(tickEvery):
					n.tick(ctx)
				case <-ctx.Done():
					return
				}
			}
		})
		t.Cleanup(done.Wait)
	})
	return ticks{clock.Or(nil), make(chan time.Time, 1)}
}

func (n *network) tick(ctx context.Context) {
	n.Lock()
	clocks := maps.Clone(n.clocks)
	n.Unlock()
	for one := range clocks {
		if _, err := one.Tail(ctx, 0); err != nil { // Tail returns after the node has read its inbox
			delete(clocks, one) // the node has stopped
		} else if s := one.Status(); s.Durable < s.Last || len(clocks[one].c) > 0 {
			return
		}
	}
	for _, c := range clocks {
		c.c <- time.Now()
	}
}
