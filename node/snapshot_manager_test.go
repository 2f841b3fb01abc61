package node

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/internal/node/faultfs"
	"raftlab/node/internal/driver"
	"raftlab/node/internal/snapshot"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
	"raftlab/raft/rafttest"
)

// Raft may request a newer snapshot while an older one is being sent. If the node dropped the request for the newer snapshot,
// the follower would never catch up.
func TestSnapshotRequestedDuringATransferIsSentNext(t *testing.T) {
	entered, release := make(chan raft.Index), make(chan error)
	data := rafttest.InitialState(1).Entries[0].Data
	n := start(t, func(c *Config, _ *testStorage) {
		c.Transport = nowhere{send: func(m raft.Message, _ io.Reader) error {
			entered <- m.Index
			return <-release
		}}
	})
	defer n.Stop()
	await(t, "the node leads", leads(n))
	// sendTo requests the transfer of a new snapshot, as Raft does.
	sendTo := func(to raft.ID) raft.Index {
		t.Helper()
		if _, err := n.Propose(within(t), []byte("x")); err != nil {
			t.Fatal(err)
		}
		index, err := n.TakeSnapshot(within(t))
		if err != nil {
			t.Fatal(err)
		}
		asked := make(chan struct{})
		n.post(func(d *driver.Driver) {
			s := d.Raft().Snapshot()
			n.snapshots.Send(raft.Message{Type: raft.MsgSnapshot, To: to, Index: s.Index, LogTerm: s.Term,
				Entries: []raft.Entry{{Type: raft.EntryConfiguration, Index: s.ConfigurationIndex, Data: data}}})
			close(asked)
		})
		<-asked
		return index
	}
	take := func(want raft.Index) {
		t.Helper()
		select {
		case got := <-entered:
			if got != want {
				t.Fatalf("the node sends the snapshot up to entry %d, want %d", got, want)
			}
		case <-within(t).Done():
			t.Fatalf("the snapshot up to entry %d was not sent", want)
		}
	}
	first := sendTo(2)
	take(first)
	second := sendTo(2)
	release <- nil
	take(second)
	third := sendTo(2)
	release <- errors.New("broken")
	take(third)
	release <- nil
}

// A newer snapshot can replace the requested one before its transfer begins. The leader must then send the newer snapshot.
func TestAFollowerGetsTheSnapshotThatReplacedTheRequestedOne(t *testing.T) {
	var sent atomic.Uint64 // last entry of the latest snapshot that was sent
	transfer, end := context.WithCancel(within(t))
	n := start(t, func(c *Config, _ *testStorage) {
		c.Raft.ElectionTicks = 100 // so that the leader does not step down on a busy machine
		c.Transport = nowhere{send: func(m raft.Message, _ io.Reader) error { sent.Store(uint64(m.Index)); <-transfer.Done(); return nil }}
	})
	defer n.Stop()
	await(t, "the node leads", leads(n))
	learner := raft.Change{Type: raft.AddLearner, Member: raft.Member{ID: 2, Address: "n2:8000"}}
	if _, err := n.ChangeMembership(within(t), learner); err != nil {
		t.Fatal(err)
	}
	for _, afterSnapshot := range []func(*driver.Driver){
		func(d *driver.Driver) { // n2 has an empty log and refuses an append, so Raft requests the first snapshot
			p, _ := d.Raft().Progress(2)
			d.Deliver([]raft.Message{{Type: raft.MsgAppendReply, Cluster: 7, From: 2, To: 1, Term: d.Raft().Term(), Index: p.Next - 1, Reject: true}})
		},
		func(d *driver.Driver) { d.SnapshotSent(2, errors.New("broken")) }, // Raft requests the second snapshot during the first transfer
		func(*driver.Driver) {}, // the third snapshot replaces the second
	} {
		_, err := n.Propose(within(t), []byte("x"))
		_, stopped := ask(within(t), n, nil, func(d *driver.Driver, answer func(struct{}, error)) {
			d.Compact(func() { afterSnapshot(d); answer(struct{}{}, nil) })
		})
		if err := errors.Join(err, stopped); err != nil {
			t.Fatal(err)
		}
		await(t, "the first transfer has begun", func() bool { return sent.Load() > 0 })
	}
	end()
	newest, _ := n.snapshots.store.Latest()
	await(t, "the leader sends the newest snapshot", func() bool { return sent.Load() == uint64(newest.Index) })
}

// startFollower starts the node n1, which follows n2 in term 4 and has committed two entries. The node stores its snapshots in fsys.
func startFollower(t *testing.T, fsys vfs.FS) (*Node, *snapshot.Store) {
	t.Helper()
	store, err := snapshot.Open(fsys, "snapshots")
	if err != nil {
		t.Fatal(err)
	}
	n := start(t, func(c *Config, s *testStorage) {
		c.Raft.ElectionTicks, s.Store, s.state = 1<<30, store, rafttest.InitialState(3)
		s.state.HardState.Term, s.state.Entries = 4, append(s.state.Entries, raft.Entry{Term: 4, Index: 2})
	})
	t.Cleanup(n.Stop)
	n.Step(raft.Message{Type: raft.MsgAppend, Cluster: 7, From: 2, To: 1, Term: 4, Index: 2, LogTerm: 4, Commit: 2})
	await(t, "the node follows n2", func() bool { return n.Status().Leader == 2 && n.Status().Commit == 2 })
	return n, store
}

