// Package process runs a cluster as processes of this machine, without containers. It needs Linux, because it reads /proc, and
// because the kernel must kill the nodes when the lab is killed.
//
// Begin with [Backend], which goes into the field Backend of a chaos.Test.
//
// Nodes connect to each other through a proxy of the lab, which can cut the links. With Options.Separate, they connect directly.
package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/internal/backend/containers"
	"raftlab/internal/backend/ports"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/scratch"
	"raftlab/internal/sleep"
)

// Options configure a cluster. A field that is zero has its default value.
type Options struct {
	Nodes int           // number of nodes, default 5
	Dir   string        // required: directory in which each node gets <node>/data and <node>/log
	Grace time.Duration // longest wait for the first node before the other nodes start, default 3 s; see cluster.StartAll
	// DiskAgent, if set, is the command of the agent (chaos/agent). With DiskAgent, each node runs on a simulated disk,
	// which needs /dev/fuse, and root or user namespaces.
	DiskAgent []string
	// If Separate is true, each node has a network namespace and an address of its own. The lab can then cut links even if the
	// nodes do not use Node.PeerProxy, but it cannot slow down links. Separate needs root, and the commands ip and nsenter.
	Separate bool
	// OldBinary, if set, is an older build of the store. The nodes start with this build, so that the lab can upgrade them
	// during the run: see control.Upgrader.
	OldBinary string
	// Run, if set, receives the logs of the nodes if Start fails.
	Run *harness.RunDir
}

// Backend starts clusters of local processes. Its Options may be empty: the test gives Nodes, and the run gives Dir and Run.
type Backend struct{ Options }

// Start starts the nodes. They store their data in a new folder below Dir, or by default in the folder data of the run.
func (b Backend) Start(ctx context.Context, system harness.System, nodes int, run *harness.RunDir) (harness.Cluster, error) {
	if b.Nodes != 0 && b.Nodes != nodes {
		return nil, fmt.Errorf("%w: process.Options has %d Nodes, but the test has %d; set only those of the test", control.ErrOption, b.Nodes, nodes)
	}
	b.Nodes = nodes
	b.Run = cmp.Or(b.Run, run)
	if b.Dir == "" {
		b.Dir = run.Path("data")
	} else {
		b.Dir = filepath.Join(b.Dir, run.ID()) // the nodes of each run must begin empty
	}

	c, err := Start(ctx, system, b.Options)
	if err != nil {
		return nil, err
	}
	return c, nil
}

type Cluster struct {
	cluster.Roster
	cluster.Builds
	control.Networker // equal to own if Options.Separate is true, otherwise equal to relay
	control.Shaper    // equal to Networker

	system  harness.System
	options Options
	relay   *relay
	own     *namespaces  // nil if the nodes have no network namespaces of their own
	sockets *scratch.Dir // control sockets of the simulated disks; nil without such disks
	exits   containers.ExitQueue[containers.Exit]

	mu      sync.Mutex
	members map[string]*member // by name, including dropped nodes
	ports   []io.Closer        // reserve the ports of all members until Close
	closed  bool
}

type member struct {
	node  harness.Node
	spec  harness.Spec
	build control.Build // build that the next start runs
	log   string        // path of the log file
	wiped int           // number of wipes
	runs  int           // number of starts
	proc  *process      // latest process; nil before the first start
}

var (
	_ harness.Backend          = Backend{}
	_ harness.Cluster          = (*Cluster)(nil)
	_ control.Killer           = (*Cluster)(nil)
	_ control.Pauser           = (*Cluster)(nil)
	_ control.ResizableCluster = (*Cluster)(nil)
	_ control.Upgrader         = (*Cluster)(nil)
	_ control.Asserter         = (*Cluster)(nil)
)

// Start starts all nodes and returns when every node is ready. If Start fails, it kills all nodes.
func Start(ctx context.Context, system harness.System, o Options) (*Cluster, error) {
	if err := supported(); err != nil {
		return nil, err
	}

	o.Nodes = cmp.Or(o.Nodes, 5)
	o.Grace = cmp.Or(o.Grace, cluster.Grace)
	if o.Nodes < 0 || o.Dir == "" {
		return nil, fmt.Errorf("process: Options needs a directory and at least one node, but has the directory %q and %d nodes",
			o.Dir, o.Nodes)
	}
	var err error
	if o.Dir, err = filepath.Abs(o.Dir); err != nil {
		return nil, fmt.Errorf("process: %w", err)
	}

	r := newRelay()
	c := &Cluster{Networker: r, Shaper: r, system: system, options: o, relay: r, members: map[string]*member{}}
	if o.Separate {
		if c.own, err = newNamespaces(); err != nil {
			return nil, err
		}
		c.Networker, c.Shaper = c.own, c.own
	}

	if len(o.DiskAgent) > 0 {
		c.sockets, err = scratch.Make()
	}
	if err == nil {
		err = c.create()
	}
	if err == nil {
		err = cluster.StartAll(ctx, c, system, o.Grace)
	}
	if err != nil {
		return nil, errors.Join(err, control.CollectLogs(ctx, o.Run, c), c.Close(ctx))
	}
	return c, nil
}

