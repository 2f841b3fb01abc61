package node

import (
	"errors"
	"io"
	"math/rand/v2"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/snapshot"
	"raftlab/raft"
)

// snapshotCheckEvery is the average time between two checks of the latest snapshot.
const snapshotCheckEvery = 24 * time.Hour

// checkDaily reads the latest snapshot about once a day. If the file is damaged, the node takes the snapshot again while it still has the
// state in memory. Otherwise the damage would show only at the next start, when it is too late.
func (m *snapshotManager) checkDaily(seed uint64) {
	random := rand.New(rand.NewPCG(seed, uint64(m.node.self))) // so that the nodes of a cluster do not read at the same time
	for {
		wait, cancel := m.node.clock.WithTimeout(m.context, snapshotCheckEvery/2+time.Duration(random.Int64N(int64(snapshotCheckEvery))))
		<-wait.Done()
		cancel()
		if m.context.Err() != nil {
			return
		}
		m.check()
	}
}

func (m *snapshotManager) check() {
	if s, ok := m.store.Latest(); ok {
		m.replaceIfLost(s, m.verify(s))
	}
}

// replaceIfLost takes a new snapshot if err means that the file of the latest snapshot is lost.
func (m *snapshotManager) replaceIfLost(s raft.Snapshot, err error) bool {
	if !snapshot.IsLost(err) {
		return false
	}
	m.node.logger.Warn("the latest snapshot is damaged; retaking it from memory", "index", s.Index, "error", err)
	m.node.post((*driver.Driver).SnapshotLost)
	return true
}

// verify reads the whole file of a snapshot and returns an error if the file is damaged.
func (m *snapshotManager) verify(s raft.Snapshot) error {
	file, _, err := m.store.Raw(s)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, stoppableReader{file, m.context})
	return errors.Join(err, file.Close())
}
