package process

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftlab/harness"
	"raftlab/internal/backend/wallclock"
	"raftlab/internal/harness/control"
)

var _ control.ClockChanger = (*Cluster)(nil)

func probeClocks(context.Context) error {
	if err := wallclock.Check(); err != nil {
		return fmt.Errorf("%w: %w", harness.ErrUnsupported, err)
	}
	return nil
}

// SetClock replaces the code with which the node reads the clock. SetClock pauses the node for this change, because no thread
// may run the code meanwhile.
func (c *Cluster) SetClock(ctx context.Context, node string, by time.Duration) error {
	proc, err := c.running(node)
	if err != nil {
		return err
	}
	for {
		if err = c.Pause(ctx, node); err == nil {
			for _, pid := range marked(proc.mark) {
				err = errors.Join(err, wallclock.Set(pid, by))
			}
		}
		resumed := c.Resume(ctx, node) // resume even after an error of Pause, because Pause may have sent its signal
		if resumed != nil || !errors.Is(err, wallclock.ErrBusy) || ctx.Err() != nil {
			return errors.Join(err, resumed)
		}
	}
}

func (c *Cluster) ClockUse(_ context.Context, node string) (used control.ClockUse, err error) {
	proc, err := c.running(node)
	if err != nil {
		return used, err
	}
	for _, pid := range marked(proc.mark) {
		if len(c.options.DiskAgent) > 0 && pid == proc.pid {
			continue // this process is the agent that simulates the disk
		}
		if u, err := wallclock.Used(pid); err == nil { // ignore the error: the process has ended
			used = used.Or(u)
		}
	}
	return used, nil
}
