package disk

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"raftlab/internal/backend/containers"
	"raftlab/internal/disk/diskfault"
	"raftlab/internal/harness/control"
)

// trap is a fault that waits for a file system call of a program.
type trap struct {
	containers.Trap
	disk    *Disk
	random  *rand.Rand
	names   []string   // of the calls that count; nil for all
	files   string     // their pattern: see diskfault.Matches
	routine []fileCall // these count only after another call

	cut    *powerCut // nil if the process lives on
	before bool      // the process ends before the call

	stop   diskfault.Stop
	caught fileCall // zero until its call has begun; a slow fsync ends later
	sprung containers.TrappedCall
	seen   []containers.DiskCall
}

func (t *trap) fails() bool { return t.Fault == containers.ReturnError }

// stops reports whether the trap ends the process or lets it hang.
func (t *trap) stops() bool { return !t.fails() }

// skipsAllRoutine is for a storm, in which clients write all the time.
func (t *trap) skipsAllRoutine() bool { return t.SkipsRoutine && t.AnyCall && !t.Staged }

// knows reports whether a call can begin or end the routine.
func (t *trap) knows(call fileCall) bool { return t.AnyCall || slices.Contains(basicCalls, call.name) }

// Arm implements containers.Simulated.
func (d *Disk) Arm(wanted containers.Trap) containers.ArmedTrap {
	t := &trap{Trap: wanted, disk: d, random: rand.New(rand.NewPCG(wanted.Seed, 0))}
	switch {
	case t.Fault == containers.Hang:
		t.names = []string{"fsync"}
	case t.AnyCall:
	case t.fails():
		t.names = []string{"write", "fsync"}
	default:
		t.names = basicCalls
	}

	switch t.Fault {
	case containers.KillAfter:
		t.cut = &powerCut{Keep: "all", ended: make(chan struct{})}
	case containers.CutPowerAfter:
		t.cut = &powerCut{Keep: "none", Journal: t.Journal, ended: make(chan struct{})}
		if t.Staged || t.AnyCall && t.random.IntN(2) == 0 {
			t.cut.Keep = "some"
		}
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if t.SkipsRoutine && !t.skipsAllRoutine() {
		t.routine = d.recent.justRepeated(t.knows)
	}
	d.traps = append(d.traps, t)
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
	t.disk.remove(t)
	return t.stop.Calls
}

func (t *trap) Seen() []containers.DiskCall {
	t.disk.mu.Lock()
	defer t.disk.mu.Unlock()
	return slices.Clone(t.seen)
}

// remove reports whether the trap was still armed. The caller holds d.mu.
func (d *Disk) remove(t *trap) bool {
	i := slices.Index(d.traps, t)
	if i >= 0 {
		d.traps = slices.Delete(d.traps, i, i+1)
	}
	return i >= 0
}

// StopAtCall ends the process at a call of its Tree, or after call.Within.
func (d *Disk) StopAtCall(ctx context.Context, call diskfault.Call, cut control.PowerCut) error {
	t := &trap{
		Trap: containers.Trap{Nth: call.Nth}, disk: d, names: []string{call.Name}, files: call.File,
		cut: &powerCut{PowerCut: cut, ended: make(chan struct{})}, before: !call.After,
	}

	d.mu.Lock()
	d.writeBack(cut)
	d.traps = append(d.traps, t)
	d.hit = true
	d.mu.Unlock()

	select {
	case <-t.cut.ended:
	case <-time.After(call.Within):
	case <-ctx.Done():
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.spring(t)
	return ctx.Err()
}

// spring applies the fault of a trap, and reports whether it was still armed. The caller holds d.mu.
func (d *Disk) spring(t *trap) bool {
	if !d.remove(t) {
		return false
	}
	t.sprung = containers.TrappedCall{Name: t.caught.name, File: t.stop.File, At: time.Now()}

	switch t.Fault {
	case containers.ReturnError:
		d.counts.Failed++
	case containers.Hang:
		d.faults.SyncHang = true
	default:
		d.counts.Stops = append(d.counts.Stops, t.stop)
		d.endProcess(t.cut)
	}
	return true
}

func (d *Disk) endProcess(cut *powerCut) {
	if cut.Keep != "all" {
		waiting := d.armed // of another fault
		d.armed = cut
		d.cut()
		d.armed = waiting
		return
	}

	if d.owner != nil { // a crash, after which the kernel still has the unsynced data, and closes the connections
		d.owner.killLocked()
	}
	close(cut.ended)
}

// spring is Disk.spring, unless another fault has ended the process.
func (m *Mount) spring(t *trap) bool {
	m.disk.mu.Lock()
	defer m.disk.mu.Unlock()
	return m.disk.owner == m && m.disk.spring(t)
}

// trapped executes a call, unless a trap ends the process before it.
func (m *Mount) trapped(call fileCall, do func() error) error {
	if call.name == "" {
		return do()
	}
	t := m.disk.count(call, (*trap).stops)
	m.disk.remember(call)

	switch {
	case t == nil:
	case t.before:
		m.spring(t)
		return nil
	case t.Fault == containers.Hang:
		m.spring(t)
	default:
		defer m.spring(t)
	}
	return do()
}

// count shows a call to the traps of one kind, and returns the first that has waited for it.
func (d *Disk) count(call fileCall, isOfKind func(*trap) bool) *trap {
	d.mu.Lock()
	defer d.mu.Unlock()

	file := strings.TrimPrefix(call.file, "/")
	for _, t := range d.traps {
		if t.knows(call) && !slices.Contains(t.routine, call) {
			t.routine = nil
		}
		if !isOfKind(t) || t.isRoutine(call) {
			continue
		}

		if t.Staged && t.caught.name == "" && len(t.seen) < containers.SeenMax {
			t.seen = append(t.seen, containers.DiskCall{Name: call.name, File: file})
		}
		counts := t.names == nil || slices.Contains(t.names, call.name)
		if !counts || !diskfault.Matches(t.files, file) {
			continue
		}

		t.stop.Calls++
		if t.stop.Calls == t.Nth {
			t.caught = call
			t.stop.File = file
			return t
		}
	}
	return nil
}

func (t *trap) isRoutine(call fileCall) bool {
	return t.routine != nil || t.skipsAllRoutine() && t.disk.recent.isFrequent(call)
}
