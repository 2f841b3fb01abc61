package virtual

import (
	"context"
	"sync"
	"time"

	"raftlab/internal/harness/control"
)

// clock is the wall clock of a node: the time of the bubble plus a difference.
type clock struct {
	mu    sync.Mutex
	by    time.Duration
	reads uint64       // since the last change
	rates []rateChange // only of a program; the oldest first

	changed, used bool // at any time
}

func (c *clock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reads++
	c.used = true
	return time.Now().Add(c.by).Round(0) // without the monotonic part, which would hide the difference
}

func (c *Cluster) SetClock(_ context.Context, node string, by time.Duration) error {
	m, err := c.member(node)
	if err != nil {
		return err
	}

	m.clock.mu.Lock()
	defer m.clock.mu.Unlock()
	m.clock.by = by
	m.clock.reads = 0
	m.clock.changed = true
	return nil
}

// ClockUse returns how often the node has called Node.Now since the last change of its clock.
func (c *Cluster) ClockUse(_ context.Context, node string) (control.ClockUse, error) {
	m, err := c.member(node)
	if err != nil {
		return control.ClockUse{}, err
	}
	m.clock.mu.Lock()
	defer m.clock.mu.Unlock()
	return control.ClockUse{Reads: m.clock.reads}, nil
}

// SetClock gives an image a turn, because its timers that wait for the wall clock may be due. Those of Go never wait for it.
func (c *programs) SetClock(ctx context.Context, node string, by time.Duration) error {
	err := c.Cluster.SetClock(ctx, node, by)
	_, p, stopped := c.running(node)
	if stopped == nil && p.guest.machine.Container != nil {
		p.guest.signal(0)
	}
	return err
}
