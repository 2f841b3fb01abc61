package driver

import (
	"errors"
	"time"

	"raftlab/node/internal/wal"
	"raftlab/raft"
)

// Queue implements Disk. It collects log writes, so that one fsync makes all of them durable. It is not safe for concurrent
// use.
type Queue struct {
	saves []raft.Save
	drop  raft.Index // entries up to this index may be deleted when the Saves are durable
}

// Save implements Disk.
func (q *Queue) Save(s raft.Save) { q.saves = append(q.saves, s) }

// DropPrefix implements Disk.
func (q *Queue) DropPrefix(to raft.Index) { q.drop = max(q.drop, to) }

func (q *Queue) Empty() bool { return len(q.saves) == 0 && q.drop == 0 }

// Take empties the queue and returns its previous content.
func (q *Queue) Take() Queue {
	taken := *q
	*q = Queue{}
	return taken
}

// Writer writes batches to a Log. For each batch, call Append, Sync, Finish and DropCovered. One goroutine owns a Writer: in production
// Node.write, in the simulator the event loop.
type Writer struct {
	Log Log
	// Publish makes the staged snapshot of a Save the latest snapshot.
	Publish func(raft.Snapshot) error

	last  raft.HardState
	saved []raft.Save // the Saves of the current batch
	drop  raft.Index  // entries up to this index may be deleted when the batch is durable
}

// Append puts a batch into the log's buffer. dirty reports whether the log needs a sync.
func (w *Writer) Append(batch Queue) (dirty bool, err error) {
	w.drop = max(w.drop, batch.drop) // a durable snapshot covers the entries up to batch.drop
	w.saved = append(w.saved, batch.saves...)
	for i := range batch.saves {
		changed, err := w.append(&batch.saves[i])
		if err != nil {
			return false, err
		}
		dirty = dirty || changed
	}
	return dirty, nil
}

func (w *Writer) append(save *raft.Save) (dirty bool, err error) {
	hard := save.HardState
	if hard.Cluster != w.last.Cluster {
		dirty = true
		if err := w.Log.SetCluster(hard.Cluster); err != nil {
			return false, err
		}
	}
	if s := save.Snapshot; s != nil {
		dirty = true
		if err := w.Publish(*s); err != nil {
			return false, err
		}
		if err := w.Log.Reset(s.Index, s.Term); err != nil {
			return false, err
		}
		w.drop = max(w.drop, s.Index) // the snapshot covers these entries, so DropCovered may delete their log files
	}
	same := hard == w.last
	w.last = hard
	hard.Cluster = 0 // SetCluster writes the cluster id, and Append does not
	switch {
	case same && len(save.Entries) == 0:
		return dirty, nil
	case same:
		return true, w.Log.Append(nil, save.Entries)
	}
	return true, w.Log.Append(&hard, save.Entries)
}

// Sync makes the batch durable. If it returns wal.ErrFull, no part of the batch is on the disk, and the caller may call Sync
// again. After any other error the node must stop. The kernel may have dropped the unwritten pages, and the next fsync would
// succeed although data is missing ("Can applications recover from fsync failures?", ATC 2020).
func (w *Writer) Sync() error { return w.Log.Sync() }

// Finish returns the Saves of the durable batch.
func (w *Writer) Finish() []raft.Save {
	saved := w.saved
	w.saved = nil
	return saved
}

// DropCovered lets the log delete the entries that a snapshot covers, and reports whether there were any. It can take several fsyncs, so
// the caller first acknowledges the batch.
func (w *Writer) DropCovered() (dropped bool, err error) {
	if w.drop == 0 {
		return false, nil
	}
	err = w.Log.DropPrefix(w.drop)
	if errors.Is(err, wal.ErrFull) {
		return false, nil // the log has no space to record the deletion; the next batch tries again
	}
	w.drop = 0
	return err == nil, err
}

// FullDiskRetryDelay is the delay between two attempts to write to a full disk.
const FullDiskRetryDelay = 200 * time.Millisecond
