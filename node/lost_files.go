package node

import (
	"fmt"
	"time"

	"raftlab/node/internal/audit"
	"raftlab/node/internal/driver"
	"raftlab/node/internal/wal"
)

// Writes to an open file succeed after the file was deleted (unlink(2)), so a node must look for its files. A node without its log leaves
// the cluster, but keeps running, because its memory may have the last copy of the data.

const filesCheckEvery = time.Second

// checkedStorage is a Storage that notices the loss of its files; see wal.Log.CheckFiles.
type checkedStorage interface{ CheckFiles() error }

// leaveIfFilesLost reports whether the files of the log are lost. Only Node.write may call it.
func (n *Node) leaveIfFilesLost() bool {
	audit.Ran(audit.LogFiles)
	storage, ok := n.storage.(checkedStorage)
	if !ok {
		return false
	}
	err := storage.CheckFiles()
	if err == nil {
		return false
	}

	n.lostFiles.Store(&err)
	n.events.publish(err.Error())
	n.logger.Error("this node has stopped acknowledging writes", "error", err)
	n.post((*driver.Driver).Exclude)
	return true
}

// filesAreBack replaces the advice of wal.ErrLost, which would lead to a needless restore. Other nodes look for the words "has lost files".
type filesAreBack struct{}

func (filesAreBack) Error() string {
	return "the data directory has lost files temporarily, and they are back: restart this node with the same directory"
}

func (filesAreBack) Unwrap() error { return wal.ErrLost }

// followLostFiles keeps the reason up to date until the node stops. Only Node.write may call it, after leaveIfFilesLost.
func (n *Node) followLostFiles() {
	every := time.NewTicker(filesCheckEvery)
	defer every.Stop()

	for {
		select {
		case <-every.C:
		case <-n.stop:
			return
		}

		err := n.storage.(checkedStorage).CheckFiles()
		if err == nil {
			err = n.snapshots.checkReturned()
		}
		before := *n.lostFiles.Swap(&err)
		if err.Error() != before.Error() {
			n.events.publish(err.Error())
			n.logger.Error("this node is still not acknowledging writes", "error", err)
		}
	}
}

// checkReturned returns filesAreBack only if the directory of the snapshots has its files too, which the node no longer writes again.
func (m *snapshotManager) checkReturned() error {
	if m.node.lineage != nil && m.node.lineage.IsMissing() {
		return fmt.Errorf("%w: the lineage file is missing", wal.ErrLost)
	}

	s, exists := m.store.Latest()
	if !exists {
		return filesAreBack{}
	}
	file, _, err := m.store.Raw(s)
	if err != nil {
		return fmt.Errorf("%w: %w", wal.ErrLost, err)
	}
	_ = file.Close()
	return filesAreBack{}
}

// watchFiles writes the files in the directory of the snapshots again if they disappear.
func (m *snapshotManager) watchFiles() {
	every := time.NewTicker(filesCheckEvery)
	defer every.Stop()

	for {
		select {
		case <-every.C:
		case <-m.context.Done():
			return
		}

		audit.Ran(audit.SnapshotFiles)
		if m.node.lostFiles.Load() == nil {
			m.replaceMissingSnapshot()
			m.node.replaceMissingLineage()
		}
	}
}

// replaceMissingSnapshot saves the next start, because the log lacks the entries before the snapshot.
func (m *snapshotManager) replaceMissingSnapshot() {
	s, exists := m.store.Latest()
	if !exists {
		return
	}

	file, _, err := m.store.Raw(s)
	if err != nil {
		m.replaceIfLost(s, err)
		return
	}
	_ = file.Close()
}

// replaceMissingLineage saves the next start, at which the other members would take the directory for an older copy.
func (n *Node) replaceMissingLineage() {
	if n.lineage == nil || !n.lineage.IsMissing() {
		return
	}

	err := n.lineage.Rewrite()
	if err != nil {
		n.logger.Error("the lineage file was deleted and cannot be rewritten: the other nodes would reject this node after a restart", "error", err)
		return
	}
	n.logger.Warn("the lineage file was deleted; rewrote it from memory")
}