func (c *Cluster) create() error {
	for range c.options.Nodes {
		node, err := c.newNode()
		if err != nil {
			return err
		}
		c.Put(node)
	}
	for _, node := range c.Nodes() {
		m := c.members[node.Name]
		if err := c.prepare(m, node, c.Nodes()); err != nil {
			return err
		}
		if c.options.OldBinary != "" {
			m.build = control.OldBuild
		}
	}
	var err error
	if c.options.OldBinary != "" {
		c.Builds, err = cluster.FindBuilds(c.options.OldBinary, c.members["n1"].spec.Binary, HashFile)
	}
	return err
}

// newNode chooses a name and a port that no earlier node of this run has used, because other nodes may still connect to the
// address of a dropped node. newNode also starts the node's proxy. After the start of the cluster, the caller must hold
// c.mu.
func (c *Cluster) newNode() (node harness.Node, err error) {
	node.Name = fmt.Sprintf("n%d", len(c.members)+1)
	if c.own != nil {
		node.Address, err = c.own.add(node.Name)
	} else {
		node.Address, node.SecondPort, err = c.reservePorts()
	}
	if err != nil {
		return node, err
	}
	node.Listen = node.Address
	node.Data = filepath.Join(c.options.Dir, node.Name, "data")
	c.members[node.Name] = &member{node: node, log: filepath.Join(c.options.Dir, node.Name, "log")}
	if c.own == nil {
		node.PeerProxy, err = c.relay.add(node.Name, node.Address, node.SecondPort)
	}
	return node, err
}

// reservePorts reserves two local ports for a node, until the cluster is closed.
func (c *Cluster) reservePorts() (address string, second int, err error) {
	var addresses [2]string
	for i := range addresses {
		var port io.Closer
		addresses[i], port, err = ports.Free()
		if err != nil {
			return "", 0, err
		}
		c.ports = append(c.ports, port)
	}
	return addresses[0], int(netip.MustParseAddrPort(addresses[1]).Port()), nil
}

// prepare creates the data directory of a node, and calls System.Spec for it.
func (c *Cluster) prepare(m *member, node harness.Node, all []harness.Node) error {
	if err := os.MkdirAll(node.Data, 0o755); err != nil {
		return fmt.Errorf("process: create the data directory: %w", err)
	}
	m.node = node
	m.spec = c.system.Spec(node, all)
	if m.spec.Binary == "" {
		return fmt.Errorf("process: local processes are %w for %s without a binary: set Binary, or use containers",
			harness.ErrUnsupported, c.system.Name())
	}
	return nil
}

func (c *Cluster) member(node string) (member, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := c.members[node]; m != nil {
		return *m, nil
	}
	return member{}, fmt.Errorf("process: there is no node %q", node)
}

// ended returns the named node if its process has ended. The parameter `action` completes the error "cannot ACTION NODE". The
// caller must hold c.mu.
func (c *Cluster) ended(node, action string) (*member, error) {
	m := c.members[node]
	switch {
	case m == nil:
		return nil, fmt.Errorf("process: there is no node %q", node)
	case c.closed:
		return nil, fmt.Errorf("process: cannot %s %s: the cluster is closed", action, node)
	case m.proc != nil && !m.proc.ended():
		return nil, fmt.Errorf("process: cannot %s %s: its process %d is still running; kill it first", action, node, m.proc.pid)
	}
	return m, nil
}

func (c *Cluster) Backend() string { return "process" }

// Endpoint returns the node's address, which does not change.
func (c *Cluster) Endpoint(_ context.Context, node string) (string, error) {
	m, err := c.member(node)
	return m.node.Address, err
}

// Start starts a node whose process has ended. The node continues with its old data.
func (c *Cluster) Start(_ context.Context, node string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	m, err := c.ended(node, "start")
	if err != nil {
		return err
	}
	return c.run(m)
}

