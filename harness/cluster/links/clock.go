package links

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"raftlab/internal/backend/wallclock"
)

// Clock is the wall clock of a node. The zero Clock is right. The command `agent clock` changes the clock of the node's processes,
// and corrects it when its session ends. So the clock also becomes right when the lab is killed.
type Clock struct {
	mu      sync.Mutex
	agent   Agent    // runs session
	session *Session // nil if the clock is right
}

// Set makes the clock wrong by whole seconds, or corrects it if by is zero. container is the id of the node's container. The
// function attach returns an agent that can write the memory of the node's processes.
func (c *Clock) Set(ctx context.Context, container string, by time.Duration, attach func() (Agent, error)) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session != nil {
		err = errors.Join(c.session.End(ctx), c.agent.Remove(ctx))
		c.session = nil
	}
	if err != nil || by == 0 {
		return err
	}
	if c.agent, err = attach(); err != nil {
		return err
	}
	if c.session, err = c.agent.Converse(ctx, "clock", container, by.String()); err != nil {
		return errors.Join(err, c.agent.Remove(ctx))
	}
	return nil
}

// Used returns how the processes of the node have used the changed clock.
func (c *Clock) Used(ctx context.Context) (used wallclock.Use, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session == nil {
		return used, nil
	}
	if err := c.session.Ask(ctx, nil, &used); err != nil {
		return used, fmt.Errorf("agent: read the clock: %w", err)
	}
	return used, nil
}
