package docker

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"raftlab/harness/cluster/links"
	"raftlab/internal/backend/containers"
)

// This file has the containers that the lab starts beside the services of an application.

// twin is a container whose first process is the agent, so that it needs no program of its image to stay alive.
type twin struct {
	engine *engine
	id     string
	gate   []string // of the service, so that the twin has its access
}

func (in *inside) Twin(ctx context.Context, name, dir string, paths []string) (containers.Twin, error) {
	c := in.c
	found, err := in.inspect(ctx, name)
	if err != nil {
		return nil, err
	}

	id, err := in.createTwin(ctx, name, found)
	if err != nil {
		return nil, fmt.Errorf("docker: create a container beside %s: %w", name, late(err))
	}

	agent, err := c.readAgent(ctx)
	if err == nil {
		err = c.engine.give(ctx, id, "/", file{path.Base(defaultAgentPath), 0o755, agent})
	}
	if err == nil {
		created := container.InspectResponse{ID: id, Config: found.Config, HostConfig: &container.HostConfig{}} // its root is writable
		err = c.engine.provide(ctx, created, dir, paths)
	}
	if err == nil {
		_, err = c.engine.api.ContainerStart(ctx, id, client.ContainerStartOptions{})
	}
	if err != nil {
		return nil, fmt.Errorf("docker: start a container beside %s: %w", name, late(err))
	}
	_, gate, _ := commandOf(found)
	return twin{c.engine, id, gate}, nil
}

// createTwin gives the twin an address of its own. In the network namespace of the service, it would lose its network with each restart.
func (in *inside) createTwin(ctx context.Context, name string, found container.InspectResponse) (string, error) {
	c, connected := in.c, found
	if mode := found.HostConfig.NetworkMode; mode.IsContainer() {
		other, err := c.engine.inspect(ctx, mode.ConnectedContainer())
		if err != nil {
			return "", err
		}
		connected = other
	}

	networks := slices.Sorted(maps.Keys(connected.NetworkSettings.Networks))
	if len(networks) == 0 {
		networks = []string{"none"}
	}

	created, err := c.engine.api.ContainerCreate(ctx, client.ContainerCreateOptions{
		Name: c.objectName(fmt.Sprintf("%s-load-%d", name, in.twins.Add(1))),
		Config: &container.Config{Image: found.Image, Env: found.Config.Env, User: found.Config.User, WorkingDir: found.Config.WorkingDir,
			Entrypoint: []string{defaultAgentPath}, Cmd: []string{"wait"}, StopSignal: "SIGKILL",
			Labels: twinLabels(c), Healthcheck: &container.HealthConfig{Test: []string{"NONE"}}},
		HostConfig: &container.HostConfig{NetworkMode: container.NetworkMode(networks[0]), VolumesFrom: []string{found.ID},
			ExtraHosts: connected.HostConfig.ExtraHosts, DNS: connected.HostConfig.DNS, DNSSearch: connected.HostConfig.DNSSearch},
	})

	for _, network := range networks[1:] {
		if err == nil {
			_, err = c.engine.api.NetworkConnect(ctx, network, client.NetworkConnectOptions{Container: created.ID})
		}
	}
	return created.ID, err
}

// twinLabels hides the labels that Compose has given to the image, so that the twin belongs to no project.
func twinLabels(c *Containers) map[string]string {
	labels := c.labels("agent", "")
	labels[composeOneOff] = "True"
	labels[composeProject] = ProjectName(c.runID)
	return labels
}

func (t twin) Open(ctx context.Context) (containers.Shell, error) {
	argv := slices.Concat(t.gate, []string{defaultAgentPath, "execute"})
	session, err := t.engine.converseAs(ctx, "", t.id, argv[0], argv[1:]...)
	if err != nil {
		return nil, late(err)
	}
	return shell{session, t}, nil
}

type shell struct {
	*links.Session
	twin twin
}

func (s shell) Run(ctx context.Context, r containers.Request) (containers.Output, error) {
	r.Args = s.twin.engine.withSpared(s.twin.id, r.Args)
	return askToExecute(ctx, s.Session, r)
}

// askToExecute needs a session of `agent execute`.
func askToExecute(ctx context.Context, s *links.Session, r containers.Request) (out containers.Output, err error) {
	question, err := json.Marshal(r)
	if err == nil {
		err = s.Ask(ctx, question, &out)
	}
	return out, err
}
