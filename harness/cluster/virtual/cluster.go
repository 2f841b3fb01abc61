package virtual

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/harness/cluster/virtual/internal/disk"
	"raftlab/harness/cluster/virtual/internal/limit"
	"raftlab/harness/cluster/virtual/internal/network"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/sorted"
	"raftlab/internal/text/mask"
	"raftlab/internal/virtual/bubble"
)

// Backend starts each node as a call of Run, inside the synctest bubble of the caller.
type Backend struct {
	// Run is one process of a node. It returns soon after ctx ends. An error before that is a crash of the node, and so is a panic of Run.
	// A panic in another goroutine, os.Exit and log.Fatal end the whole test program.
	Run func(ctx context.Context, self *Node) error
	// Disks says that the nodes store their data in Node.FS. Only then can a run contain disk faults and power cuts.
	Disks bool
	// SlowDisks says that the nodes hold no lock during an fsync. Only then can a run contain disk-slow and disk-hang, because the virtual
	// clock stands still while a goroutine waits for a lock.
	SlowDisks bool
	Latency   time.Duration // mean latency of the network in one direction; default 0.5 ms
	// Buffer is the number of bytes that a connection holds in each direction before a write blocks; default 4 MiB, as on Linux. Raise it
	// if the nodes hold a lock during a write, as net/rpc does: a write that blocks in a partition then stops the virtual clock.
	Buffer int
	// Seed determines all random numbers of the nodes and of the network. Package chaostest sets it to the seed of the schedule.
	Seed uint64

	latest *atomic.Pointer[Cluster] // the cluster whose nodes became ready; nil without WithSeed
}

// WithSeed returns the Backend with another seed.
func (b Backend) WithSeed(seed uint64) harness.Backend {
	b.Seed = seed
	b.latest = &atomic.Pointer[Cluster]{}
	return b
}

const (
	port        = 7000
	usualDelay  = 500 * time.Microsecond
	closingTime = 10 * time.Second // within this virtual time, the functions of all nodes must return
)

// Cluster is a running cluster in virtual time. All calls must come from the bubble in which Backend.Start was called.
type Cluster struct {
	cluster.Roster
	linkFaults
	network *network.Network
	limits  *limit.Set
	backend Backend
	run     *harness.RunDir
	clients *network.Host
	launch  func(context.Context, *process, *Node) // starts a program; nil if the nodes are functions
	killing chan struct{}                          // has the capacity 1, because only one goroutine at a time may call synctest.Wait
	exits   containers.ExitQueue[containers.Exit]

	mu      sync.Mutex
	members map[string]member

	postponed atomic.Bool // Close has left the end of the nodes to package chaostest
}

// linkFaults are the methods of the network that a Cluster offers.
type linkFaults interface {
	Cut(ctx context.Context, links []control.Link) (control.Cut, error)
	CutClients(ctx context.Context, nodes []string) (control.Cut, error)
	Restore(ctx context.Context) error
	Shape(ctx context.Context, links []control.Link, shape control.Shape) (control.Shaping, error)
	Retransmitted() time.Time
}

var (
	_ control.Killer           = (*Cluster)(nil)
	_ control.NetworkPauser    = (*Cluster)(nil)
	_ control.Networker        = (*Cluster)(nil)
	_ control.ClientCutter     = (*Cluster)(nil)
	_ control.Shaper           = (*Cluster)(nil)
	_ control.ClockChanger     = (*Cluster)(nil)
	_ control.ResizableCluster = (*Cluster)(nil)
	_ control.Lenient          = (*Cluster)(nil)
	_ control.Retransmitter    = (*Cluster)(nil)
	_ control.Disker           = (*Cluster)(nil)
)

// Start connects the system to the virtual network and starts the nodes. The system must be a harness.Connectable.
func (b Backend) Start(ctx context.Context, system harness.System, nodes int, run *harness.RunDir) (harness.Cluster, error) {
	if b.Run == nil {
		return nil, fmt.Errorf("%w: virtual.Backend.Run is missing: set it to the function of a node", control.ErrOption)
	}
	if b.Latency < 0 {
		return nil, fmt.Errorf("%w: virtual.Backend.Latency is %v; it must not be negative", control.ErrOption, b.Latency)
	}
	if b.Buffer < 0 {
		return nil, fmt.Errorf("%w: virtual.Backend.Buffer is %d; it must not be negative", control.ErrOption, b.Buffer)
	}

	c := b.cluster()
	if err := c.connect(system, run); err != nil {
		return nil, err
	}
	for range nodes {
		c.add()
	}

	if err := cluster.StartAll(ctx, c, system, cluster.Grace); err != nil {
		err = errors.Join(err, c.explain())
		return nil, errors.Join(err, control.CollectLogs(context.WithoutCancel(ctx), run, c), c.Close(ctx))
	}

	if b.latest != nil {
		b.latest.Store(c)
	}
	return c, nil
}

// connect lets the clients of the system use the network of the cluster.
func (c *Cluster) connect(system harness.System, run *harness.RunDir) error {
	if !inBubble() {
		return fmt.Errorf("%w: virtual.Backend needs the clock of a synctest bubble; run the test with chaostest.Virtual", control.ErrOption)
	}
	s, ok := harness.Capability[harness.Connectable](system)
	if !ok {
		return fmt.Errorf("%w: %s opens its connections itself, so it cannot reach nodes in virtual time; embed harness.Connector in the System, and connect with its DialContext", control.ErrOption, system.Name())
	}

	if watched, ok := harness.Capability[containers.Witnessed](system); ok && watched.Witness() != nil {
		c.network.Tap(watched.Witness())
	}

	c.run = run
	c.clients = c.network.Start(control.ClientSide)
	s.ConnectWith(c.clients.Dial)
	return nil
}

