package compose

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/harness/cluster/joining"
	"raftlab/internal/harness/control"
	"raftlab/internal/sleep"
)

// describe says what the start waits for at this moment.
type describe = func(context.Context) string

func fixed(text string) describe { return func(context.Context) string { return text } }

// waitsFor returns the function with which the start tells the run what it waits for. The run asks only if the start is slow. After
// a call with nil, the start waits for nothing.
func waitsFor(system harness.System) func(describe) {
	if run, ok := harness.Capability[interface{ WaitsFor(describe) }](system); ok {
		return run.WaitsFor
	}
	return func(describe) {}
}

const healthInterval = 250 * time.Millisecond

// awaitReady waits until every node accepts clients and has passed its health check. Many systems open their port long before they have
// formed a cluster, and some never form one after an early write.
//
// The health check of a service that is no node counts until its first verdict, but does not fail the start: the service may be an
// application that this test does not need.
func (c *Cluster) awaitReady(ctx context.Context, system harness.System, o Options, timeout time.Duration) error {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	waitsFor(system)(func(ctx context.Context) string { return c.unready(ctx, system) })
	for h := (health{ended: true}); ; {
		if h.ended {
			if err := c.awaitPorts(limited, system, o); err != nil {
				return c.explain(err, ctx.Err() == nil && limited.Err() != nil, timeout)
			}
		}

		var err error
		if h, err = c.health(ctx); err != nil {
			return err
		}
		over := limited.Err() != nil
		nodesHealthy := !h.ended && len(h.nodes) == 0
		switch {
		case nodesHealthy && (len(h.services) == 0 || over):
			return nil
		case over && !h.ended:
			return fmt.Errorf("compose: the nodes were not healthy within %v: %s; use --recovery to allow more time, "+
				"or write `healthcheck: {disable: true}` if a correct node can fail this check",
				timeout, strings.Join(h.nodes, "; "))
		}

		sleep.For(limited, healthInterval)
	}
}

// awaitPorts waits until every node accepts clients. A container that ends with code 0 while the others start is no node, but a job, for
// example one that initializes the cluster. A pattern such as mongo* may have selected it.
func (c *Cluster) awaitPorts(ctx context.Context, system harness.System, o Options) error {
	err := joining.AwaitReady(ctx, c, system)
	for ended := (cluster.EndedError{}); errors.As(err, &ended) && ended.Exit == 0 && !slices.Contains(o.Nodes, ended.Node); {
		if !c.started { // the user may have stopped this node
			return fmt.Errorf("%w; if %s is not a node, list the nodes with --nodes", err, ended.Node)
		}
		c.Remove(ended.Node)
		c.SetAddresses(ended.Node, nil)
		if len(c.Nodes()) == 0 {
			return err
		}
		err = joining.AwaitReady(ctx, c, system)
	}

	if ended, isEnded := errors.AsType[cluster.EndedError](err); isEnded && !c.started {
		return fmt.Errorf("%s is not running; start all nodes first, for example with docker compose up -d: %w", ended.Node, err)
	}
	return err
}

// explain adds advice to the error of awaitPorts, if the time was over.
func (c *Cluster) explain(err error, over bool, timeout time.Duration) error {
	if !over {
		return err
	}
	var addresses []string
	for _, node := range c.Nodes() {
		addresses = append(addresses, node.Address)
	}
	return fmt.Errorf("compose: at least one of the nodes %s was not ready within %v; "+
		"use --port to select another port, or --recovery to allow more time: %w",
		strings.Join(addresses, ", "), timeout, err)
}

// health has a line for each container whose health check the start still waits for.
type health struct {
	nodes, services []string
	ended           bool // a node does not run
}

func (c *Cluster) health(ctx context.Context) (h health, err error) {
	nodes := control.Names(c)
	for _, name := range slices.Concat(nodes, c.Services()) {
		found, err := c.Health(ctx, name)
		if err != nil {
			return h, err
		}
		switch isNode := slices.Contains(nodes, name); {
		case isNode && found.Ended:
			h.ended = true
		case isNode && found.Why != "":
			h.nodes = append(h.nodes, name+": "+found.Why)
		case found.Why != "" && !found.Unhealthy:
			h.services = append(h.services, name+": "+found.Why)
		}
	}
	return h, nil
}

// unready names each container that the start waits for, with the reason.
func (c *Cluster) unready(ctx context.Context, system harness.System) string {
	h, _ := c.health(ctx) // awaitReady reports an engine that fails
	lines := slices.Concat(h.nodes, h.services)
	nodes := control.Names(c)
	refused := make([]string, len(nodes))
	_ = control.Parallel(nodes, func(node string) error {
		endpoint, err := c.Endpoint(ctx, node)
		if err == nil {
			err = system.Ready(ctx, endpoint)
		}
		if err != nil {
			refused[slices.Index(nodes, node)] = fmt.Sprintf("%s: %v", node, err)
		}
		return nil
	})
	lines = append(lines, slices.DeleteFunc(refused, func(line string) bool { return line == "" })...)
	slices.Sort(lines)
	return strings.Join(lines, "; ")
}
