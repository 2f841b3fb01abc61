package virtual

import (
	"context"
	"syscall"
	"testing/synctest"
	"time"
)

// Kill ends the context of the node's function. With SIGKILL, the process ends, and its successor gets the files as they were at this
// moment. If the process writes to Node.FS, the moment is before, in or after one of its next calls.
func (c *Cluster) Kill(ctx context.Context, node string, signal syscall.Signal) error {
	m, p, err := c.running(node)
	if err != nil {
		return err
	}
	if signal != syscall.SIGKILL {
		p.cancel()
		return nil
	}
	// While other goroutines run, the copy of Node.Data could combine files of different moments, which no crash does.
	if !hasFiles(p.data) && m.disk.killInCall(ctx, p) {
		return c.Resume(ctx, node)
	}
	select {
	case c.killing <- struct{}{}:
		defer func() { <-c.killing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	synctest.Wait()                              // now all other goroutines wait, so no file changes during the copy
	if _, p, err = c.running(node); err != nil { // another fault may have changed the node meanwhile
		return err
	}
	p.end(killedExit)
	return c.Resume(ctx, node)
}

// killWithin limits the time that a kill waits for calls of Node.FS. It is short, so that a crash of several nodes leaves the last
// of them no time for an election.
const killWithin = 50 * time.Millisecond

// pageSize is the unit in which Linux copies a write to a file. A kill ends the write between two pages (generic_perform_write in
// mm/filemap.c).
const pageSize = 4096

// pendingKill is a kill that waits for its moment.
type pendingKill struct {
	moments int           // that pass before the kill
	ended   chan struct{} // closed when the process has ended
}

// killInCall ends the process at one of the next moments at which it changes its files, and reports whether the process has ended.
// File calls take no virtual time, so a kill at a chosen time would never fall between two of them.
func (d *disk) killInCall(ctx context.Context, p *process) (ended bool) {
	d.mu.Lock()
	if !d.used || d.owner != p || d.kill != nil {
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
	return d.owner != p
}

// due counts a moment at which a kill can fall, and reports whether one does. The caller holds d.mu.
func (d *disk) due() bool {
	if d.kill == nil {
		return false
	}
	d.kill.moments--
	return d.kill.moments < 0
}

// killedInWrite returns how many bytes of a write reach the file if a kill falls into the write, and otherwise zero.
func (d *disk) killedInWrite(offset int64, size int) int {
	first := pageSize - int(offset%pageSize)
	if first >= size || !d.due() {
		return 0
	}
	return first + pageSize*d.random.IntN((size-first-1)/pageSize+1)
}
