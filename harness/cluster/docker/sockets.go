package docker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/moby/moby/api/types/container"

	"raftlab/internal/backend/containers"
)

// observer is the agent that lists the sockets of one container. The lab asks it every second, so its session lasts until the container
// restarts. The agents of faults cannot do this: a change of the links keeps them busy, and a heal removes them.
type observer struct {
	mu        sync.Mutex
	agent     *agent // nil if the container did not run at the last question
	namespace string // see Containers.Namespace
}

func (in *inside) Connections(ctx context.Context, name string) ([]containers.Connection, error) {
	var all []containers.Connection
	if err := in.observe(ctx, name, "connections", &all); err != nil {
		return nil, fmt.Errorf("docker: list the connections of %s: %w", name, err)
	}
	return all, nil
}

func (in *inside) Listening(ctx context.Context, name string) ([]int, error) {
	var ports []int
	if err := in.observe(ctx, name, "ports", &ports); err != nil {
		return nil, fmt.Errorf("docker: list the ports of %s: %w", name, err)
	}
	return ports, nil
}

// observe decodes the output of a command of the agent in the present network namespace of a container.
func (in *inside) observe(ctx context.Context, name, command string, answer any) error {
	c := in.c
	n, err := c.node(name)
	if err != nil {
		return err
	}

	o := &n.observer
	o.mu.Lock()
	defer o.mu.Unlock()

	found, err := in.inspected(ctx, name)
	if err != nil {
		return err
	}
	namespace := found.State.StartedAt
	if o.namespace != namespace || !found.State.Running {
		o.dismiss(ctx)
	}
	if !found.State.Running {
		return errors.New("it does not run")
	}

	if o.agent == nil {
		// A deadline of the caller must not interrupt the engine, which would leave a container that nothing uses.
		starting, cancel := context.WithTimeout(context.WithoutCancel(ctx), observerTimeout)
		defer cancel()

		config := &container.HostConfig{NetworkMode: container.NetworkMode("container:" + n.id()),
			CapDrop: []string{"ALL"}, ReadonlyRootfs: true}
		id, err := c.startAgent(starting, "", c.labels("agent", ""), []string{"wait"}, config)
		if err != nil {
			return err
		}
		o.agent = c.engine.agent(id, c.agentPath)
		o.namespace = namespace
	}

	output, err := o.agent.Run(ctx, command)
	if err != nil {
		if ctx.Err() == nil { // the agent may have ended
			o.dismiss(ctx)
		}
		return err
	}
	return json.Unmarshal(output, answer)
}

// observerTimeout limits the start of an observer's container.
const observerTimeout = time.Minute

func (o *observer) dismiss(ctx context.Context) {
	if o.agent != nil {
		_ = o.agent.Remove(ctx) // the end of the run removes all agents that are left
	}
	o.agent = nil
	o.namespace = ""
}