// run starts the process of a node. The caller must hold c.mu.
func (c *Cluster) run(m *member) error {
	spec, attr := m.spec, &syscall.SysProcAttr{}
	if m.build == control.OldBuild {
		spec.Binary = c.options.OldBinary
	}
	if len(c.options.DiskAgent) > 0 {
		var err error
		if spec, err = c.onDisk(m, spec); err != nil {
			return fmt.Errorf("process: prepare the simulated disk of %s: %w", m.node.Name, err)
		}
		inOwnMounts(attr)
	}
	if c.own != nil {
		spec = c.own.enter(m.node.Name, spec)
	}
	m.runs++
	spec.Env = append(slices.Clone(spec.Env), fmt.Sprintf("%s=%s.assertions.%d", control.AssertionsVariable, m.log, m.runs))
	proc, err := startProcess(spec, attr, m.log, c.exitRecorder(m.node.Name, m.log))
	if err != nil {
		return fmt.Errorf("process: start %s: %w", m.node.Name, err)
	}
	m.proc = proc
	return nil
}

func (c *Cluster) running(node string) (*process, error) {
	m, err := c.member(node)
	switch {
	case err != nil:
		return nil, err
	case m.proc == nil || m.proc.ended():
		return nil, fmt.Errorf("process: %s is not running", node)
	}
	return m.proc, nil
}

// Probe reads the state of the node's process from /proc.
func (c *Cluster) Probe(ctx context.Context, node string) (harness.Probe, error) {
	m, err := c.member(node)
	if err != nil || m.proc == nil {
		return harness.Probe{State: harness.Exited}, err
	}
	return m.proc.probe(ctx)
}

// Log copies the output of all processes that the node has had, oldest first.
func (c *Cluster) Log(_ context.Context, node string, w io.Writer) error {
	m, err := c.member(node)
	if err != nil || m.proc == nil {
		return err
	}
	f, err := os.Open(m.log)
	if err != nil {
		return fmt.Errorf("process: log: %w", err)
	}
	defer f.Close()
	_, err = io.Copy(w, f)
	return err
}

// Assertions joins the assertion files of a node (see control.AssertionsVariable). Each process of the node has
// its own file.
func (c *Cluster) Assertions(_ context.Context, node string) (lines []byte, err error) {
	m, err := c.member(node)
	for run := 1; run <= m.runs && err == nil; run++ {
		var more []byte
		if more, err = os.ReadFile(fmt.Sprintf("%s.assertions.%d", m.log, run)); errors.Is(err, os.ErrNotExist) {
			err = nil
		}
		lines = append(lines, more...)
	}
	return lines, err
}

// Kill sends a signal to the node's process group. If the signal is SIGKILL, Kill returns when the process has ended.
func (c *Cluster) Kill(ctx context.Context, node string, signal syscall.Signal) error {
	proc, err := c.running(node)
	if err == nil && signal == syscall.SIGKILL && len(c.options.DiskAgent) > 0 && killOnDisk(ctx, proc) {
		return nil
	}
	if err == nil {
		err = proc.signal(signal)
	}
	if err != nil || signal != syscall.SIGKILL {
		return err
	}
	return proc.wait(ctx)
}

// Pause stops the node's process without ending it, and returns when the kernel reports it as stopped.
func (c *Cluster) Pause(ctx context.Context, node string) error {
	return c.signalUntil(ctx, node, syscall.SIGSTOP, harness.Paused)
}

func (c *Cluster) Resume(ctx context.Context, node string) error {
	return c.signalUntil(ctx, node, syscall.SIGCONT, harness.Running)
}

func (c *Cluster) signalUntil(ctx context.Context, node string, signal syscall.Signal, want harness.ProcessState) error {
	if err := c.Kill(ctx, node, signal); err != nil {
		return err
	}
	for {
		probe, err := c.Probe(ctx, node)
		switch {
		case err != nil || probe.State == want:
			return err
		case probe.State == harness.Exited:
			return fmt.Errorf("process: %s has exited and cannot become %s", node, want)
		}
		if !sleep.For(ctx, time.Millisecond) {
			return fmt.Errorf("process: the state of %s is %s and not yet %s: %w", node, probe.State, want, context.Cause(ctx))
		}
	}
}

// Close kills every node, waits until all have ended, and closes the relay. Close keeps the data and the logs of the nodes.
func (c *Cluster) Close(context.Context) error {
	c.mu.Lock()
	c.closed = true
	var procs []*process
	for _, m := range c.members {
		if m.proc != nil && !m.proc.ended() {
			procs = append(procs, m.proc)
		}
	}
	c.mu.Unlock()

	var errs []error
	for _, p := range procs {
		if err := p.signal(syscall.SIGKILL); err != nil && !p.ended() {
			errs = append(errs, err)
		}
	}
	for _, p := range procs {
		// Wait without a deadline: no process can ignore SIGKILL, and no node may outlive the lab.
		errs = append(errs, p.wait(context.Background()))
	}

	c.relay.Close()
	for _, port := range c.ports {
		port.Close()
	}
	if c.own != nil {
		c.own.close()
	}
	errs = append(errs, c.sockets.Close())
	return errors.Join(errs...)
}
