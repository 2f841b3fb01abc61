package node

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/lineage"
	"raftlab/node/internal/snapshot"
	"raftlab/raft"
)

// snapshotSendTimeout limits the duration of one snapshot transfer. A member with a hung disk reports forever that it is busy, so
// without a limit the transfer might never end. The limit allows a link with only 10 kB/s.
func snapshotSendTimeout(size int64) time.Duration {
	return 30*time.Minute + time.Duration(size)*(time.Second/10_000)
}

// snapshotManager implements driver.Snapshots for a Node. Each write and each transfer of a snapshot has its own goroutine.
type snapshotManager struct {
	node    *Node
	store   SnapshotStore
	send    func(ctx context.Context, m raft.Message, size int64, file io.Reader) error // Transport.SendSnapshot
	context context.Context
	cancel  context.CancelFunc

	oneState bool           // the memory has room for only one state
	frozen   sync.WaitGroup // writes of snapshots, each of which keeps a state in memory

	mu      sync.Mutex
	taken   time.Time // when the latest snapshot was written or received
	size    int64     // file size of the latest snapshot in bytes
	sending driver.SnapshotQueue
}

func newSnapshotManager(n *Node, config *Config) *snapshotManager {
	m := &snapshotManager{node: n, store: config.Storage, send: config.Transport.SendSnapshot, sending: driver.SnapshotQueue{}}
	m.oneState = config.Memory.State > 0
	m.context, m.cancel = context.WithCancel(context.Background())
	return m
}

// Take implements driver.Snapshots.
func (m *snapshotManager) Take(s raft.Snapshot, write func(io.Writer) error) {
	m.frozen.Add(1)
	m.node.done.Go(func() {
		m.node.rememberLevel()
		began := time.Now()
		err := m.store.Take(s, func(to io.Writer) error { return write(stoppableWriter{to, m.context}) })
		write = nil // frees the frozen state
		m.frozen.Done()
		switch {
		case errors.Is(err, ErrStopped):
			m.node.logger.Info("snapshot abandoned: node is stopping", "index", s.Index)
		case err != nil:
			m.node.logger.Error("cannot take snapshot", "index", s.Index, "error", err)
		default:
			m.node.logger.Info("snapshot taken", "index", s.Index, "bytes", m.recordSize(s), "took", time.Since(began))
		}
		m.node.post(func(d *driver.Driver) { d.SnapshotDone(s, err) })
	})
}

// stoppableWriter returns an error once the node stops, so that Stop does not wait for a large snapshot.
type stoppableWriter struct {
	io.Writer
	context context.Context
}

func (w stoppableWriter) Write(b []byte) (int, error) {
	if w.context.Err() != nil {
		return 0, ErrStopped
	}
	return w.Writer.Write(b)
}

// stoppableReader returns an error once the node stops.
type stoppableReader struct {
	io.Reader
	context context.Context
}

func (r stoppableReader) Read(b []byte) (int, error) {
	if r.context.Err() != nil {
		return 0, ErrStopped
	}
	return r.Reader.Read(b)
}

// recordSize stores the time and the size of the latest snapshot for SnapshotStat, and returns the size.
func (m *snapshotManager) recordSize(s raft.Snapshot) int64 {
	file, size, err := m.store.Raw(s)
	if err != nil {
		return 0
	}
	_ = file.Close()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.taken, m.size = time.Now(), size
	return size
}

// Send implements driver.Snapshots. Send transfers one snapshot at a time to each member.
func (m *snapshotManager) Send(message raft.Message) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.sending.Begin(message) {
		return
	}
	m.node.done.Go(func() {
		for next := &message; next != nil; next = m.nextFor(message.To) {
			err := m.sendOne(*next)
			m.node.post(func(d *driver.Driver) { d.SnapshotSent(message.To, err) })
		}
	})
}

// nextFor returns the next snapshot message for this member, or nil if none waits or the node stops.
func (m *snapshotManager) nextFor(to raft.ID) *raft.Message {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.context.Err() != nil {
		delete(m.sending, to)
		return nil
	}
	return m.sending.Next(to)
}

// sendOne sends a snapshot. After a failed transfer, sendOne waits for SendRetryDelay, which limits the rate of retries. If a
// newer snapshot has replaced the file, sendOne returns at once. After a delay, the newer file might be gone too.
func (m *snapshotManager) sendOne(message raft.Message) error {
	began := time.Now()
	size, err := m.sendFile(message)
	if err == nil {
		m.node.logger.Info("snapshot sent", "to", message.To, "index", message.Index, "bytes", size, "took", time.Since(began))
		return nil
	}
	if m.context.Err() != nil || errors.Is(err, snapshot.ErrNotExist) {
		return err // the node is stopping, or a newer snapshot has replaced the file
	}
	m.node.logger.Warn("cannot send snapshot", "peer", message.To, "index", message.Index, "error", err)
	wait := time.NewTimer(driver.SendRetryDelay)
	defer wait.Stop()
	select {
	case <-wait.C:
	case <-m.context.Done():
	}
	return err
}

