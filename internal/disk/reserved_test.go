//go:build linux

package disk

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"raftlab/internal/disk/blocks"
	"raftlab/internal/disk/diskfault"
	"raftlab/internal/testenv"
)

func TestAFullDiskAcceptsWritesExactlyWhereSpaceIsReserved(t *testing.T) {
	const block = blocks.Size
	for _, c := range []struct {
		name     string
		keepSize bool
		then     func(*Disk, *os.File) error
		want     string // for each block: + if it accepts a write
	}{
		{"a reservation", false, nil, "-+++-"},
		{"a reservation after the end", true, nil, "-+++-"},
		{"a shorter file", false, func(d *Disk, f *os.File) error { return d.Truncate(f, 2*block+1) }, "-++--"},
		{"a longer file", true, func(d *Disk, f *os.File) error { return d.Truncate(f, 5*block) }, "-+++-"},
		{"a truncation to the same size", true, func(d *Disk, f *os.File) error { return d.Truncate(f, 0) }, "-----"},
		{"a repair from a copy", false, func(d *Disk, _ *os.File) error {
			must(t, d.copyFiles(undamaged))
			must(t, d.replaceFiles(undamaged))
			return d.Save()
		}, "-+++-"},
	} {
		d := open(t)
		f := d.create(t, "log")
		must(t, d.Reserve(f, block, 4*block, c.keepSize))
		if c.then != nil {
			must(t, c.then(d, f))
		}

		d, err := Open(d.back) // a restart after a kill
		must(t, err)
		f, err = os.OpenFile(filepath.Join(d.Files(), "log"), os.O_RDWR, 0)
		must(t, err)
		defer f.Close()
		must(t, d.Set(diskfault.Faults{Full: true}))

		got := ""
		for n := range int64(len(c.want)) {
			again := d.Reserve(f, n*block, n*block+1, true)
			_, err := d.Write(f, []byte("x"), n*block)
			got += map[error]string{nil: "+", syscall.ENOSPC: "-"}[err]
			if again != err {
				t.Errorf("%s: for block %d, fallocate returned %v, but a write %v", c.name, n, again, err)
			}
		}
		if got != c.want {
			t.Errorf("%s: the blocks are %s, want %s", c.name, got, c.want)
		}
	}
}

func TestAFilledTmpfsKeepsReservedSpace(t *testing.T) {
	back := t.TempDir()
	testenv.Require(t, os.NewSyscallError("mount a tmpfs", unix.Mount("tmpfs", back, "tmpfs", 0, "size=1m")))
	t.Cleanup(func() { must(t, unix.Unmount(back, unix.MNT_DETACH)) })
	d, err := Open(back)
	must(t, err)

	f := d.create(t, "log")
	must(t, d.Reserve(f, 0, 4*blocks.Size, false))
	must(t, d.Set(diskfault.Faults{Filled: true}))

	d.write(t, f, strings.Repeat("x", 4*blocks.Size), 0)
	if err := d.Reserve(f, 0, 5*blocks.Size, false); err != syscall.ENOSPC {
		t.Errorf("a new reservation on the filled disk returned %v, want ENOSPC", err)
	}
}
