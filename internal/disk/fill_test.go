//go:build linux

package disk

import (
	"bytes"
	"os"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"raftlab/internal/disk/diskfault"
	"raftlab/internal/testenv"
)

func TestATmpfsIsFilledToTheLastByteAndEmptiedAgain(t *testing.T) {
	back := t.TempDir()
	testenv.Require(t, os.NewSyscallError("mount a tmpfs", unix.Mount("tmpfs", back, "tmpfs", 0, "size=1m")))
	t.Cleanup(func() { must(t, unix.Unmount(back, unix.MNT_DETACH)) })
	d, err := Open(back)
	must(t, err)
	f := d.create(t, "log")
	d.write(t, f, "text", 0)
	must(t, d.Set(diskfault.Faults{Filled: true}))
	if room := d.Counters().Room; room != 0 {
		t.Errorf("%d bytes are free on the filled disk, want 0", room)
	}
	d.write(t, f, "data in an existing page", 4)
	if _, err := d.Write(f, bytes.Repeat([]byte("y"), 8192), 8192); err != syscall.ENOSPC && !strings.Contains(err.Error(), "no space") {
		t.Errorf("a write to the full disk returned %v, want ENOSPC", err)
	}
	if c := d.Counters(); c.Refused != 1 {
		t.Errorf("want one refused write, got %+v", c)
	}
	if again, err := Open(back); err != nil || again.Counters().Room == 0 { // as if the process had been killed before it called Save
		t.Errorf("the disk is still full after it was opened again: %v", err)
	}
	must(t, d.Set(diskfault.Faults{Filled: true}))
	must(t, d.Save()) // Save must succeed on the full disk
	must(t, d.Set(diskfault.Faults{}))
	d.write(t, f, strings.Repeat("y", 8192), 8192)
}

func TestFillingADiskIsRefusedUnlessItIsATmpfs(t *testing.T) {
	d := open(t)
	var below unix.Statfs_t
	must(t, unix.Statfs(d.back, &below))
	if below.Type == unix.TMPFS_MAGIC {
		t.Skip("the directory for temporary files is a tmpfs: filling it would disturb other programs")
	}
	if err := d.Set(diskfault.Faults{Filled: true}); err == nil || !strings.Contains(err.Error(), "only a tmpfs") {
		t.Errorf("want an error, because the disk is not a tmpfs; got %v", err)
	}
	if d.faults.Filled {
		t.Error("Set returned an error, but the fault is active")
	}
}
