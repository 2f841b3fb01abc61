package node

import (
	"errors"
	"fmt"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/wal"
	"raftlab/raft"
)

// logQueue passes the log writes of the Driver to Node.write. logQueue implements driver.Disk.
type logQueue struct{ *Node }

func (q logQueue) Save(s raft.Save) { q.disk.put(func(queue *driver.Queue) { queue.Save(s) }) }

func (q logQueue) DropPrefix(to raft.Index) {
	q.disk.put(func(queue *driver.Queue) { queue.DropPrefix(to) })
}

// Timings receives the duration of disk operations. Every function in Timings may be nil.
type Timings struct {
	Append func(time.Duration) // time to append a batch to the log, without the fsync
	Sync   func(time.Duration) // time of the fsync
}

func (t *Timings) observe(appending, syncing time.Duration) {
	if t.Append != nil {
		t.Append(appending)
	}
	if t.Sync != nil {
		t.Sync(syncing)
	}
}

// markedLog is a Log that can prove later that its last batch was durable; see wal.Log.SyncMark.
type markedLog interface{ SyncMark() error }

// syncMarkDelay is the time after the last batch at which the node calls SyncMark. A busy node therefore never needs this fsync.
const syncMarkDelay = time.Second

// write is the goroutine that owns the log. One fsync makes all queued Saves durable.
func (n *Node) write() {
	defer n.done.Done()

	keeper := n.startHousekeeping()
	err := errors.Join(n.writeBatches(keeper), keeper.stop())
	if err != nil && !n.leaveIfFilesLost() {
		n.fail(fmt.Errorf("node: write the log: %w", err))
	}
	if n.lostFiles.Load() != nil {
		n.followLostFiles()
	}
}

// writeBatches returns nil when the node stops, or has lost its files.
func (n *Node) writeBatches(keeper *housekeeping) error {
	w := driver.Writer{Log: n.storage, Publish: n.snapshots.publish}
	pause := time.NewTimer(syncMarkDelay)
	defer pause.Stop()
	check := time.NewTicker(filesCheckEvery)
	defer check.Stop()

	for {
		select {
		case <-check.C:
			if n.leaveIfFilesLost() {
				return nil
			}
			continue
		case err := <-keeper.failed:
			return err
		case <-n.disk.wake:
		case <-pause.C:
			if log, ok := n.storage.(markedLog); ok {
				if err := log.SyncMark(); err != nil {
					return err
				}
				keeper.noteProgress()
			}
			continue
		}
		batch, stopped := n.disk.take()
		saved, err := n.writeBatch(&w, batch)
		if err != nil {
			return err
		}
		if len(saved) > 0 {
			n.inbox.put(func(in *driver.Inbox) { in.Saved = append(in.Saved, saved...) })
		}
		if err := keeper.afterBatch(&w); err != nil {
			return err
		}
		pause.Reset(syncMarkDelay) // after the syncs, or a slow disk would get another one between two batches
		if stopped {
			return nil
		}
	}
}

func (n *Node) writeBatch(w *driver.Writer, batch driver.Queue) ([]raft.Save, error) {
	began := time.Now()
	dirty, err := w.Append(batch)
	if err != nil {
		return nil, err
	}
	if dirty {
		appended := time.Now()
		if err := n.syncOrWaitForSpace(w); err != nil {
			return nil, err
		}
		n.timings.observe(appended.Sub(began), time.Since(appended))
	}
	return w.Finish(), nil
}

// syncOrWaitForSpace repeats a sync that fails because the disk is full. Meanwhile the node acknowledges no writes, and a leader
// steps down.
func (n *Node) syncOrWaitForSpace(w *driver.Writer) error {
	for waiting := false; ; waiting = true {
		err := w.Sync()
		if !errors.Is(err, wal.ErrFull) {
			n.diskErr.Store(nil)
			if waiting && err == nil {
				n.logger.Info("log writes are succeeding again")
			}
			return err
		}
		if !waiting {
			n.logger.Error("log write failed: disk full; not acknowledging writes", "error", err)
			n.diskErr.Store(&err)
		}
		n.diskSpace.releaseReserve(!waiting)
		if !waiting {
			continue
		}
		again := time.NewTimer(driver.FullDiskRetryDelay)
		select {
		case <-again.C:
		case <-n.stop:
			again.Stop()
			return err
		}
	}
}
