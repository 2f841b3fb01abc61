package docker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/system"
	"github.com/moby/moby/client"

	"raftlab/harness"
	"raftlab/harness/cluster/links"
	"raftlab/internal/harness/control"
)

var _ control.Limiter = (*Containers)(nil)

// period is the CPU period (`docker run --cpu-period`) of containers that the lab has limited, in microseconds. It differs from
// the default of 100 000, so that a later lab process recognizes the limits of a killed lab.
const period = 100_001

// noLimit is 1 PiB, which is more memory than any machine has. The engine cannot remove a memory limit, so LimitMemory sets
// this limit instead.
const noLimit = 1 << 50

// pageSize is the unit of memory limits in the kernel.
const pageSize = 4096

// limitedByLab reports whether the lab has set this memory limit. The limits of the lab are one byte larger than a whole number of
// pages. Limits of users are not, even if they are odd, such as 0.3g.
func limitedByLab(bytes int64) bool { return bytes%pageSize == 1 }

// LimitCPU sets the CPU limit of a container, or removes it if cpus is zero. LimitCPU never replaces a limit that the user
// has set, because a killed lab could not restore the user's limit.
func (c *Containers) LimitCPU(ctx context.Context, name string, cpus float64) error {
	return c.limit(ctx, name, func(has container.Resources) (*container.Resources, error) {
		hasLimit := has.NanoCPUs > 0 || has.CPUQuota > 0
		quota := int64(-1) // no limit
		switch {
		case cpus > 0 && has.CPUPeriod != period && hasLimit:
			return nil, fmt.Errorf("the container already has a CPU limit; remove it: %w", harness.ErrUnsupported)
		case cpus > 0:
			quota = int64(cpus * period)
		case has.CPUPeriod != period:
			return nil, nil // the lab has set no limit
		}
		return &container.Resources{CPUPeriod: period, CPUQuota: quota}, nil
	})
}

// LimitMemory sets the memory limit of a container, or removes it if bytes is zero. LimitMemory never replaces a limit that the
// user has set.
func (c *Containers) LimitMemory(ctx context.Context, name string, bytes uint64) error {
	if bytes > 0 {
		if err := c.prepareMemory(ctx, name); err != nil {
			return fmt.Errorf("docker: limit the memory of %s: %w", name, late(err))
		}
	}
	return c.limit(ctx, name, func(has container.Resources) (*container.Resources, error) {
		ours := limitedByLab(has.Memory)
		switch {
		case bytes > 0 && has.Memory > 0 && !ours:
			return nil, fmt.Errorf("the container already has a memory limit; remove it: %w", harness.ErrUnsupported)
		case bytes == 0 && !ours:
			return nil, nil
		case bytes == 0:
			bytes = noLimit
		}
		return &container.Resources{Memory: int64(bytes/pageSize*pageSize + 1), MemorySwap: -1}, nil
	})
}

// prepareMemory saves the start time of the container, so that the method Memory can find out whether the container was killed
// later. If the engine is Podman, prepareMemory returns an error.
func (c *Containers) prepareMemory(ctx context.Context, name string) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	n.residents.evict()

	podman, err := c.engine.isPodman(ctx)
	if err != nil {
		return err
	}
	if podman {
		return fmt.Errorf("%w: Podman does not report whether a container has reached its memory limit; use Docker", harness.ErrUnsupported)
	}
	inspected, err := c.engine.inspect(ctx, n.id())
	if err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.limited = inspected.State.StartedAt
	return nil
}

// isPodman keeps the first answer, because a busy engine needs seconds for its version: it runs the programs of its components.
func (e *engine) isPodman(ctx context.Context) (bool, error) {
	if known := e.podman.Load(); known != nil {
		return *known, nil
	}
	version, err := e.api.ServerVersion(ctx, client.ServerVersionOptions{})
	if err != nil {
		return false, err
	}

	podman := slices.ContainsFunc(version.Components, func(part system.ComponentVersion) bool {
		return strings.Contains(part.Name, "Podman")
	})
	e.podman.Store(&podman)
	return podman, nil
}

// The method `limit` changes the resource limits of a container. It passes the present limits to the function `choose`,
// which returns the new limits, or nil to change nothing.
func (c *Containers) limit(ctx context.Context, name string, choose func(has container.Resources) (*container.Resources, error)) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	inspected, err := c.engine.inspect(ctx, n.id())
	if err != nil {
		return fmt.Errorf("docker: change the limits of %s: %w", name, late(err))
	}
	limits, err := choose(inspected.HostConfig.Resources)
	if err == nil && limits != nil {
		_, err = c.engine.api.ContainerUpdate(ctx, n.id(), client.ContainerUpdateOptions{Resources: limits})
	}
	if err != nil {
		return fmt.Errorf("docker: change the limits of %s: %w", name, late(err))
	}
	return nil
}