// cluster returns a Cluster without nodes.
func (b Backend) cluster() *Cluster {
	limits := &limit.Set{}
	n := network.New(b.Seed, cmp.Or(b.Latency, usualDelay), cmp.Or(b.Buffer, network.Window), limits)
	return &Cluster{
		linkFaults: n, network: n, limits: limits, backend: b, killing: make(chan struct{}, 1), members: map[string]member{},
	}
}

// inBubble returns whether the caller runs in a synctest bubble. Package synctest tells this only by a panic. Inside a bubble,
// Wait also panics if another goroutine waits (synctestWait in runtime/synctest.go).
func inBubble() (inside bool) {
	defer func() { inside = recover() != "goroutine is not in a bubble" }()
	synctest.Wait()
	return true
}

// add creates the next node, without a process.
func (c *Cluster) add() member {
	c.mu.Lock()
	number := len(c.members) + 1
	c.mu.Unlock()
	return c.addAt(fmt.Sprintf("n%d", number), port, false)
}

func (c *Cluster) addAt(name string, port int, beside bool) member {
	c.mu.Lock()
	others := sorted.Values(c.members)
	c.mu.Unlock()

	address := fmt.Sprintf("%s:%d", name, port)
	m := member{node: harness.Node{Name: name, Address: address, Listen: address}, clock: &clock{}, log: &nodeLog{}, beside: beside}
	m.disk = disk.New(c.network.Random(name, "disk", 0), c.limits)
	c.network.Start(name).Kill() // other nodes can resolve the name before the node runs

	for _, other := range others {
		if other.hold != nil {
			other.hold.Add(network.Both(other.node.Name, name))
		}
	}

	c.set(m)
	return m
}

func (c *Cluster) set(m member) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members[m.node.Name] = m
	if !m.beside {
		c.Put(m.node)
	}
}

func (c *Cluster) member(node string) (member, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m, found := c.members[node]
	if !found {
		return m, fmt.Errorf("virtual: there is no node %q", node)
	}
	return m, nil
}

// running returns a node and its process, or an error if no process runs.
func (c *Cluster) running(node string) (member, *process, error) {
	m, err := c.member(node)
	if err != nil {
		return m, nil, err
	}
	if m.proc != nil {
		if ended, _ := m.proc.state(); !ended {
			return m, m.proc, nil
		}
	}
	return m, nil, fmt.Errorf("virtual: %s is not running", node)
}

// idle returns a node, or an error if a process of the node runs.
func (c *Cluster) idle(node string) (member, error) {
	m, p, _ := c.running(node)
	if p != nil {
		return m, fmt.Errorf("virtual: %s is still running; kill it first", node)
	}
	return c.member(node)
}

func (c *Cluster) Backend() string { return "virtual" }

// Limits returns what virtual time has so far done differently from Linux.
func (c *Cluster) Limits() []string { return c.limits.Met() }

// Endpoint returns the node's address, which does not change.
func (c *Cluster) Endpoint(_ context.Context, node string) (string, error) {
	m, err := c.member(node)
	return m.node.Address, err
}

// Log copies what all processes of the node have written to Node.Log.
func (c *Cluster) Log(_ context.Context, node string, w io.Writer) error {
	m, err := c.member(node)
	if err != nil {
		return err
	}

	m.log.mu.Lock()
	defer m.log.mu.Unlock()
	_, err = io.WriteString(w, mask.Text(m.log.text.String()))
	return err
}

// LogTimes says when a node has written its log: the text from offsets[i] to the next offset at times[i].
func (c *Cluster) LogTimes(node string) (offsets []int, times []time.Time) {
	m, err := c.member(node)
	if err != nil {
		return nil, nil
	}
	m.log.mu.Lock()
	defer m.log.mu.Unlock()
	return slices.Clone(m.log.offsets), slices.Clone(m.log.times)
}

// Close ends the functions of all nodes.
func (c *Cluster) Close(ctx context.Context) error {
	closeLater := func() []string {
		c.end(context.Background())
		return c.unfinished()
	}

	if bubble.Postpone(ctx, closeLater) {
		c.postponed.Store(true)
	} else {
		c.end(ctx)
	}
	return nil
}

func (c *Cluster) end(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, closingTime)
	defer cancel()

	processes := c.processes()
	for _, p := range processes {
		p.last.Store(true)
		p.cancel()
	}

	for _, p := range processes {
		select {
		case <-p.done:
		case <-ctx.Done():
		}
		p.host.Kill()
	}

	c.clients.Kill()
}

// processes returns the latest process of each node.
func (c *Cluster) processes() (all []*process) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range sorted.Values(c.members) {
		if m.proc != nil {
			all = append(all, m.proc)
		}
	}
	return all
}

// Leftovers returns the nodes whose function has not returned. Call Leftovers after Close.
func (c *Cluster) Leftovers(context.Context) ([]string, error) {
	if c.postponed.Load() {
		return nil, nil
	}
	return c.unfinished(), nil
}

func (c *Cluster) unfinished() (left []string) {
	for _, p := range c.processes() {
		if ended, _ := p.state(); !ended {
			left = append(left, fmt.Sprintf("%s (its function did not return within %v after its context was cancelled)",
				p.host.Name, closingTime))
		}
	}
	return left
}
