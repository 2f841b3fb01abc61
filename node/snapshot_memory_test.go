package node

import (
	"io"
	"log/slog"
	"testing"
	"testing/synctest"

	"raftlab/node/internal/snapshot"
	"raftlab/raft"
)

// discardingStore keeps no snapshot.
type discardingStore struct{ SnapshotStore }

func (discardingStore) Take(_ raft.Snapshot, write func(io.Writer) error) error {
	return write(io.Discard)
}

func (discardingStore) Read(raft.Snapshot) (io.ReadCloser, error) { return nil, snapshot.ErrNotExist }

func TestWithAMemoryBudgetNoSnapshotIsLoadedWhileAFrozenStateIsInMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &Node{logger: slog.New(slog.DiscardHandler), stop: make(chan struct{})}
		m := newSnapshotManager(n, &Config{Transport: nowhere{}, Memory: MemoryBudget{State: 1}})
		m.store = discardingStore{}
		written, opened := make(chan struct{}), make(chan struct{}, 1)
		m.Take(raft.Snapshot{Index: 1}, func(io.Writer) error {
			<-written
			return io.ErrShortWrite // a failed write frees the state too
		})
		go func() {
			m.Read(raft.Snapshot{Index: 2})
			opened <- struct{}{}
		}()
		if synctest.Wait(); len(opened) > 0 {
			t.Error("the node begins to load the snapshot of the leader while it still writes its old state")
		}
		close(written)
		<-opened
	})
}
