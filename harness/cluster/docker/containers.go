package docker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/wait"

	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/harness/cluster/links"
	"raftlab/internal/backend/containers"
	"raftlab/internal/disk/diskfault"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/scratch"
	"raftlab/internal/text/mask"
)

// Containers injects faults into nodes that are containers. Cluster creates its own containers, and package compose adopts
// the containers of a compose project.
type Containers struct {
	engine *engine
	runID  string // value of the label raftlab.run on everything that is created
	owner  string // identifies the process that creates the objects; see scratch.Owner
	// sessionLabels let Ryuk remove the agents and volumes with the nodes. They are nil unless testcontainers creates the nodes.
	sessionLabels map[string]string

	agentImage string
	agentPath  string
	noAgent    error // why no image has the agent; nil if agentImage has it
	agentCheck agentCheck
	cluster.Roster
	*links.Network
	// addressable means that this machine can connect to the IP addresses of containers.
	addressable bool
	self        self
	joined      []client.VolumeCreateOptions // see joinNetwork
	project     string                       // of Compose; empty unless the containers are adopted
	// borrowed means that the user has started the containers.
	borrowed   bool
	adding     sync.Mutex // held by AddRaftd
	services   []string   // adopted containers that are not nodes
	bystanders map[string]control.Bystander
	disks      disks
	agentFile  agentFile

	mu    sync.RWMutex
	known map[string]*node // by name, including dropped nodes and services
}

// node describes a node and its current container. A restart keeps the container, but changes its process, network namespace and
// published port. Wipe and SetBuild replace the container.
type node struct {
	name string
	port int // port inside the container to which clients connect

	mu        sync.Mutex
	container string    // id of the container
	earlier   []string  // ids of the node's earlier containers, which are kept for their logs
	endpoint  string    // address for clients; empty if Endpoint must ask the engine
	down      time.Time // when the engine last told Endpoint that the node does not run
	asserted  []byte    // assertions of the processes that ended before the last start
	old       []byte    // assertion output that was in the container before this run
	since     string    // time of the engine at which the log of this run begins; empty for the whole log
	started   time.Time // start time of the process at the last call of Probe
	limited   string    // start time of the process that ran when LimitMemory last set a limit

	diskAgent string // path of the agent in a container with a simulated disk; otherwise empty
	unlogged  bool   // the container is no node, and the engine keeps no log of it
	own       bool   // the lab has added the node to a compose project
	policy    restartPolicy

	linkAgent linkAgent
	clock     links.Clock
	memory    memoryAgent
	observer  observer
	residents residents

	// The following fields are empty if the container belongs to a compose project.
	address netip.Addr
	created *testcontainers.DockerContainer
	wanted  wait.Strategy // by the user; may be nil
	spec    harness.Spec
	volume  string
	build   control.Build
}

var (
	_ control.Killer = (*Containers)(nil)
	_ control.Pauser = (*Containers)(nil)
	_ links.Engine   = (*Containers)(nil)

	_ control.Accompanied  = (*Containers)(nil)
	_ control.Attended     = (*Containers)(nil)
	_ control.AgentStarter = (*Containers)(nil)
)

func (c *Containers) init(e *engine, runID, agentImage, agentPath string) {
	c.engine, c.runID, c.agentImage, c.agentPath = e, runID, agentImage, agentPath
	c.agentCheck.wanted = containers.AgentVersion
	c.owner = scratch.Owner()
	c.known = map[string]*node{}
	c.bystanders = map[string]control.Bystander{}
	c.Network = links.New(c)
}

// containersFor returns an empty set of containers with the run and the agent image of `a`.
func (e *engine) containersFor(a Adoption, agentPath string) *Containers {
	c := &Containers{}
	c.init(e, a.RunID, a.AgentImage, agentPath)
	return c
}

func (c *Containers) node(name string) (*node, error) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	n := c.known[name]
	if n == nil {
		return nil, fmt.Errorf("docker: there is no node %q", name)
	}
	return n, nil
}

