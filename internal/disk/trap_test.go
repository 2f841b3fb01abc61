//go:build linux

package disk

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"raftlab/internal/disk/diskfault"
)

// The program writes 1, 2, 3 and so on to the file `next`, fsyncs it, and renames it to `now`. It never fsyncs the directory.
func TestAProgramEndsAtTheSelectedCall(t *testing.T) {
	for _, c := range []struct {
		call            diskfault.Call
		keep            string
		file, next, now string
	}{
		{diskfault.Call{Name: "write", Nth: 2}, "all", "next", "", "1"},
		{diskfault.Call{Name: "write", Nth: 2, After: true}, "all", "next", "2", "1"},
		{diskfault.Call{Name: "rename", Nth: 3}, "all", "now", "3", "2"},
		{diskfault.Call{Name: "rename", Nth: 3, After: true, File: "n*w"}, "all", "now", "", "3"},
		{diskfault.Call{Name: "fsync", Nth: 1}, "none", "next", "", ""},
		{diskfault.Call{Name: "fsync", Nth: 1, After: true}, "none", "next", "1", ""},
	} {
		arguments, mount, _ := mountable(t)
		o, err := parse(append(arguments, "/bin/sh", "-c", "cd "+mount+"; for n in 1 2 3 4; do printf $n > next; sync next; mv next now; done"))
		must(t, err)
		d, err := o.open()
		must(t, err)
		server, err := d.mount(mount, false)
		must(t, errors.Join(err, closeOnExec()))
		l := &layer{disk: d, program: o.command(), ended: make(chan struct{})}
		l.program.SysProcAttr = &syscall.SysProcAttr{} // Pdeathsig would need a locked thread
		started := make(chan error)
		go func() {
			for d.trap.Load() == nil {
				<-time.After(time.Millisecond)
			}
			err := l.program.Start()
			if started <- err; err == nil {
				l.await()
			}
			close(l.ended)
		}()
		c.call.Within = time.Minute
		killed, err := l.awaitCall(c.call, false)
		must(t, errors.Join(err, <-started))
		must(t, l.cutAfterKill(diskfault.PowerCut{Keep: c.keep, Journal: true}, killed))
		must(t, server.Unmount())
		next, _ := os.ReadFile(filepath.Join(d.Files(), "next"))
		now, _ := os.ReadFile(filepath.Join(d.Files(), "now"))
		if stops := d.Counters().Stops; stops[0].File != c.file || string(next) != c.next || string(now) != c.now {
			t.Errorf("%+v: the stop is %+v, and the files contain %q and %q; want %s, %q and %q", c.call, stops, next, now, c.file, c.next, c.now)
		}
	}
}
