package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/backend/tapwire"
)

// StartTap is for the lab's own tests of applications. It starts `agent tap` for the networks of a project, and gives the tap to the
// Listener. The function `stop` ends it. Sweep removes its container.
func StartTap(ctx context.Context, a Adoption, l containers.Listener) (stop func(context.Context) error, err error) {
	e, err := connect(ctx)
	if err != nil {
		return nil, err
	}
	c := &Containers{}
	c.init(e, a.RunID, a.AgentImage, cmp.Or(a.AgentPath, defaultAgentPath))

	tap, err := c.startTap(ctx, a.Project, l)
	if err != nil {
		return nil, errors.Join(late(err), e.close())
	}
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, tapCloseTimeout)
		defer cancel()
		tap.Close(ctx)
		return e.close()
	}, nil
}

// tapCloseTimeout leaves the caller time to remove the project if the agent hangs.
const tapCloseTimeout = 10 * time.Second

// startTap puts the agent into the network namespace of the engine, which has the bridges. There it outlasts each restart of a service.
func (c *Containers) startTap(ctx context.Context, project string, l containers.Listener) (*tapwire.Tap, error) {
	bridges, err := c.engine.bridges(ctx, project)
	if err != nil {
		return nil, err
	}
	if l, err = c.hideLab(ctx, project, l); err != nil {
		return nil, err
	}

	id, err := c.startHostAgent(ctx, "tap", "agent")
	if err != nil {
		return nil, err
	}
	_, attached, err := c.engine.openStream(ctx, "0:0", id, slices.Concat([]string{c.agentPath, "tap"}, bridges))
	if err != nil {
		return nil, fmt.Errorf("failed to start the agent's tap command: %w", err)
	}
	return tapwire.Start(ctx, attached, l)
}

// startHostAgent starts an idle agent in the network namespace of the Docker host.
func (c *Containers) startHostAgent(ctx context.Context, name, role string) (id string, err error) {
	// An engine with userns-remap refuses the network of the host to a container with a user namespace.
	id, err = c.startAgent(ctx, c.objectName(name), c.labels(role, ""), []string{"wait"}, &container.HostConfig{NetworkMode: "host",
		UsernsMode: "host", CapDrop: []string{"ALL"}, CapAdd: []string{"NET_ADMIN", "NET_RAW"}, ReadonlyRootfs: true})
	if err != nil {
		return "", fmt.Errorf("failed to start an agent on the host network: %w", err)
	}
	return id, nil
}

// bridges returns the names of the devices of the networks that compose has created for a project. The engine names a bridge after the id
// of its network, unless an option names it (parseNetworkOptions in the bridge driver of Moby).
func (e *engine) bridges(ctx context.Context, project string) (names []string, err error) {
	list, err := e.api.NetworkList(ctx, client.NetworkListOptions{Filters: client.Filters{}.Add("label", composeProject+"="+project)})
	if err != nil {
		return nil, fmt.Errorf("failed to list the networks: %w", err)
	}

	for _, n := range list.Items {
		if n.Driver != "bridge" {
			return nil, fmt.Errorf("the network %s has the driver %s, but the lab can only watch a bridge: %w", n.Name, n.Driver, harness.ErrUnsupported)
		}
		names = append(names, cmp.Or(n.Options["com.docker.network.bridge.name"], fmt.Sprintf("br-%.12s", n.ID)))
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("the project has no network of its own: %w", harness.ErrUnsupported)
	}
	slices.Sort(names)
	return names, nil
}