// receiveSnapshot sends the node n1 a snapshot with the given state and last entry.
func receiveSnapshot(ctx context.Context, t *testing.T, n *Node, from raft.ID, term raft.Term, index raft.Index, state string) error {
	t.Helper()
	m := raft.Message{Type: raft.MsgSnapshot, Cluster: 7, From: from, To: 1, Term: term, Index: index, LogTerm: 4,
		Entries: []raft.Entry{{Type: raft.EntryConfiguration, Index: 1, Data: rafttest.InitialState(3).Entries[0].Data}}}
	s, err := driver.DescribedSnapshot(m)
	if err != nil {
		t.Fatal(err)
	}
	theirs, err := snapshot.Open(faultfs.NewMem(), "snapshots")
	if err != nil {
		t.Fatal(err)
	}
	write := func(w io.Writer) error { _, err := io.WriteString(w, state); return err }
	if err := theirs.Take(s, write); err != nil {
		t.Fatal(err)
	}
	body, _, err := theirs.Raw(s)
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	return n.ReceiveSnapshot(ctx, m, body)
}

// A node must not store a snapshot that Raft refuses or that has a wrong state, because at the next start the snapshot would
// replace the log.
func TestRefusedSnapshotIsNotStored(t *testing.T) {
	n, store := startFollower(t, faultfs.NewMem())
	receive := func(from raft.ID, term raft.Term, index raft.Index, state string) error {
		t.Helper()
		return receiveSnapshot(within(t), t, n, from, term, index, state)
	}
	const nine = `{"Applied":9,"Values":["x"]}`
	for name, err := range map[string]error{
		"an unknown sender":                         receive(9, 4, 9, nine),
		"an old term":                               receive(2, 3, 9, nine),
		"no new entries":                            receive(2, 4, 2, `{"Applied":2}`),
		"bytes that are not a state":                receive(2, 4, 9, "no state"),
		"a state that ends at entry 8 instead of 9": receive(2, 4, 9, `{"Applied":8}`),
		"an impossible index":                       receive(2, 4, 1<<63, nine),
	} {
		if err == nil {
			t.Errorf("ReceiveSnapshot accepted a snapshot with %s, want an error", name)
		}
	}
	if s, ok := store.Latest(); ok || n.Status().Snapshot != 0 {
		t.Fatalf("the node stored the refused snapshot %v", s)
	}
	if err := receive(2, 4, 9, nine); err != nil {
		t.Fatal(err)
	}
	await(t, "the snapshot of the leader is stored", func() bool { s, _ := store.Latest(); return s.Index == 9 })
	await(t, "the snapshot of the leader is applied", func() bool { return n.Status().Applied == 9 })
}

// If the leader dies after it has sent the whole snapshot, the transfer ends with an error. Raft may accept the snapshot later, and
// then the node needs the file.
func TestAReceivedSnapshotIsInstalledAfterItsSenderDies(t *testing.T) {
	ctx, cancel := context.WithCancel(within(t))
	var n *Node
	release := make(chan struct{})
	n, store := startFollower(t, faultfs.Hook{FS: faultfs.NewMem(), Before: func(op faultfs.Op, _ string) error {
		if op == faultfs.OpCreate { // the node has begun to store the snapshot
			n.post(func(*driver.Driver) { <-release }) // delays the delivery to Raft
			cancel()
		}
		return nil
	}})
	if err := receiveSnapshot(ctx, t, n, 2, 4, 9, `{"Applied":9}`); !errors.Is(err, context.Canceled) {
		t.Errorf("ReceiveSnapshot returned %v, want the error of the cancelled context", err)
	}
	close(release)
	await(t, "the snapshot is installed", func() bool { s, _ := store.Latest(); return s.Index == 9 && n.Status().Applied == 9 })
}

