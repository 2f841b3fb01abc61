package node

import (
	"context"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/node/internal/clock"
	"raftlab/node/internal/driver"
	"raftlab/node/internal/founding"
	"raftlab/node/internal/lineage"
	"raftlab/raft"
)

// inboxMessagesMax is the maximum number of messages that wait for Node.run. When the inbox is full, the node drops new
// messages, as if the network had lost them.
const inboxMessagesMax = 8192

// Node is one running member of a cluster. Its methods are safe for concurrent use. The package comment describes its
// goroutines.
type Node struct {
	driver  *driver.Driver
	storage Storage
	timings Timings
	logger  *slog.Logger
	tick    time.Duration
	clock   clock.Clock
	self    raft.ID

	status atomic.Pointer[Status]
	peers  []PeerStatus // progress of the peers at the last tick; used only by run

	inbox   mailbox[driver.Inbox]  // owned by run
	disk    mailbox[driver.Queue]  // owned by write
	work    mailbox[[]driver.Work] // owned by apply
	diskErr atomic.Pointer[error]  // error of the log while the disk is full, otherwise nil

	lostFiles       atomic.Pointer[error] // names a file of the log that was deleted; see lost_files.go
	removalReported atomic.Bool           // NotifyRemoved was called

	reported map[raft.ID]bool // peers for which the node has already logged that their data differs; used only by run

	events    events
	snapshots *snapshotManager
	diskSpace *diskSpace
	machine   StateMachine // owned by the Applier; other goroutines use only its optional extensions

	applier   *driver.Applier // owned by apply
	progress  atomic.Pointer[driver.Progress]
	requester Requester // forwards requests to the leader; if nil, a follower refuses proposals

	timer        timer        // tells followers how long this leader accepts their requests
	leaderClocks leaderClocks // the timer of the leader to which this node forwards requests

	formerLeaders formerLeaders

	levels   driver.LevelKeeper     // may be nil
	lineage  *lineage.Store         // may be nil
	outdated atomic.Pointer[string] // reason why another member refuses this data directory, or nil
	waits    atomic.Bool            // this node must not lead yet; see awaitPredecessor and awaitClaim
	claimed  atomic.Bool            // another cluster has a member at the address of this lone founder

	stranger atomic.Pointer[founding.Sighting] // the latest node of another cluster that has connected to this node, or nil

	stop   chan struct{}
	failed chan error // capacity 1: the first error that stops the node
	done   sync.WaitGroup
	once   sync.Once
}

// Start recovers a node from its storage and runs it until Stop. After Stop, the caller closes the storage and the transport.
func Start(config Config) (*Node, error) {
	config.setDefaults()
	n := &Node{
		storage: config.Storage, timings: config.Timings, logger: config.Logger, tick: config.TickEvery, clock: config.Clock,
		self: config.ID, machine: config.StateMachine, timer: newTimer(),
		inbox: newMailbox[driver.Inbox](), disk: newMailbox[driver.Queue](), work: newMailbox[[]driver.Work](),
		stop: make(chan struct{}), failed: make(chan error, 1),
	}
	n.events.clock = n.clock
	n.snapshots = newSnapshotManager(n, &config)
	n.diskSpace = newDiskSpace(n, config.DiskReserve)
	n.requester, _ = config.Transport.(Requester)
	n.formerLeaders = newFormerLeaders(&config)
	if s, ok := config.Storage.(LineageKeeper); ok {
		n.lineage = s.Lineage()
	}
	if err := n.newDriver(config); err != nil {
		return nil, err
	}
	if n.lineage != nil && n.lineage.Outdated() != "" {
		n.exclude(n.lineage.Outdated(), "this directory")
	}
	n.publish()
	if n.diskSpace.watches() {
		n.diskSpace.check() // reserves disk space before the log can fill the disk
		n.done.Go(n.diskSpace.run)
	}
	n.done.Go(func() { n.snapshots.checkDaily(config.Raft.Seed) })
	n.done.Go(n.snapshots.watchFiles)
	if sized, ok := config.StateMachine.(SizedMachine); ok && config.Memory.State > 0 {
		n.done.Go(func() { n.watchMemory(sized) })
	}
	n.awaitClaim(config.Transport)
	n.awaitPredecessor(config.Transport, config.Address)
	n.done.Add(3)
	go n.apply(n.applier)
	go n.run(n.clock.NewTicker(n.tick)) // the ticker must exist when Start returns, because a test may change the clock right after that
	go n.write()
	config.Transport.Start(n)
	return n, nil
}

// newDriver loads the persistent state into the state machine and Raft.
func (n *Node) newDriver(config Config) (err error) {
	if err := n.recallLevel(config.Transport); err != nil {
		return err
	}
	disk := config.Storage.PersistentState()
	if n.applier, err = driver.NewApplier(config.StateMachine, n.snapshots, disk.Snapshot); err != nil {
		return err
	}
	n.applier.UnloadFirst(config.Memory)
	c := driver.Config{
		Raft: config.Raft, PersistentState: disk, Applied: n.applied(n.applier), Address: config.Address, TickEvery: config.TickEvery,
		Disk: logQueue{n}, Transport: config.Transport, Machine: config.StateMachine, Apply: n.giveWork, Snapshots: n.snapshots,
		SnapshotEntries: max(0, config.SnapshotEntries), SnapshotBytes: max(0, config.SnapshotBytes), SnapshotBytesMin: max(0, config.SnapshotBytesMin),
		SnapshotEntriesMin: max(0, config.SnapshotEntriesMin), Memory: config.Memory,
	}
	c.Raft.Trace = func(sentence string) {
		n.events.publish(sentence)
		if config.Raft.Trace != nil {
			config.Raft.Trace(sentence)
		}
	}
	c.OnConfiguration = func() {
		if n.driver != nil { // Start publishes the first configuration
			n.publish() // otherwise Status could combine an old configuration with a newer commit index
		}
	}
	n.startLineage(&c)
	c.Raft.Violation = n.reportViolation
	n.driver, err = driver.New(c)
	return err
}

