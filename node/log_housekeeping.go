package node

import "raftlab/node/internal/driver"

// deferringLog is a Log that can acknowledge a batch before it begins a new file or removes old ones; see wal.Log.DeferHousekeeping.
type deferringLog interface {
	DeferHousekeeping(synced func())
	Rotate() error
	RemoveDropped() error
}

// housekeeping does the work of a log that no acknowledgement depends on. Node.write owns it.
type housekeeping struct {
	node    *Node
	log     deferringLog  // nil if the Log does this work in Sync and DropPrefix
	dropped chan struct{} // capacity 1; wakes removeFiles
	failed  chan error    // capacity 1; closed when removeFiles has ended
}

// startHousekeeping returns a housekeeping that the caller must stop.
func (n *Node) startHousekeeping() *housekeeping {
	h := &housekeeping{node: n, dropped: make(chan struct{}, 1), failed: make(chan error, 1)}
	h.log, _ = n.storage.(deferringLog)
	if h.log != nil {
		h.log.DeferHousekeeping(h.noteProgress)
	}
	go h.removeFiles()
	return h
}

// stop waits until the dropped files are removed, and returns an error that the caller has not received from `failed` yet.
func (h *housekeeping) stop() error {
	close(h.dropped)
	return <-h.failed
}

// removeFiles has its own goroutine, because a snapshot can free dozens of files, and each needs an fsync.
func (h *housekeeping) removeFiles() {
	defer close(h.failed)
	for range h.dropped {
		err := h.log.RemoveDropped()
		if err != nil {
			h.failed <- err
			return
		}
	}
}

// noteProgress keeps a leader in office whose next batch waits behind an fsync that has just completed.
func (h *housekeeping) noteProgress() {
	h.node.post((*driver.Driver).DiskProgressed)
}

// afterBatch runs when a batch has been acknowledged.
func (h *housekeeping) afterBatch(w *driver.Writer) error {
	if h.log != nil {
		err := h.log.Rotate()
		if err != nil {
			return err
		}
	}

	dropped, err := w.DropCovered()
	if dropped && h.log != nil {
		h.noteProgress()
		wakeUp(h.dropped)
	}
	return err
}
