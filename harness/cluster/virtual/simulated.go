package virtual

import (
	"time"

	"raftlab/internal/backend/containers"
)

var _ containers.Simulated = (*programs)(nil)

// SetClockRate moves the timers of the node at its next turn.
func (c *programs) SetClockRate(node string, rate int) error {
	m, err := c.member(node)
	if err != nil {
		return err
	}
	m.clock.setRate(time.Now(), rate)
	return nil
}

func (c *programs) ReadClock(node string) (time.Time, error) {
	m, err := c.member(node)
	if err != nil {
		return time.Time{}, err
	}
	return time.Unix(0, m.clock.nodeTime(time.Now())), nil
}

func (c *programs) LimitBuffers(bytes int) { c.network.LimitBuffers(bytes) }

func (c *programs) Arm(node string, t containers.Trap) (containers.ArmedTrap, error) {
	m, err := c.member(node)
	if err != nil {
		return nil, err
	}
	return m.disk.Arm(t), nil
}

// Usage implements containers.Metered.
func (c *programs) Usage(node string) containers.Usage {
	_, p, err := c.running(node)
	if err != nil {
		return containers.Usage{}
	}
	return p.disk.Usage()
}
