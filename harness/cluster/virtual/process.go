package virtual

import (
	"context"
	"fmt"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/virtual/internal/disk"
	"raftlab/harness/cluster/virtual/internal/limit"
	"raftlab/harness/cluster/virtual/internal/network"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

// member is a node with everything that survives its processes.
type member struct {
	node   harness.Node
	disk   *disk.Disk
	clock  *clock
	log    *nodeLog
	runs   int
	beside bool         // it is a service that is no node
	proc   *process     // the latest process; nil before the first start
	hold   *network.Cut // cuts the node off while it is paused; nil if it is not
}

// process is one call of Backend.Run.
type process struct {
	number     int
	started    time.Time
	cancel     context.CancelFunc // ends the context of the function
	host       *network.Host
	disk       *disk.Mount
	limits     *limit.Set
	data, next string        // the data directories of this process and of its successor
	last       atomic.Bool   // the cluster is closing, so the process has no successor
	done       chan struct{} // closed when the function has returned
	guest      *guest        // nil if the node is a function
	recordExit func(containers.Exit)

	mu       sync.Mutex
	ended    bool
	exit     int   // the exit code, once the process has ended
	uncopied error // why the successor has no complete copy of the data
}

const killedExit = 128 + int(syscall.SIGKILL)

// end does what an operating system does at the end of a process, whatever its cause. Goroutines of the process may still run, but have no
// network, no disk and no log. Only the first call has an effect.
func (p *process) end(exit int) { p.disk.End(func() { p.endLocked(exit) }) }

// endLocked is called once, by the disk, which holds its mutex.
func (p *process) endLocked(exit int) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.ended = true
	p.exit = exit
	if p.guest != nil {
		p.recordExit(p.guest.exitOf(exit))
	} else {
		p.recordExit(containers.Exit{Code: exit})
	}
	if exit == killedExit && hasFiles(p.data) {
		p.limits.Add(limit.WholeWrites)
	}

	p.host.KillAfter(func() { // so that the process cannot acknowledge a write that the copy lacks
		if !p.last.Load() {
			p.uncopied = copyData(p.next, p.data)
		}
	})
	p.cancel()
}

// state returns whether the process has ended, and its exit code.
func (p *process) state() (ended bool, exit int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ended, p.exit
}

// Start starts the next process of a node.
func (c *Cluster) Start(ctx context.Context, node string) error {
	if _, err := c.idle(node); err != nil {
		return err
	}
	if err := c.Resume(ctx, node); err != nil { // the last process may have ended during a pause
		return err
	}

	m, err := c.member(node)
	if err != nil {
		return err
	}
	if m.proc != nil && m.proc.uncopied != nil {
		return fmt.Errorf("virtual: copy the data of %s: %w", node, m.proc.uncopied)
	}

	m.node.Data = c.data(node, m.runs+1)
	if err := os.MkdirAll(m.node.Data, 0o755); err != nil {
		return fmt.Errorf("virtual: create the data directory: %w", err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	p := &process{
		number: m.runs + 1, started: time.Now(), cancel: cancel, host: c.network.Start(node), limits: c.limits,
		data: m.node.Data, next: c.data(node, m.runs+2), done: make(chan struct{}), recordExit: c.exitRecorder(node, m.log),
	}
	p.disk = m.disk.Mount(disk.Owner{PowerOff: p.host.PowerOff, Kill: func() { p.endLocked(killedExit) }})

	self := &Node{
		Name: node, Address: m.node.Address, Join: m.node.Join, Data: m.node.Data,
		FS: p.disk, Log: &output{m.log, p}, host: p.host, clock: m.clock,
		Rand: c.network.Random(node, "start", p.number),
	}
	for _, other := range c.Nodes() {
		self.Peers = append(self.Peers, other.Address)
	}

	m.runs = p.number
	m.proc = p
	if c.launch != nil {
		c.launch(ctx, p, self)
	} else {
		defer func() { go c.execute(ctx, p, self) }()
	}
	c.set(m)
	return nil
}

func (c *Cluster) execute(ctx context.Context, p *process, self *Node) {
	exit := 2 // of a Go program after a panic
	defer func() {
		if v := recover(); v != nil {
			fmt.Fprintf(self.Log, "panic: %v\n\n%s", v, debug.Stack())
		}
		p.end(exit)
		close(p.done)
	}()

	err := c.backend.Run(ctx, self)
	exit = 0
	if err != nil && ctx.Err() == nil {
		fmt.Fprintln(self.Log, err)
		exit = 1
	}
}

// Probe reports the number of the process as its PID.
func (c *Cluster) Probe(_ context.Context, node string) (harness.Probe, error) {
	m, err := c.member(node)
	if err != nil || m.proc == nil {
		return harness.Probe{State: harness.Exited}, err
	}

	if ended, exit := m.proc.state(); ended {
		return harness.Probe{State: harness.Exited, Exit: exit}, nil
	}
	state := harness.Running
	if m.hold != nil {
		state = harness.Paused
	}
	return harness.Probe{State: state, PID: m.proc.number, Started: m.proc.started}, nil
}

// Pause stops the network of a node in both directions. No data is lost. The function of the node continues, and so do its timers,
// because Go code cannot be stopped from outside.
func (c *Cluster) Pause(_ context.Context, node string) error {
	m, _, err := c.running(node)
	if err != nil || m.hold != nil {
		return err
	}

	var links []control.Link
	for _, other := range append(control.Names(c), control.ClientSide) {
		if other != node {
			links = append(links, network.Both(node, other)...)
		}
	}

	m.hold = c.network.Hold(links)
	c.limits.Add(limit.WeakPause)
	c.set(m)
	return nil
}

func (c *Cluster) Resume(ctx context.Context, node string) error {
	m, err := c.member(node)
	if err != nil || m.hold == nil {
		return err
	}

	err = m.hold.Heal(ctx)
	m.hold = nil
	c.set(m)
	return err
}

// PausesOnlyNetwork returns true: see Pause.
func (c *Cluster) PausesOnlyNetwork() bool { return true }

// Add starts a node with a new name, which joins the running nodes.
func (c *Cluster) Add(ctx context.Context) (harness.Node, error) {
	m := c.add()
	m.node, _ = c.Joining(m.node)
	c.set(m)
	return m.node, c.Start(ctx, m.node.Name)
}

// Drop kills the process and removes the node from the list.
func (c *Cluster) Drop(ctx context.Context, node string) error {
	if _, _, err := c.running(node); err == nil {
		if err := c.Kill(ctx, node, syscall.SIGKILL); err != nil {
			return err
		}
	}
	c.Remove(node)
	return nil
}

// Wipe gives the node an empty data directory and an empty disk. The process of the node has ended.
func (c *Cluster) Wipe(_ context.Context, node string) error {
	m, err := c.idle(node)
	if err == nil {
		err = os.RemoveAll(c.data(node, m.runs+1))
	}
	if err != nil {
		return err
	}

	m.disk.Wipe()
	m.node, _ = c.Joining(m.node)
	c.set(m)
	return nil
}