// Failed returns a channel, which receives an error if the node cannot continue, for example after a failed fsync. After this
// error the process must end.
func (n *Node) Failed() <-chan error { return n.failed }

// Stop ends the node, answers all waiting callers and completes the queued log writes.
func (n *Node) Stop() {
	n.once.Do(func() {
		close(n.stop)
		n.snapshots.cancel()
	})
	n.done.Wait()
	n.events.close()
}

// Abort is Stop with an error for Failed. The transport calls it if this node must not go on.
func (n *Node) Abort(err error) {
	n.fail(err)
	n.Stop()
}

// ReadIndex waits until the state machine has applied the entry at the read index, and returns this index. A local read after
// ReadIndex is linearizable.
func (n *Node) ReadIndex(ctx context.Context) (raft.Index, error) {
	answer := newAnswer[raft.Index]()
	if !n.inbox.put(func(in *driver.Inbox) { in.Reads = append(in.Reads, answer.give) }) {
		return 0, ErrStopped
	}
	return answer.take(ctx, nil)
}

// WaitApplied waits until the local state machine has applied the entry at index.
func (n *Node) WaitApplied(ctx context.Context, index raft.Index) error {
	_, err := ask(ctx, n, nil, func(d *driver.Driver, answer func(raft.Index, error)) {
		d.WaitApplied(index, func() bool { return ctx.Err() != nil }, answer)
	})
	return err
}

// ask calls f on the goroutine that owns the Driver, and waits for the answer. The function f must answer exactly once. If ctx
// ends first, ask returns timeoutErr, or ctx.Err() if timeoutErr is nil.
func ask[T any](ctx context.Context, n *Node, timeoutErr error, f func(*driver.Driver, func(T, error))) (T, error) {
	answer := newAnswer[T]()
	var none T
	call := func(d *driver.Driver) {
		if d == nil { // the node has stopped
			answer.give(none, ErrStopped)
		} else {
			f(d, answer.give)
		}
	}
	if !n.inbox.put(func(in *driver.Inbox) { in.Other = append(in.Other, call) }) {
		return none, ErrStopped
	}
	return answer.take(ctx, timeoutErr)
}

// callOnce calls f on the goroutine that owns the Driver, and returns its result. If ctx ends first, callOnce returns ctx.Err(), and f
// is never called. The result of f is therefore never lost.
func (n *Node) callOnce(ctx context.Context, f func(*driver.Driver) error) error {
	var decided atomic.Bool
	result := make(chan error, 1)
	n.post(func(d *driver.Driver) {
		if !decided.Swap(true) {
			result <- f(d)
		}
	})
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		if decided.Swap(true) {
			return <-result
		}
		return ctx.Err()
	}
}

// post calls f on the goroutine that owns the Driver, unless the node stops first.
func (n *Node) post(f func(*driver.Driver)) {
	n.inbox.put(func(in *driver.Inbox) {
		in.Other = append(in.Other, func(d *driver.Driver) {
			if d != nil {
				f(d)
			}
		})
	})
}

// run is the event loop, which owns the Driver.
func (n *Node) run(ticker clock.Ticker) {
	defer n.done.Done()
	defer ticker.Stop()
	for {
		select {
		case <-n.stop:
			n.shutDown()
			return
		case <-ticker.C():
			for range ticker.Due() {
				if !n.waits.Load() {
					n.driver.Tick()
				}
				n.formerLeaders.tick(n.driver.Raft().Leader())
			}
			n.peers = n.driver.Peers()
		case <-n.inbox.wake:
			runtime.Gosched() // lets other requests join the same batch
		}
		n.takeInbox()
		n.driver.SetDiskFull(n.diskSpace.full(), n.diskSpace.stuck.Load())
		n.publish()
	}
}

func (n *Node) takeInbox() {
	in, _ := n.inbox.take()
	in.Applied = *n.progress.Load()
	in.GiveTo(n.driver)
}

// shutDown answers all callers and ends the other goroutines.
func (n *Node) shutDown() {
	n.inbox.close()
	in, _ := n.inbox.take()
	for _, p := range in.Proposals {
		p.Answer(Applied{}, ErrStopped)
	}
	for _, answer := range in.Reads {
		answer(0, ErrStopped)
	}
	for _, f := range in.Other {
		f(nil)
	}
	n.driver.Stop()
	n.disk.close()
	n.applier.Interrupt()
	n.work.close()
}

// fail logs an error after which the node cannot continue. Node.Failed receives only the first error.
func (n *Node) fail(err error) {
	n.logger.Error("node cannot continue", "error", err)
	select {
	case n.failed <- err:
	default:
	}
}
