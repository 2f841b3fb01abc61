//go:build linux

package disk

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"raftlab/internal/disk/diskfault"
)

// trap blocks one call of the program until the program is killed.
type trap struct {
	diskfault.Call
	sprung, killed chan struct{}

	mu   sync.Mutex
	seen diskfault.Stop
}

// call executes a call that a trap can catch. The function `file` returns the real path.
func (d *Disk) call(name string, file func() string, do func() error) error {
	t := d.trap.Load()
	if t == nil || t.Name != name {
		return do()
	}
	if t.After {
		if err := do(); err != nil {
			return err
		}
	}
	root, _ := filepath.EvalSymlinks(d.Files())
	path, _ := filepath.Rel(root, file())
	if t.catches(path) {
		<-t.killed
		return syscall.EIO // nobody sees it
	}
	if t.After {
		return nil
	}
	return do()
}

// catches also holds the calls after the selected one, so that other threads get no further.
func (t *trap) catches(file string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !diskfault.Matches(t.File, file) {
		return false
	}
	if t.seen.Calls < t.Nth {
		if t.seen.Calls++; t.seen.Calls == t.Nth {
			t.seen.File = file
			close(t.sprung)
		}
	}
	return t.seen.Calls == t.Nth
}

// nameOf returns the present path of an open file, which may have been renamed.
func nameOf(f *os.File) func() string {
	return func() string {
		path, _ := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", f.Fd()))
		return path
	}
}

// nameIn returns the path of a file in a directory, in the form of nameOf.
func nameIn(dir, name string) func() string {
	return func() string {
		dir, _ := filepath.EvalSymlinks(dir)
		return filepath.Join(dir, name)
	}
}

// writeBackEvery is the age of the oldest data that a power cut at a call can lose with PowerCut.WriteBack.
const writeBackEvery = 400 * time.Millisecond

// awaitCall returns when the program makes the call, has ended, or has had its time. Call `killed` after killing the program.
func (l *layer) awaitCall(call diskfault.Call, writeBack bool) (killed func(), err error) {
	d, t := l.disk, &trap{Call: call, sprung: make(chan struct{}), killed: make(chan struct{})}
	var tick <-chan time.Time
	if writeBack {
		tick, err = time.Tick(writeBackEvery), d.writeBackNow()
	}
	d.trap.Store(t)
	for over, waits := time.After(call.Within), true; waits && err == nil; {
		waits = false
		select {
		case <-tick:
			waits, err = true, d.writeBackNow()
		case <-l.ended:
			l.endedAlone = true
		case <-t.sprung:
		case <-over:
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.counters.Stops = append(d.counters.Stops, t.seen)
	return func() { d.trap.Store(nil); close(t.killed) }, err
}