func (m *snapshotManager) sendFile(message raft.Message) (int64, error) {
	s, err := driver.DescribedSnapshot(message)
	if err != nil {
		return 0, err
	}
	file, size, err := m.store.Raw(s)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(m.context, snapshotSendTimeout(size))
	defer cancel()
	return size, errors.Join(m.send(ctx, message, size, file), file.Close())
}

// Read implements driver.Snapshots. SizedMachine.Unload cannot free a state that this node still writes to a snapshot, so Read waits for
// that write. Only the Applier calls Take and Read, so no other write begins before the load.
func (m *snapshotManager) Read(s raft.Snapshot) (io.ReadCloser, error) {
	if m.oneState {
		m.frozen.Wait()
	}

	state, err := m.store.Read(s)
	if errors.Is(err, snapshot.ErrNotExist) {
		m.node.logger.Info("snapshot not loaded: a newer one has replaced it", "index", s.Index)
	}
	return state, err
}

func (m *snapshotManager) publish(s raft.Snapshot) error {
	err := m.store.Publish(s)
	if err == nil {
		m.recordSize(s)
	}
	return err
}

// ReceiveSnapshot stages the snapshot file that a leader sends, and then passes the message m to Raft. If Raft accepts the snapshot,
// ReceiveSnapshot waits until the state machine has loaded it. If the node stops earlier, the next start deletes the staged file. The
// leader then needs an error, because it sends the snapshot again only after an error.
func (n *Node) ReceiveSnapshot(ctx context.Context, m raft.Message, file io.Reader) error {
	if n.outdated.Load() != nil {
		return lineage.ErrOutdated
	}
	_, err := ask(ctx, n, nil, func(d *driver.Driver, answer func(struct{}, error)) { answer(struct{}{}, d.Raft().CheckSnapshot(m)) })
	if err != nil {
		return err
	}
	n.rememberLevel()
	if err := driver.StageSnapshot(n.snapshots.store, m, n.machine, file); err != nil {
		return err
	}
	_, err = ask(ctx, n, nil, func(d *driver.Driver, answer func(raft.Index, error)) {
		if d.DeliverSnapshot(m) {
			d.WaitApplied(m.Index, func() bool { return ctx.Err() != nil }, answer)
			return
		}
		n.done.Go(func() { n.snapshots.store.Discard(raft.Snapshot{Index: m.Index, Term: m.LogTerm}) })
		answer(0, nil)
	})
	return err
}

// SnapshotStat describes the latest snapshot. If the node has taken or received no snapshot since its start, ok is false.
func (n *Node) SnapshotStat() (sizeBytes int64, taken time.Time, ok bool) {
	n.snapshots.mu.Lock()
	defer n.snapshots.mu.Unlock()
	return n.snapshots.size, n.snapshots.taken, !n.snapshots.taken.IsZero()
}

// TakeSnapshot takes a snapshot now and returns the index of its last entry. If the latest snapshot already covers all applied
// entries, TakeSnapshot returns the last index of that snapshot and ErrNothingNew.
func (n *Node) TakeSnapshot(ctx context.Context) (raft.Index, error) {
	return ask(ctx, n, nil, func(d *driver.Driver, answer func(raft.Index, error)) { d.TakeSnapshot(answer) })
}

// Backup returns the file of a durable snapshot. The backup contains every write that any node acknowledged before the call of
// Backup. The context `confirm` limits only the wait for ReadIndex, and `ctx` limits the other steps.
func (n *Node) Backup(ctx, confirm context.Context) (s raft.Snapshot, file io.ReadCloser, size int64, err error) {
	index, err := n.ReadIndex(confirm)
	if err != nil {
		return s, nil, 0, err
	}
	for replaced := false; ; {
		// Repeat TakeSnapshot if it returns a snapshot that was started before ReadIndex and lacks some writes.
		covered, err := n.TakeSnapshot(ctx)
		if err != nil && !errors.Is(err, ErrNothingNew) {
			return s, nil, 0, err
		}
		if covered < index {
			continue
		}
		if s, _ = n.snapshots.store.Latest(); s.Index < index { // the node is installing a received snapshot
			if err := n.WaitApplied(ctx, covered); err != nil {
				return s, nil, 0, err
			}
			continue
		}
		err = n.snapshots.verify(s)
		if !replaced && n.snapshots.replaceIfLost(s, err) {
			replaced = true
			continue
		}
		if err == nil {
			file, size, err = n.openBackup(s)
		}
		if errors.Is(err, snapshot.ErrNotExist) {
			continue // a newer snapshot has replaced this file
		}
		return s, file, size, err
	}
}

// openBackup returns the file of a snapshot together with its origin, so that a restore knows which cluster it replaces.
func (n *Node) openBackup(s raft.Snapshot) (io.ReadCloser, int64, error) {
	file, size, err := n.snapshots.store.Raw(s)
	if err != nil {
		return nil, 0, err
	}
	origin := snapshot.Origin{Cluster: n.Status().Cluster, Level: n.usedLevel(), Guarded: n.lineage != nil && n.lineage.Guarded()}
	backup, size, err := snapshot.WithOrigin(file, size, origin)
	if err != nil {
		return nil, 0, errors.Join(err, file.Close())
	}
	return struct {
		io.Reader
		io.Closer
	}{backup, file}, size, nil
}
