package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"raftlab/internal/node/faultfs"
	"raftlab/node/internal/nodetest"
	"raftlab/node/internal/snapshot"
	"raftlab/node/internal/wal"
	"raftlab/raft"
	"raftlab/raft/rafttest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// gatedLog is a log that counts the calls of Sync. A test can block these calls or make them fail.
type gatedLog struct {
	mu      sync.Mutex
	syncs   int
	entries int
	fail    error
	gate    chan struct{} // if not nil, each Sync waits for a token
}

func (l *gatedLog) Append(_ *raft.HardState, entries []raft.Entry) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries += len(entries)
	return nil
}
func (l *gatedLog) SetCluster(raft.ClusterID) error   { return nil }
func (l *gatedLog) Reset(raft.Index, raft.Term) error { return nil }
func (l *gatedLog) DropPrefix(raft.Index) error       { return nil }
func (l *gatedLog) Sync() error {
	l.mu.Lock()
	gate := l.gate
	l.mu.Unlock()
	if gate != nil {
		<-gate
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.syncs++
	return l.fail
}

func (l *gatedLog) counts() (entries, syncs int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entries, l.syncs
}

// nowhere is a Transport without other nodes.
type nowhere struct {
	send func(m raft.Message, file io.Reader) error // sends a snapshot
}

func (nowhere) Start(*Node)              {}
func (nowhere) Send([]raft.Message)      {}
func (nowhere) SetMembers([]raft.Member) {}
func (t nowhere) SendSnapshot(_ context.Context, m raft.Message, _ int64, file io.Reader) error {
	return t.send(m, file)
}

// testStorage is a Storage with a log from the test and snapshots in memory.
type testStorage struct {
	Log
	*snapshot.Store
	state raft.PersistentState
}

func (s testStorage) PersistentState() raft.PersistentState { return s.state }

// start runs the node n1. By default n1 is the only member.
func start(t *testing.T, change func(*Config, *testStorage)) *Node {
	t.Helper()
	snapshots, err := snapshot.Open(faultfs.NewMem(), "snapshots")
	if err != nil {
		t.Fatal(err)
	}
	s := &testStorage{Log: &gatedLog{}, Store: snapshots, state: rafttest.InitialState(1)}
	config := Config{
		ID: 1, Address: "n1:8000", Transport: nowhere{}, StateMachine: &nodetest.Machine{},
		TickEvery: time.Millisecond, Raft: raft.Config{ElectionTicks: 5}, SnapshotEntries: -1, SnapshotBytes: -1, SnapshotBytesMin: -1,
		Logger: slog.New(slog.DiscardHandler),
	}
	if change != nil {
		change(&config, s)
	}
	if config.Storage == nil {
		config.Storage = s
	}
	n, err := Start(config)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// startLone starts a cluster of one node and waits until the node leads. A test that blocks the disk needs a long election
// timeout, because a leader steps down if its disk hangs for longer than this timeout.
func startLone(t *testing.T, log *gatedLog, electionTicks int) *Node {
	t.Helper()
	n := start(t, func(c *Config, s *testStorage) { c.Raft.ElectionTicks, s.Log = electionTicks, log })
	await(t, "the node leads", leads(n))
	return n
}

func within(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	t.Cleanup(cancel)
	return ctx
}

// await polls until the condition holds, or fails the test after a deadline.
func await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	ctx := within(t)
	poll := time.NewTicker(time.Millisecond)
	defer poll.Stop()
	for !condition() {
		select {
		case <-ctx.Done():
			t.Fatalf("condition not met within 20 s: %s", what)
		case <-poll.C:
		}
	}
}

func leads(n *Node) func() bool {
	return func() bool { s := n.Status(); return s.Role == raft.Leader && s.Commit == s.Last }
}

func TestProposalsShareAnFsync(t *testing.T) {
	log := &gatedLog{}
	n := startLone(t, log, 1500) // a long election timeout, so that the leader does not step down while the test blocks its disk
	defer n.Stop()
	gate := make(chan struct{})
	open := sync.OnceFunc(func() { close(gate) })
	defer open() // if the test fails early, Stop must not wait for the blocked disk
	log.mu.Lock()
	log.gate = gate
	log.mu.Unlock()
	before, syncs := log.counts()
	const proposals = 100
	var done sync.WaitGroup
	for range proposals {
		done.Go(func() {
			if _, err := n.Propose(within(t), []byte("x")); err != nil {
				t.Error(err)
			}
		})
	}
	await(t, "all proposals are in the log", func() bool { s := n.Status(); return s.Last-s.Commit == proposals })
	open()
	done.Wait()
	entries, after := log.counts()
	if entries-before != proposals || after-syncs > 10 {
		t.Fatalf("%d proposals made %d entries and %d fsyncs; want one entry for each proposal and at most 10 fsyncs",
			proposals, entries-before, after-syncs)
	}
}

func TestACommandThatFitsIntoNoMessageIsRefused(t *testing.T) {
	n := startLone(t, &gatedLog{}, 10)
	defer n.Stop()
	if _, err := n.Propose(within(t), make([]byte, CommandBytesMax+1)); err == nil || errors.Is(err, ErrUnknown) {
		t.Errorf("Propose returned the error %v, want an error that says that the command is too large", err)
	}
}

// After a failed fsync the node reports the error, acknowledges no proposal, and never calls the log again.
func TestAfterAFailedSyncTheNodeAcknowledgesNothing(t *testing.T) {
	log := &gatedLog{}
	n := startLone(t, log, 5)
	broken := errors.New("input/output error")
	log.mu.Lock()
	log.fail = broken
	log.mu.Unlock()
	result := make(chan error, 1)
	go func() {
		_, err := n.Propose(within(t), []byte("x"))
		result <- err
	}()
	select {
	case err := <-n.Failed():
		if !errors.Is(err, broken) {
			t.Fatalf("Failed returned %v, want the error of the fsync", err)
		}
	case <-within(t).Done():
		t.Fatal("the node did not report the failed fsync")
	}
	_, syncs := log.counts()
	n.Stop()
	if err := <-result; !errors.Is(err, ErrUnknown) {
		t.Fatalf("the proposer got %v, want ErrUnknown", err)
	}
	if _, after := log.counts(); after != syncs {
		t.Fatalf("after the failed fsync, the node called Sync %d more times, want no call", after-syncs)
	}
}

// While the disk is full, the node acknowledges no proposals and reports the error in its status. When there is space again,
// the node acknowledges the waiting proposals.
func TestNodeWaitsUntilAFullDiskHasSpace(t *testing.T) {
	log := &gatedLog{}
	n := startLone(t, log, 5)
	defer n.Stop()
	setFail := func(err error) {
		log.mu.Lock()
		defer log.mu.Unlock()
		log.fail = err
	}
	setFail(fmt.Errorf("sync: %w", wal.ErrFull))
	result := make(chan error, 1)
	go func() {
		_, err := n.Propose(within(t), []byte("x"))
		result <- err
	}()
	await(t, "the status says that the disk is full", func() bool { return errors.Is(n.Status().DiskErr, wal.ErrFull) })
	select {
	case err := <-result:
		if !errors.Is(err, ErrUnknown) {
			t.Fatalf("while the disk was full, the proposer got %v, want no answer or ErrUnknown", err)
		}
	default:
	}
	setFail(nil)
	await(t, "the disk error is gone", func() bool { return n.Status().DiskErr == nil })
	await(t, "the node leads again", leads(n))
	if _, err := n.Propose(within(t), []byte("y")); err != nil {
		t.Fatal(err)
	}
}

// The entry may still be committed after the caller's context has ended.
func TestProposalWhoseContextEndsGetsErrUnknown(t *testing.T) {
	log := &gatedLog{}
	n := startLone(t, log, 5)
	gate := make(chan struct{})
	log.mu.Lock()
	log.gate = gate
	log.mu.Unlock()
	ctx, cancel := context.WithCancel(context.Background())
	result := make(chan error, 1)
	go func() {
		_, err := n.Propose(ctx, []byte("x"))
		result <- err
	}()
	await(t, "the entry is in the log", func() bool { s := n.Status(); return s.Last > s.Commit })
	cancel()
	if err := <-result; !errors.Is(err, ErrUnknown) {
		t.Fatalf("the proposer got %v, want ErrUnknown", err)
	}
	close(gate)
	n.Stop()
}

func TestStoppedNodeRefusesEveryCall(t *testing.T) {
	n := startLone(t, &gatedLog{}, 5)
	n.Stop()
	n.Stop() // a second call has no effect
	if _, err := n.Propose(within(t), []byte("x")); !errors.Is(err, ErrStopped) {
		t.Errorf("after Stop, Propose returned %v, want ErrStopped", err)
	}
	if _, err := n.ReadIndex(within(t)); !errors.Is(err, ErrStopped) {
		t.Errorf("after Stop, ReadIndex returned %v, want ErrStopped", err)
	}
	if err := n.WaitApplied(within(t), 1); !errors.Is(err, ErrStopped) {
		t.Errorf("after Stop, WaitApplied returned %v, want ErrStopped", err)
	}
	if _, err := n.ChangeMembership(within(t), raft.Change{}); !errors.Is(err, ErrStopped) {
		t.Errorf("after Stop, ChangeMembership returned %v, want ErrStopped", err)
	}
}

// The test sends an append from a second leader of the same term, and an append after an entry that does not exist.
func TestANodeSurvivesMessagesThatNoCorrectNodeSends(t *testing.T) {
	n := startLone(t, &gatedLog{}, 5)
	defer n.Stop()
	for _, m := range []raft.Message{
		{Type: raft.MsgAppend, Cluster: 7, From: 2, To: 1, Term: n.Status().Term},
		{Type: raft.MsgAppend, Cluster: 7, From: 2, To: 1, Term: n.Status().Term + 1, Entries: []raft.Entry{{Index: 9, Term: 1}}},
	} {
		n.Step(m)
	}
	if _, err := n.Propose(within(t), []byte("x")); err != nil {
		t.Fatal(err)
	}
}
