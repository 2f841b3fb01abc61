package disk

import (
	"context"
	"time"
)

// killWithin limits the time that a kill waits for calls of Node.FS. It is short, so that a crash of several nodes leaves the last
// of them no time for an election.
const killWithin = 50 * time.Millisecond

// PageSize is the unit in which Linux copies a write to a file. A kill ends the write between two pages (generic_perform_write in
// mm/filemap.c).
const PageSize = 4096

// pendingKill is a kill that waits for its moment.
type pendingKill struct {
	moments int           // that pass before the kill
	ended   chan struct{} // closed when the process has ended
}

// KillInCall ends the process at one of the next moments at which it changes its files, and reports whether the process has ended.
// File calls take no virtual time, so a kill at a chosen time would never fall between two of them.
func (m *Mount) KillInCall(ctx context.Context) (ended bool) {
	d := m.disk
	d.mu.Lock()
	if !d.used || d.owner != m || d.kill != nil {
		d.mu.Unlock()
		return false
	}

	// Most kills fall into the next few calls, and some deep into a long sequence, such as a snapshot.
	kill := &pendingKill{moments: d.random.IntN(4 << d.random.IntN(4)), ended: make(chan struct{})}
	patience := killWithin - time.Duration(d.random.Int64N(int64(time.Millisecond)))
	d.kill = kill
	d.mu.Unlock()

	select {
	case <-kill.ended:
	case <-time.After(patience):
	case <-ctx.Done():
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if d.kill == kill {
		d.kill = nil
	}
	return d.owner != m
}

// due counts a moment at which a kill can fall, and reports whether one does. The caller holds d.mu.
func (d *Disk) due() bool {
	if d.kill == nil {
		return false
	}
	d.kill.moments--
	return d.kill.moments < 0
}

// killedInWrite returns how many bytes of a write reach the file if a kill falls into the write, and otherwise zero.
func (d *Disk) killedInWrite(offset int64, size int) int {
	first := PageSize - int(offset%PageSize)
	if first >= size || !d.due() {
		return 0
	}
	return first + PageSize*d.random.IntN((size-first-1)/PageSize+1)
}
