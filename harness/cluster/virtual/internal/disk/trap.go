package disk

import (
	"context"
	"slices"
	"strings"
	"time"

	"raftlab/harness"
	"raftlab/harness/diskfault"
	"raftlab/internal/containers"
)

// trap is a fault that waits for a file system call of a program.
type trap struct {
	disk    *Disk
	call    diskfault.Call // without its name
	names   []string       // of the calls that count
	routine []fileCall     // these count only after another call

	cut    *powerCut    // nil if the process lives on
	faults harness.Disk // which the call meets in that case

	stop   diskfault.Stop
	sprung containers.TrappedCall
}

type fileCall struct{ name, file string }

// recentCalls is enough to see the calls for one write of a client several times.
const recentCalls = 16

// Arm implements containers.Simulated.
func (d *Disk) Arm(wanted containers.Trap) containers.ArmedTrap {
	t := &trap{disk: d, call: diskfault.Call{After: true, Nth: wanted.Nth}, names: []string{"write", "fsync", "rename"}}
	switch wanted.Fault {
	case containers.KillAfter:
		t.cut = &powerCut{PowerCut: harness.PowerCut{Keep: "all"}, ended: make(chan struct{})}
	case containers.CutPowerAfter:
		t.cut = &powerCut{PowerCut: harness.PowerCut{Keep: "none", Journal: wanted.Journal}, ended: make(chan struct{})}
	case containers.ReturnError:
		t.names = []string{"write", "fsync"}
		t.faults = harness.Disk{WriteError: "EIO", SyncError: "EIO"}
	case containers.Hang:
		t.names = []string{"fsync"}
		t.faults = harness.Disk{SyncHang: true}
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	for i, call := range d.recent {
		if wanted.SkipsRoutine && slices.Contains(d.recent[:i], call) {
			t.routine = append(t.routine, call)
		}
	}
	d.trap = t
	return t
}

func (t *trap) Sprung() containers.TrappedCall {
	t.disk.mu.Lock()
	defer t.disk.mu.Unlock()
	return t.sprung
}

func (t *trap) Disarm() (calls int) {
	t.disk.mu.Lock()
	defer t.disk.mu.Unlock()
	if t.disk.trap == t && t.sprung.Name == "" {
		t.disk.trap = nil
	}
	return t.stop.Calls
}

// StopAtCall ends the process at a call of its Tree, or after call.Within.
func (d *Disk) StopAtCall(ctx context.Context, call diskfault.Call, cut harness.PowerCut) error {
	t := &trap{disk: d, call: call, names: []string{call.Name}, cut: &powerCut{PowerCut: cut, ended: make(chan struct{})}}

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
func (d *Disk) trapped(name, file string, do func() error) error {
	t := d.count(fileCall{name, strings.TrimPrefix(file, "/")})
	switch {
	case t == nil:
		return do()
	case t.cut == nil:
		return d.withFaults(t.faults, do)
	}

	defer d.spring(t)
	if t.call.After {
		return do()
	}
	return nil
}

// count returns the trap if it has waited for this call.
func (d *Disk) count(call fileCall) *trap {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.recent = append(d.recent[max(0, len(d.recent)+1-recentCalls):], call)

	t := d.trap
	if t == nil || slices.Contains(t.routine, call) {
		return nil
	}
	t.routine = nil
	if !slices.Contains(t.names, call.name) || !diskfault.Matches(t.call.File, call.file) {
		return nil
	}

	t.stop.Calls++
	if t.stop.Calls != t.call.Nth {
		return nil
	}
	t.sprung = containers.TrappedCall{Name: call.name, File: call.file, At: time.Now()}
	t.stop.File = call.file
	return t
}

// withFaults ends the trap, and executes its call. An error is only for this call, and a hang stays.
func (d *Disk) withFaults(faults harness.Disk, do func() error) error {
	d.mu.Lock()
	d.trap = nil
	d.faults = faults
	d.mu.Unlock()

	err := do()

	d.mu.Lock()
	defer d.mu.Unlock()
	d.faults.WriteError = ""
	d.faults.SyncError = ""
	return err
}
