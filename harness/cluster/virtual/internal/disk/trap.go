package disk

import (
	"context"
	"strings"
	"time"

	"raftlab/harness"
	"raftlab/harness/diskfault"
)

// trap is a crash or a power cut that waits for a file system call of a program.
type trap struct {
	call diskfault.Call
	cut  *powerCut
	stop diskfault.Stop
}

// StopAtCall ends the process at a call of its Tree, or after call.Within.
func (d *Disk) StopAtCall(ctx context.Context, call diskfault.Call, cut harness.PowerCut) error {
	t := &trap{call: call, cut: &powerCut{PowerCut: cut, ended: make(chan struct{})}}

	d.mu.Lock()
	d.writeBack(cut)
	d.trap = t
	d.hit = true
	d.mu.Unlock()

	select {
	case <-t.cut.ended:
	case <-time.After(call.Within):
	case <-ctx.Done():
	}
	d.spring(t)
	return ctx.Err()
}

// spring ends the process, unless the trap has done so.
func (d *Disk) spring(t *trap) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.trap != t {
		return
	}

	d.trap = nil
	d.counts.Stops = append(d.counts.Stops, t.stop)

	if t.cut.Keep != "all" {
		d.armed = t.cut
		d.cut()
		return
	}
	if d.owner != nil { // a crash, after which the kernel still has the unsynced data, and closes the connections
		d.owner.killLocked()
	}
	close(t.cut.ended)
}

// trapped executes a call, unless a trap ends the process before it.
func (d *Disk) trapped(call, file string, do func() error) error {
	file = strings.TrimPrefix(file, "/")

	d.mu.Lock()
	t := d.trap
	hit := false
	if t != nil && t.call.Name == call && diskfault.Matches(t.call.File, file) {
		t.stop.Calls++
		hit = t.stop.Calls == t.call.Nth
		if hit {
			t.stop.File = file
		}
	}
	d.mu.Unlock()

	if !hit {
		return do()
	}
	defer d.spring(t)
	if t.call.After {
		return do()
	}
	return nil
}