func (c *Containers) objectName(what string) string { return "raftlab-" + c.runID + "-" + what }

func (c *Containers) labels(role, node string) map[string]string {
	labels := map[string]string{labelRun: c.runID, labelRole: role, labelNode: node, labelOwner: c.owner}
	maps.Copy(labels, c.sessionLabels)
	return labels
}

func (n *node) id() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.container
}

// handle returns the container in testcontainers, or nil if Compose has created it.
func (n *node) handle() *testcontainers.DockerContainer {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.created
}

// forget discards the known endpoint, so that the next call of Endpoint asks the engine.
func (n *node) forget() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.endpoint, n.down = "", time.Time{}
}

// downFor is how long Endpoint remembers that a node does not run. All clients ask before each operation, and would keep the engine busy.
const downFor = 200 * time.Millisecond

// Endpoint returns the published port of the node, or the node's own address if it publishes no port or the lab runs in a container.
// Endpoint asks the engine again after each start of the node, because a start can change the port and the address.
func (c *Containers) Endpoint(ctx context.Context, name string) (string, error) {
	n, err := c.node(name)
	if err != nil {
		return "", err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.endpoint == "" {
		n.endpoint, err = c.lookUp(ctx, n, n.port)
	}
	return n.endpoint, err
}

// EndpointOf is Endpoint for any port of the node.
func (c *Containers) EndpointOf(ctx context.Context, name string, port int) (string, error) {
	n, err := c.node(name)
	if err != nil {
		return "", err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return c.lookUp(ctx, n, port)
}

// lookUp asks the engine for the endpoint of a port. The caller holds n.mu.
func (c *Containers) lookUp(ctx context.Context, n *node, wanted int) (string, error) {
	name := n.name
	if time.Since(n.down) < downFor {
		return "", fmt.Errorf("docker: %s is not running", name)
	}

	inspected, err := c.engine.inspect(ctx, n.container)
	if request, ok := errors.AsType[*url.Error](err); ok && request.Timeout() {
		err = request.Err // without the ID of the container, a slow daemon gives all nodes the same error, which the run prints once
	}
	if err != nil {
		return "", fmt.Errorf("docker: ask the daemon for the node's address: %w", late(err))
	}
	if !inspected.State.Running || inspected.NetworkSettings == nil {
		n.down = time.Now()
		return "", fmt.Errorf("docker: %s is not running", name)
	}

	if addresses := addressesOf(inspected); c.self.network != "" && len(addresses) > 0 {
		return netip.AddrPortFrom(addresses[0], uint16(wanted)).String(), nil
	}

	for port, bindings := range inspected.NetworkSettings.Ports {
		if int(port.Num()) == wanted && len(bindings) > 0 {
			b := bindings[0]
			host := c.engine.publishedHost()
			if b.HostIP.IsValid() && !b.HostIP.IsUnspecified() && !b.HostIP.IsLoopback() {
				host = b.HostIP.String()
			}
			return net.JoinHostPort(host, b.HostPort), nil
		}
	}

	if addresses := c.Addresses(name); c.addressable && len(addresses) > 0 {
		return netip.AddrPortFrom(addresses[0], uint16(wanted)).String(), nil
	}
	return "", fmt.Errorf("docker: %s is running, but port %d is not published", name, wanted)
}

// ended returns the node with the given name, or an error if the process of this node still runs.
func (c *Containers) ended(ctx context.Context, name, action string) (*node, error) {
	n, err := c.node(name)
	if err != nil {
		return nil, err
	}
	probe, err := c.Probe(ctx, name)
	if err == nil && probe.State != harness.Exited {
		err = fmt.Errorf("docker: cannot %s %s: its state is %s; kill the node first", action, name, probe.State)
	}
	return n, err
}

// Start restarts an ended node in the same container. The restart deletes the packet filter rules in the
// container. Links that are cut must stay cut, so Start first adds rules to the nodes at the other ends of these links.
func (c *Containers) Start(ctx context.Context, name string) error {
	n, err := c.ended(ctx, name, "start")
	if err != nil {
		return err
	}
	if err := errors.Join(c.Leave(ctx, name), c.keepAssertions(ctx, n), c.restorePolicy(ctx, name)); err != nil {
		return err
	}

	if created := n.handle(); created != nil {
		return c.startProcess(ctx, n, created.Start)
	}
	return c.startProcess(ctx, n, func(ctx context.Context) error {
		_, err := c.engine.api.ContainerStart(ctx, n.id(), client.ContainerStartOptions{})
		return err
	})
}

// startProcess calls `start`, and then applies the faults of links to the new network namespace.
func (c *Containers) startProcess(ctx context.Context, n *node, start func(context.Context) error) error {
	n.forget()
	err := retryTakenPorts(func() error { return start(ctx) })
	n.forget()
	if err != nil {
		return fmt.Errorf("docker: start %s: %w", n.name, late(err))
	}

	inspected, err := c.engine.inspect(ctx, n.id())
	if err != nil {
		return fmt.Errorf("docker: find the addresses of %s: %w", n.name, late(err))
	}
	return c.Return(ctx, n.name, addressesOf(inspected))
}

func (c *Containers) Probe(ctx context.Context, name string) (harness.Probe, error) {
	n, err := c.node(name)
	if err != nil {
		return harness.Probe{}, err
	}
	probe, err := c.engine.probe(ctx, n.id())
	n.mu.Lock()
	defer n.mu.Unlock()
	if err == nil && !probe.Started.Equal(n.started) { // the engine may have restarted the container by itself, with another port
		n.started, n.endpoint = probe.Started, ""
	}
	return probe, err
}

// inspect returns what the daemon knows about a container.
func (e *engine) inspect(ctx context.Context, id string) (container.InspectResponse, error) {
	inspected, err := e.api.ContainerInspect(ctx, id, client.ContainerInspectOptions{})
	return inspected.Container, err
}

func (e *engine) probe(ctx context.Context, id string) (harness.Probe, error) {
	inspected, err := e.inspect(ctx, id)
	if err != nil {
		return harness.Probe{}, fmt.Errorf("docker: probe: %w", late(err))
	}
	state := inspected.State
	if !state.Running { // a paused container is Running too
		e.exits.Load().expect(inspected.ID, state.FinishedAt)
		return harness.Probe{State: harness.Exited, Exit: state.ExitCode}, nil
	}
	started, err := time.Parse(time.RFC3339Nano, state.StartedAt)
	if err != nil {
		return harness.Probe{}, fmt.Errorf("docker: parse the start time of a container: %w", late(err))
	}
	probe := harness.Probe{State: harness.Running, PID: state.Pid, Started: started}
	if state.Paused {
		probe.State = harness.Paused
	}
	return probe, nil
}

// Log copies the output of all processes of the node. A container keeps its log after a restart.
func (c *Containers) Log(ctx context.Context, name string, w io.Writer) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	if n.unlogged {
		_, err = fmt.Fprintln(w, "raftlab: Docker keeps no log for this service, because its logging driver is none")
		return err
	}

	n.mu.Lock()
	since := n.since
	n.mu.Unlock()

	masked := mask.NewWriter(w)
	for _, id := range n.containers() {
		err := errors.Join(c.engine.log(ctx, id, since, masked), masked.Flush())
		if err != nil {
			return fmt.Errorf("docker: read the log of %s: %w", name, err)
		}
	}
	return nil
}

// BeginLogs makes Log leave out all that the nodes have written so far. A run must not judge what a container did before it.
func (c *Containers) BeginLogs(ctx context.Context) error {
	machine, err := c.engine.api.Info(ctx, client.InfoOptions{}) // the engine stamps each line, and its clock may differ from ours
	if err != nil {
		return fmt.Errorf("docker: read the daemon's clock: %w", late(err))
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, n := range c.known {
		n.mu.Lock()
		n.since = machine.Info.SystemTime
		n.mu.Unlock()
	}
	return nil
}

func (e *engine) log(ctx context.Context, id, since string, w io.Writer) error {
	return e.copyLog(ctx, id, client.ContainerLogsOptions{Since: since}, w)
}

// copyLog takes the options that select the lines.
func (e *engine) copyLog(ctx context.Context, id string, lines client.ContainerLogsOptions, w io.Writer) error {
	lines.ShowStdout = true
	lines.ShowStderr = true
	inspected, err := e.inspect(ctx, id)
	if err != nil {
		return err
	}
	logs, err := e.api.ContainerLogs(ctx, id, lines)
	if err != nil {
		return err
	}
	defer logs.Close()
	if inspected.Config.Tty { // with a TTY, stdout and stderr are one plain stream
		_, err = io.Copy(w, logs)
		return err
	}
	_, err = stdcopy.StdCopy(w, w, logs)
	return err
}

// Kill sends a signal to the node's process. If the signal is SIGKILL, Kill returns when the container has ended.
func (c *Containers) Kill(ctx context.Context, name string, signal syscall.Signal) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}

	n.forget()
	if c.borrowed && c.owner != "" && !n.own { // lasting faults have a journal
		if err := c.recordKill(ctx, n); err != nil {
			return fmt.Errorf("docker: record the kill of %s: %w", name, late(err))
		}
	}

	asked := signal == syscall.SIGKILL && c.askToKill(ctx, name)
	if asked {
		limited, cancel := context.WithTimeout(ctx, diskfault.KillTime)
		defer cancel()
		if c.engine.ended(limited, name, n.id()) == nil {
			return nil
		}
	}

	if created := n.handle(); created != nil && signal == syscall.SIGKILL {
		err = stop(ctx, created)
	} else {
		_, err = c.engine.api.ContainerKill(ctx, n.id(), client.ContainerKillOptions{Signal: signalText(signal)})
	}
	endedMeanwhile := asked && errdefs.IsConflict(err)
	if err != nil && !endedMeanwhile {
		return fmt.Errorf("docker: kill %s: %w", name, late(err))
	}
	if signal != syscall.SIGKILL {
		return nil
	}
	return c.engine.ended(ctx, name, n.id())
}

