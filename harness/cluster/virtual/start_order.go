package virtual

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/harness/cluster/joining"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/runbook"
	"raftlab/internal/sleep"
)

var errUnhealthy = errors.New("unhealthy")

// startAll is the first start of the machines. Docker compose starts its services together, unless depends_on says otherwise.
func (c *programs) startAll(ctx context.Context) error {
	if runbook.IsStaggered(c.system) {
		return c.bootstrap(ctx)
	}
	if len(c.keepers) == 0 {
		return cluster.StartAll(ctx, c, c.system, cluster.Grace)
	}

	if v, ok := harness.Capability[harness.Validator](c.system); ok {
		if err := v.Validate(); err != nil {
			return err
		}
	}

	starting, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	_ = control.Parallel(c.firstMachines(), func(name string) error {
		if err := c.startAfterOthers(starting, c.keepers[name]); err != nil {
			cancel(err)
		}
		return nil
	})
	if err := context.Cause(starting); err != nil || c.options.Lab.Application {
		return err
	}

	if err := c.awaitPorts(ctx); err != nil {
		return err
	}
	if err := c.awaitHealth(ctx); err != nil {
		return err
	}
	c.sortServices()
	return c.awaitPorts(ctx)
}

// startAfterOthers starts a machine when those on which it depends are far enough. The dependencies have no cycle.
func (c *programs) startAfterOthers(ctx context.Context, k *keeper) error {
	var awaited []stage
	var names []string
	for _, other := range k.machine.AfterSuccess {
		awaited = append(awaited, c.keepers[other].succeeded)
		names = append(names, "the end of "+other)
	}
	for _, other := range k.machine.AfterHealthy {
		awaited = append(awaited, c.keepers[other].healthy)
		names = append(names, "the health of "+other)
	}
	for _, other := range k.machine.After {
		awaited = append(awaited, c.keepers[other].started)
		names = append(names, "the start of "+other)
	}

	for i, s := range awaited {
		if err := s.await(ctx); err != nil {
			return fmt.Errorf("virtual: %s gave up waiting for %s: %w", k.machine.Name, names[i], err)
		}
	}
	return c.Start(ctx, k.machine.Name)
}

// await returns nil when the machine has reached the stage.
func (s stage) await(ctx context.Context) error {
	select {
	case <-s.Done():
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if why := context.Cause(s); why != context.Canceled {
		return why
	}
	return nil
}

// awaitPorts waits until every node accepts clients. As in containers, an image that ends with code 0 meanwhile is no node, but a job.
func (c *programs) awaitPorts(ctx context.Context) error {
	for {
		var ended cluster.EndedError
		err := joining.AwaitReady(ctx, c, c.system)
		endedWell := errors.As(err, &ended) && ended.Exit == 0
		if !endedWell || c.keepers[ended.Node].machine.Container == nil || len(c.Nodes()) == 1 {
			return err
		}
		c.Remove(ended.Node)
	}
}

// awaitHealth waits until all nodes are healthy. The check of another service counts until its first verdict, but does not fail the start:
// this test may not need the service.
func (c *programs) awaitHealth(ctx context.Context) error {
	nodes := control.Names(c)
	for _, name := range c.firstMachines() {
		k := c.keepers[name]
		why := k.healthy.await(ctx)
		for errors.Is(why, errUnhealthy) && slices.Contains(nodes, k.machine.Name) && sleep.For(ctx, time.Second) { // it may still pass
			m, _ := c.member(k.machine.Name)
			if healthy, _ := k.health(m.proc); healthy {
				why = nil
			}
		}

		if why != nil && ctx.Err() != nil {
			return fmt.Errorf("virtual: %s did not become healthy; use --recovery to allow more time: %w", k.machine.Name, why)
		}
	}
	return nil
}

// sortServices decides which of the machines that are no nodes can get faults.
func (c *programs) sortServices() {
	nodes := control.Names(c)
	c.services = nil
	for _, name := range c.firstMachines() {
		switch _, _, err := c.running(name); {
		case slices.Contains(nodes, name):
		case err == nil:
			c.services = append(c.services, name)
		default:
			c.bystanders[name] = control.Bystander{Why: "it did not run when the test began", Ran: true}
		}
	}
}

// Services implements control.Accompanied.
func (c *programs) Services() []string { return slices.Clone(c.services) }

// Bystanders implements control.Attended.
func (c *programs) Bystanders() map[string]control.Bystander { return maps.Clone(c.bystanders) }