func (c *Containers) Throttled(ctx context.Context, name string) (uint64, error) {
	stats, err := c.stats(ctx, name)
	return stats.CPUStats.ThrottlingData.ThrottledPeriods, err
}

// memoryAgent is an agent that reads how often the process of a container has reached its memory limit. The engine does not report this
// with cgroup v2.
type memoryAgent struct {
	mu      sync.Mutex
	agent   links.Agent
	started string // start time of the process; the agent ends with this process
}

func (c *Containers) limitReached(ctx context.Context, n *node, started string) (reached uint64, err error) {
	n.memory.mu.Lock()
	defer n.memory.mu.Unlock()
	if n.memory.agent != nil && n.memory.started != started {
		err = n.memory.agent.Remove(ctx)
		n.memory.agent = nil
	}
	if err == nil && n.memory.agent == nil {
		n.memory.started = started
		n.memory.agent, err = c.processAgent(ctx, n.name+"-memory", n.id())
	}
	if err != nil {
		n.memory.agent = nil
		return 0, err
	}
	count, err := n.memory.agent.Run(ctx, "memory")
	if err == nil {
		_, err = fmt.Sscan(string(count), &reached)
	}
	return reached, err
}

// Memory returns values from the control group of the container. Scarce is the number of times that the present process of the node
// has reached the limit.
func (c *Containers) Memory(ctx context.Context, name string) (m control.Memory, err error) {
	n, err := c.node(name)
	if err != nil {
		return m, err
	}
	n.residents.evict()

	inspected, err := c.engine.inspect(ctx, n.id())
	if err != nil {
		return m, fmt.Errorf("docker: read the memory use of %s: %w", name, late(err))
	}

	state := inspected.State
	n.mu.Lock()
	limited := n.limited
	n.mu.Unlock()
	if limited != "" && limited != state.StartedAt {
		m.Killed, err = c.engine.killedBetween(ctx, n.id(), limited, state.StartedAt)
	}

	ended := !state.Running || state.Restarting
	killed := state.OOMKilled || state.ExitCode == killedExit
	if err == nil && m.Killed.IsZero() && ended && killed {
		m.Killed, err = time.Parse(time.RFC3339Nano, state.FinishedAt)
	}
	if err != nil {
		return m, fmt.Errorf("docker: read the memory use of %s: %w", name, late(err))
	}
	if ended {
		return m, nil
	}

	stats, err := c.stats(ctx, name)
	if err != nil {
		return m, err
	}
	m.Used = stats.MemoryStats.Usage
	if m.Scarce, err = c.limitReached(ctx, n, state.StartedAt); err != nil {
		now, failed := c.engine.inspect(ctx, n.id())
		stillRuns := failed == nil && now.State.StartedAt == state.StartedAt && now.State.Running
		if stillRuns {
			return m, fmt.Errorf("docker: read how often %s has reached its memory limit: %w", name, late(err))
		} // otherwise, the process has ended meanwhile, and the agent with it
	}
	return m, nil
}

const killedExit = 128 + int(syscall.SIGKILL)

// killedBetween returns when a container was first killed between the times `from` and `to`, or zero. It reads the events of the
// engine, because the state of a restarted container does not show why its last process ended.
func (e *engine) killedBetween(ctx context.Context, id, from, to string) (killed time.Time, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	found := e.api.Events(ctx, client.EventsListOptions{Since: from, Until: to,
		Filters: client.Filters{}.Add("container", id).Add("event", "die", podmanDie, "oom")})
	for {
		select {
		case event := <-found.Messages:
			if killed.IsZero() && (event.Action == events.ActionOOM || event.Actor.Attributes["exitCode"] == fmt.Sprint(killedExit)) {
				killed = time.Unix(0, event.TimeNano)
			}
		case err := <-found.Err:
			if errors.Is(err, io.EOF) {
				err = nil
			}
			return killed, err
		}
	}
}

func (c *Containers) stats(ctx context.Context, name string) (read container.StatsResponse, err error) {
	n, err := c.node(name)
	if err != nil {
		return read, err
	}
	stats, err := c.engine.api.ContainerStats(ctx, n.id(), client.ContainerStatsOptions{})
	if err != nil {
		return read, fmt.Errorf("docker: read the resource use of %s: %w", name, late(err))
	}
	defer stats.Body.Close()
	if err = json.NewDecoder(stats.Body).Decode(&read); err != nil {
		err = fmt.Errorf("docker: read the resource use of %s: %w", name, late(err))
	}
	return read, err
}
