package node

import (
	"time"

	"raftlab/node/driver"
)

// Writes to an open file succeed after the file was deleted (unlink(2)), so a node must look for its files. A node without its log leaves
// the cluster, but keeps running, because its memory may have the last copy of the data.

const filesCheckEvery = time.Second

// checkedStorage is a Storage that notices the loss of its files; see wal.Log.CheckFiles.
type checkedStorage interface{ CheckFiles() error }

// leaveIfFilesLost reports whether the files of the log are lost. Only Node.write may call it.
func (n *Node) leaveIfFilesLost() bool {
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
	n.logger.Error("this node acknowledges nothing more", "error", err)
	n.post((*driver.Driver).Exclude)
	return true
}

// watchFile takes the latest snapshot again if its file disappears. The log lacks the entries before it, so the node could not restart.
func (m *snapshotManager) watchFile() {
	every := time.NewTicker(filesCheckEvery)
	defer every.Stop()

	for {
		select {
		case <-every.C:
		case <-m.context.Done():
			return
		}

		s, exists := m.store.Latest()
		if !exists || m.node.lostFiles.Load() != nil {
			continue
		}
		file, _, err := m.store.Raw(s)
		if err != nil {
			m.replaceIfLost(s, err)
			continue
		}
		_ = file.Close()
	}
}
