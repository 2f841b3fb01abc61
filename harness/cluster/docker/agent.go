package docker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"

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
	removed  atomic.Bool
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

// linkAgent is the agent in the network namespace of a node.
type linkAgent struct {
	mu        sync.Mutex // held while the agent starts
	agent     *agent     // nil before the first one
	namespace string
}

// StartAgents implements control.AgentStarter.
func (c *Containers) StartAgents(ctx context.Context) {
	var starting sync.WaitGroup
	for _, node := range c.Nodes() {
		starting.Go(func() { _, _ = c.Attach(ctx, node.Name) })
	}
	starting.Wait()
}

// Attach returns the agent in the network namespace of a node, and starts it if necessary.
func (c *Containers) Attach(ctx context.Context, node string) (links.Agent, error) {
	m, err := c.node(node)
	if err != nil {
		return nil, err
	}
	current := &m.linkAgent
	current.mu.Lock()
	defer current.mu.Unlock()

	namespace, err := c.Namespace(ctx, node)
	if err != nil {
		return nil, err
	}
	if namespace == "" {
		return nil, fmt.Errorf("docker: start the agent of %s: the node is not running", node)
	}

	if current.agent != nil {
		if current.namespace == namespace && !current.agent.removed.Load() {
			return current.agent, nil
		}
		if err := current.agent.Remove(ctx); err != nil {
			return nil, err
		}
	}

	started, err := c.startLinkAgent(ctx, m, namespace)
	if err != nil {
		return nil, fmt.Errorf("docker: start the agent of %s: %w", node, err)
	}
	current.agent = started
	current.namespace = namespace
	return started, nil
}

// startLinkAgent returns when the agent has answered, so that its first command for a fault takes only milliseconds.
func (c *Containers) startLinkAgent(ctx context.Context, m *node, namespace string) (*agent, error) {
	if c.noAgent != nil {
		return nil, c.noAgent
	}

	labels := c.labels("agent", m.name)
	labels[labelNamespace] = namespace
	options := client.ContainerCreateOptions{Name: c.objectName(m.name + "-agent"), HostConfig: &container.HostConfig{
		NetworkMode: container.NetworkMode("container:" + m.id()),
		CapDrop:     []string{"ALL"}, CapAdd: []string{"NET_ADMIN", "NET_RAW"}, ReadonlyRootfs: true}}
	id, err := c.startUnchecked(ctx, options, labels, []string{"wait"})
	if err != nil {
		return nil, err
	}

	started := c.engine.agent(id, c.agentPath)
	version, err := started.Run(ctx, "version")
	if err == nil {
		err = c.agentCheck.compare(c.agentImage, string(version))
	}
	if err != nil {
		return nil, errors.Join(err, started.Remove(ctx))
	}
	return started, nil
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

// idleAgent describes a container of the run that never starts. It only holds a name, mounts, or the files of the image.
func (c *Containers) idleAgent(image string) *container.Config {
	return &container.Config{Image: image, Entrypoint: []string{c.agentPath}, Labels: c.labels("agent", "")}
}

func (e *engine) removeAgent(ctx context.Context, container string) error {
	_, err := e.api.ContainerRemove(ctx, container, client.ContainerRemoveOptions{Force: true, RemoveVolumes: true})
	if err != nil && !errdefs.IsNotFound(err) {
		return fmt.Errorf("docker: remove agent: %w", err)
	}
	return nil
}

func (a *agent) Remove(ctx context.Context) error {
	a.mu.Lock() // the daemon refuses a removal while another one is in progress
	defer a.mu.Unlock()
	a.removed.Store(true)
	a.commands.Close()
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