// The follower fails after it has received the whole snapshot, but before it has published the file. The storage
// of this test is no LineageKeeper, so the leader does not learn that the follower has restarted.
func TestAFollowerThatFailsBeforeItInstallsASnapshotGetsTheSnapshotAgain(t *testing.T) {
	w := &wires{nodes: map[raft.ID]*Node{}}
	leader := start(t, func(c *Config, _ *testStorage) { c.Transport, c.Raft.ElectionTicks = wire{w, 1}, 100 })
	t.Cleanup(leader.Stop)
	w.connect(1, leader)
	await(t, "the node leads", leads(leader))
	learner := raft.Change{Type: raft.AddLearner, Member: raft.Member{ID: 2, Address: "n2:8000"}}
	if _, err := leader.ChangeMembership(within(t), learner); err != nil {
		t.Fatal(err)
	}
	if _, err := ask(within(t), leader, nil, func(d *driver.Driver, answer func(struct{}, error)) {
		d.Compact(func() { answer(struct{}{}, nil) })
	}); err != nil {
		t.Fatal(err)
	}
	disk := faultfs.NewMem()
	startLearner := func(fsys vfs.FS) *Node {
		store, err := snapshot.Open(fsys, "snapshots")
		if err != nil {
			t.Fatal(err)
		}
		n := start(t, func(c *Config, s *testStorage) {
			c.ID, c.Address, c.Transport, c.Raft.ElectionTicks = 2, "n2:8000", wire{w, 2}, 100
			s.Store, s.state = store, raft.PersistentState{HardState: raft.HardState{Cluster: rafttest.Cluster}}
		})
		t.Cleanup(n.Stop)
		w.connect(2, n)
		return n
	}
	follower := startLearner(faultfs.Hook{FS: disk, Before: func(op faultfs.Op, _ string) error {
		if op == faultfs.OpRename { // Publish renames the staged file
			return syscall.EIO
		}
		return nil
	}})
	select {
	case <-follower.Failed():
	case <-within(t).Done():
		t.Fatal("the follower did not try to install a snapshot")
	}
	follower.Stop()
	follower = startLearner(disk)
	await(t, "the restarted follower has installed the snapshot", func() bool { return follower.Status().Applied >= leader.Status().Snapshot })
}

// On a full disk a snapshot fails every second. The node must not log the same error every second.
func TestARepeatedFailureIsLoggedOnce(t *testing.T) {
	var full atomic.Bool
	store, err := snapshot.Open(faultfs.Hook{FS: faultfs.NewMem(), Before: func(op faultfs.Op, _ string) error {
		if op == faultfs.OpWrite && full.Load() {
			return syscall.ENOSPC
		}
		return nil
	}}, "snapshots")
	if err != nil {
		t.Fatal(err)
	}
	var log lines
	n := start(t, func(c *Config, s *testStorage) {
		c.Logger, s.Store = slog.New(slog.NewTextHandler(&log, nil)), store
	})
	defer n.Stop()
	await(t, "the node leads", leads(n))
	for want := 1; want <= 2; want++ {
		if _, err := n.Propose(within(t), []byte("x")); err != nil {
			t.Fatal(err)
		}
		full.Store(true)
		for range 5 {
			if _, err := n.TakeSnapshot(within(t)); !errors.Is(err, syscall.ENOSPC) {
				t.Fatalf("TakeSnapshot returned %v, want ENOSPC", err)
			}
		}
		full.Store(false)
		if _, err := n.TakeSnapshot(within(t)); err != nil {
			t.Fatal(err)
		}
		if got := log.count("cannot take snapshot"); got != 1 {
			t.Errorf("the node logged %d lines about failed snapshots after round %d of five failures; want 1, because the node logs the same error at most once a minute", got, want)
		}
	}
}

type lines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *lines) count(what string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), what)
}

func TestBackupContainsAllWritesAcknowledgedBeforeTheRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		writing, release := make(chan struct{}), make(chan struct{})
		first := true
		store, err := snapshot.Open(faultfs.Hook{FS: faultfs.NewMem(), Before: func(op faultfs.Op, _ string) error {
			if op == faultfs.OpWrite && first {
				first = false
				close(writing)
				<-release
			}
			return nil
		}}, "snapshots")
		if err != nil {
			t.Fatal(err)
		}
		n := start(t, func(_ *Config, s *testStorage) { s.Store = store })
		defer n.Stop()
		await(t, "the node leads", leads(n))
		propose := func(value string) {
			t.Helper()
			if _, err := n.Propose(within(t), []byte(value)); err != nil {
				t.Fatal(err)
			}
		}
		propose("early")
		taken := make(chan error, 1)
		go func() { _, err := n.TakeSnapshot(within(t)); taken <- err }()
		<-writing
		propose("late") // acknowledged, but not in the snapshot that is being written
		var file io.ReadCloser
		saved := make(chan error, 1)
		go func() {
			var err error
			_, file, _, err = n.Backup(within(t), within(t))
			saved <- err
		}()
		synctest.Wait() // until TakeSnapshot and Backup wait for the snapshot
		close(release)
		if err := errors.Join(<-taken, <-saved); err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		if _, err := snapshot.Decode(file, func(_ raft.Snapshot, state io.Reader) error {
			text, err := io.ReadAll(state)
			if !strings.Contains(string(text), "late") {
				t.Errorf("the backup lacks an acknowledged write: %s", text)
			}
			return err
		}); err != nil {
			t.Error(err)
		}
	})
}

func TestALargeSnapshotMayTakeHoursOnASlowLink(t *testing.T) {
	const size, bytesPerSecond = 64 << 30, 1 << 20
	if limit, needs := snapshotSendTimeout(size), size/bytesPerSecond*time.Second; limit < needs {
		t.Errorf("a transfer of 64 GiB ends after %v, but a link with 1 MiB/s needs %v", limit, needs)
	}
}
