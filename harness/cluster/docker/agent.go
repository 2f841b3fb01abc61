package docker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"

	"raftlab/harness"
	"raftlab/harness/cluster/links"
)

// agent is an idle container that shares a namespace of a node until the node restarts. The lab starts the agent's program in this
// container with docker exec.
type agent struct {
	engine    *engine
	container string
	path      string // path of the agent's program in the container

	mu       sync.Mutex
	commands links.Commands
}

// The method `agent` returns the agent in a running container. The connection to the agent ends with that to the engine, or with Remove.
func (e *engine) agent(container, path string) *agent {
	a := &agent{engine: e, container: container, path: path}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.agents = append(e.agents, a)
	return a
}

// Namespace identifies the network namespace of a node by the start time of the node's process, because each start of a
// container creates a new network namespace.
func (c *Containers) Namespace(ctx context.Context, node string) (string, error) {
	probe, err := c.Probe(ctx, node)
	if err != nil || probe.State == harness.Exited {
		return "", err
	}
	return probe.Started.String(), nil
}

// Attach starts an agent in the network namespace of a node.
func (c *Containers) Attach(ctx context.Context, node string) (links.Agent, error) {
	m, err := c.node(node)
	if err != nil {
		return nil, err
	}
	labels := c.labels("agent", node)
	if labels[labelNamespace], err = c.Namespace(ctx, node); err != nil {
		return nil, err
	}
	id, err := c.startAgent(ctx, c.objectName(node+"-agent"), labels, []string{"wait"}, &container.HostConfig{
		NetworkMode: container.NetworkMode("container:" + m.id()),
		CapDrop:     []string{"ALL"}, CapAdd: []string{"NET_ADMIN", "NET_RAW"}, ReadonlyRootfs: true})
	if err != nil {
		return nil, fmt.Errorf("docker: start the agent of %s: %w", node, err)
	}
	return c.engine.agent(id, c.agentPath), nil
}

func (c *Containers) startAgent(
	ctx context.Context, name string, labels map[string]string, args []string, hc *container.HostConfig,
) (id string, err error) {
	return c.startAgentAs(ctx, client.ContainerCreateOptions{Name: name, HostConfig: hc}, labels, args)
}

// startAgentAs takes all options of the container but its Config.
func (c *Containers) startAgentAs(
	ctx context.Context, o client.ContainerCreateOptions, labels map[string]string, args []string,
) (id string, err error) {
	if c.noAgent != nil {
		return "", c.noAgent
	}
	if err := c.checkAgent(ctx); err != nil {
		return "", err
	}
	return c.startUnchecked(ctx, o, labels, args)
}

func (c *Containers) startUnchecked(
	ctx context.Context, o client.ContainerCreateOptions, labels map[string]string, args []string,
) (id string, err error) {
	o.Config = &container.Config{Image: c.agentImage, Entrypoint: []string{c.agentPath}, Cmd: args, User: "0:0", Labels: labels,
		StopSignal: "SIGKILL", Healthcheck: &container.HealthConfig{Test: []string{"NONE"}}}
	o.Config.ExposedPorts = network.PortSet{}
	for port := range o.HostConfig.PortBindings {
		o.Config.ExposedPorts[port] = struct{}{}
	}

	created, err := c.engine.api.ContainerCreate(ctx, o)
	if err != nil {
		return "", late(err)
	}
	if _, err := c.engine.api.ContainerStart(ctx, created.ID, client.ContainerStartOptions{}); err != nil {
		return "", errors.Join(late(err), c.engine.removeAgent(ctx, created.ID))
	}
	return created.ID, nil
}

func (e *engine) removeAgent(ctx context.Context, container string) error {
	_, err := e.api.ContainerRemove(ctx, container, client.ContainerRemoveOptions{Force: true, RemoveVolumes: true})
	if err != nil && !errdefs.IsNotFound(err) {
		return fmt.Errorf("docker: remove agent: %w", err)
	}
	return nil
}

func (a *agent) Remove(ctx context.Context) error {
	a.disconnect()
	return a.engine.removeAgent(ctx, a.container)
}

func (a *agent) disconnect() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.commands.Close()
}

func (a *agent) Run(ctx context.Context, args ...string) ([]byte, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	output, err := a.commands.Run(ctx, a, a.container, args...)
	if err != nil {
		return nil, fmt.Errorf("docker: agent command `%s`: %w", strings.Join(args, " "), err)
	}
	return output, nil
}

func (a *agent) Converse(ctx context.Context, args ...string) (*links.Session, error) {
	session, err := a.engine.converse(ctx, a.container, a.path, args...)
	return session, late(err)
}

// stream is a connection to a command that the engine runs in a container.
type stream struct{ *client.HijackedResponse }

func (s stream) Write(b []byte) (int, error) { return s.Conn.Write(b) }

func (s stream) Copy(stdout, stderr io.Writer) error {
	_, err := stdcopy.StdCopy(stdout, stderr, s.Reader)
	return err
}

// openStream starts a command in a container, and returns its id in the engine and the connection to it.
func (e *engine) openStream(ctx context.Context, user, container string, command []string) (string, stream, error) {
	created, err := e.api.ExecCreate(ctx, container, client.ExecCreateOptions{
		User: user, AttachStdin: true, AttachStdout: true, AttachStderr: true, Cmd: command,
	})
	if err != nil {
		return "", stream{}, err
	}
	attached, err := e.api.ExecAttach(ctx, created.ID, client.ExecAttachOptions{})
	return created.ID, stream{&attached.HijackedResponse}, err
}

// converse starts the program `path` in a container, and returns when the program is ready for requests. The program is the
// agent.
func (e *engine) converse(ctx context.Context, container, path string, args ...string) (*links.Session, error) {
	return e.converseAs(ctx, "0:0", container, path, args...)
}

// converseAs takes an empty user for that of the container.
func (e *engine) converseAs(ctx context.Context, user, container, path string, args ...string) (*links.Session, error) {
	id, attached, err := e.openStream(ctx, user, container, append([]string{path}, args...))
	if err != nil {
		return nil, err
	}
	s, said, err := links.NewSession(ctx, attached)
	if err == nil {
		return s, nil
	}
	inspected, failed := e.api.ExecInspect(context.WithoutCancel(ctx), id, client.ExecInspectOptions{})
	if failed == nil && inspected.ExitCode == links.AgentUnsupported {
		return nil, fmt.Errorf("%w: %s", harness.ErrUnsupported, said)
	}
	return nil, fmt.Errorf("start the command %s of the agent: %w: %s", args[0], err, said)
}