func (e *engine) ended(ctx context.Context, what, id string) error {
	waiting := e.api.ContainerWait(ctx, id, client.ContainerWaitOptions{Condition: container.WaitConditionNotRunning})
	select {
	case <-waiting.Result:
		return nil
	case err := <-waiting.Error:
		return fmt.Errorf("docker: %s has not exited: %w", what, late(err))
	}
}

func (c *Containers) Pause(ctx context.Context, name string) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	gate := c.engine.gate(n.id())
	gate.Lock()
	defer gate.Unlock()

	err = untilFrozen(func() error {
		_, err := c.engine.api.ContainerPause(ctx, n.id(), client.ContainerPauseOptions{})
		return err
	})
	if err != nil {
		return fmt.Errorf("docker: pause %s: %w", name, late(err))
	}
	return nil
}

// untilFrozen repeats a pause that runc has given up. With cgroup v1, a freeze is a matter of chance on a slow machine, and runc thaws the
// container after a failure (libcontainer/cgroups/fs/freezer.go of runc 1.1.5).
func untilFrozen(pause func() error) (err error) {
	const triesMax = 10
	for range triesMax {
		err = pause()
		if err == nil || !strings.Contains(err.Error(), "unable to freeze") {
			break
		}
	}
	return err
}

func (c *Containers) Resume(ctx context.Context, name string) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	if _, err := c.engine.api.ContainerUnpause(ctx, n.id(), client.ContainerUnpauseOptions{}); err != nil {
		return fmt.Errorf("docker: resume %s: %w", name, late(err))
	}
	return nil
}
