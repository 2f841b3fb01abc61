//go:build linux

package disk

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/internal/disk/blocks"
	"raftlab/internal/disk/diskfault"
)

// The tests in this file use the simulated disk without mounting it, so they do not test FUSE.

func open(t *testing.T) *Disk {
	t.Helper()
	d, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func (d *Disk) create(t *testing.T, name string) *os.File {
	t.Helper()
	var f *os.File
	must(t, d.Create(d.Files(), name, func() (err error) {
		f, err = os.Create(filepath.Join(d.Files(), name))
		return err
	}))
	t.Cleanup(func() { f.Close() })
	return f
}

func (d *Disk) awaitHeld(t *testing.T, n uint64) {
	t.Helper()
	for until := time.Now().Add(5 * time.Second); d.Counters().HeldNow < n; <-time.After(time.Millisecond) {
		if time.Now().After(until) {
			t.Fatalf("timed out before the disk had delayed %d fsyncs: %+v", n, d.Counters())
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (d *Disk) write(t *testing.T, f *os.File, text string, off int64) {
	t.Helper()
	if n, err := d.Write(f, []byte(text), off); err != nil || n != len(text) {
		t.Fatalf("wrote %d of %d bytes: %v", n, len(text), err)
	}
}

func (d *Disk) expect(t *testing.T, name, want string) {
	t.Helper()
	got, err := os.ReadFile(filepath.Join(d.Files(), name))
	if err != nil || string(got) != want {
		t.Fatalf("%s contains %.80q (%v), want %.80q", name, got, err, want)
	}
}

func TestAPowerCutRemovesOnlyUnsyncedData(t *testing.T) {
	d := open(t)
	f := d.create(t, "log")
	d.write(t, f, "durable", 0)
	must(t, d.Sync(f))
	must(t, d.SyncDir(d.Files()))
	d.write(t, f, "DURABLE, and more"+strings.Repeat("x", 2000), 0)
	must(t, d.Truncate(f, 3))
	d.create(t, "never named")
	must(t, d.Rename(d.Files(), "log", d.Files(), "renamed"))
	must(t, d.Cut(diskfault.PowerCut{Keep: "none"}))
	d.expect(t, "log", "durable")
	if names, _ := os.ReadDir(d.Files()); len(names) != 1 {
		t.Errorf("want only the file log, got %v", names)
	}
	if c := d.Counters(); c.Lost == 0 || c.LostSec == 0 || c.LostNames != 2 || c.Cuts != 1 || c.KeptSec != 0 {
		t.Errorf("want lost data and two lost names after one power cut, got %+v", c)
	}
}

func TestNoDataIsLostWhenTheProcessEnds(t *testing.T) {
	d := open(t)
	d.write(t, d.create(t, "log"), "written", 0)
	must(t, d.Cut(diskfault.PowerCut{Keep: "all"}))
	d.expect(t, "log", "written")
}

func TestAPowerCutRestoresARemovedFileUnlessItsDirectoryWasSynced(t *testing.T) {
	for _, synced := range []bool{false, true} {
		d := open(t)
		f, g := d.create(t, "old"), d.create(t, "replaced")
		d.write(t, f, "old", 0)
		d.write(t, g, "replaced", 0)
		must(t, d.Sync(f))
		must(t, d.Sync(g))
		must(t, d.SyncDir(d.Files()))
		must(t, d.Rename(d.Files(), "old", d.Files(), "replaced"))
		if synced {
			must(t, d.SyncDir(d.Files()))
		}
		must(t, d.Cut(diskfault.PowerCut{Keep: "none"}))
		if synced {
			d.expect(t, "replaced", "old")
		} else {
			d.expect(t, "replaced", "replaced")
			d.expect(t, "old", "old")
		}
	}
}

func TestAPowerCutRestoresARemovedDirectoryWithItsFiles(t *testing.T) {
	for name, c := range map[string]struct {
		clear  func(d *Disk, a, b string) error // removes or replaces directory a, which is empty
		synced bool                             // whether the removal of directory a is durable
	}{
		"removed":              {func(d *Disk, a, _ string) error { return d.Remove(d.Files(), "a") }, false},
		"removed and synced":   {func(d *Disk, a, _ string) error { return d.Remove(d.Files(), "a") }, true},
		"replaced by a rename": {func(d *Disk, a, b string) error { return d.Rename(d.Files(), "b", d.Files(), "a") }, false},
	} {
		t.Run(name, func(t *testing.T) {
			d := open(t)
			a, b := filepath.Join(d.Files(), "a"), filepath.Join(d.Files(), "b")
			must(t, errors.Join(os.Mkdir(a, 0o700), os.Mkdir(b, 0o755))) // created in the real directory, so a power cut does not remove them
			must(t, os.WriteFile(filepath.Join(a, "x"), []byte("durable"), 0o644))
			if err := d.Remove(d.Files(), "a"); !errors.Is(err, syscall.ENOTEMPTY) {
				t.Fatalf("rmdir of a directory with a file returned %v, want ENOTEMPTY", err)
			}
			must(t, d.Remove(a, "x"))
			must(t, c.clear(d, a, b))
			if c.synced {
				must(t, d.SyncDir(d.Files()))
			}
			must(t, d.Cut(diskfault.PowerCut{Keep: "none"}))
			if c.synced {
				if _, err := os.Lstat(a); !errors.Is(err, os.ErrNotExist) {
					t.Fatalf("the removal was durable, but the directory exists after the power cut; Lstat returned %v", err)
				}
				return
			}
			d.expect(t, "a/x", "durable")
			if info, err := os.Stat(a); err != nil || info.Mode().Perm() != 0o700 {
				t.Errorf("the directory has the mode %v (%v), want 0700", info.Mode(), err)
			}
		})
	}
}

func TestATornWriteDoesNotTearSectors(t *testing.T) {
	met := map[bool]int{}
	for seed := range uint64(30) {
		d := open(t)
		f := d.create(t, "log")
		d.write(t, f, strings.Repeat("a", 8*SectorSize), 0)
		must(t, d.Sync(f))
		must(t, d.SyncDir(d.Files()))
		d.write(t, f, strings.Repeat("b", 6*SectorSize), SectorSize)
		must(t, d.Cut(diskfault.PowerCut{Keep: "some", Seed: seed}))
		data, err := os.ReadFile(filepath.Join(d.Files(), "log"))
		must(t, err)
		for s := range 8 {
			sector := data[s*SectorSize : (s+1)*SectorSize]
			if !bytes.Equal(sector, bytes.Repeat(sector[:1], SectorSize)) {
				t.Fatalf("seed %d: sector %d is torn", seed, s)
			}
			if s >= 1 && s < 7 {
				met[sector[0] == 'b']++
			}
		}
		if c := d.Counters(); c.KeptSec == 0 || c.LostSec == 0 || c.KeptSec+c.LostSec != 6 {
			t.Fatalf("seed %d: want some of the 6 unsynced sectors kept and the others lost, got %+v", seed, c)
		}
	}
	if met[true] == 0 || met[false] == 0 {
		t.Fatalf("after the power cuts, want some sectors with new data and some with old data; got %d new and %d old", met[true], met[false])
	}
}

func TestDataOfAFailedFsyncIsNotDurableAfterTheNextFsync(t *testing.T) {
	for _, again := range []bool{false, true} {
		d := open(t)
		f := d.create(t, "log")
		must(t, d.SyncDir(d.Files()))
		d.write(t, f, "text", 0)
		must(t, d.Set(diskfault.Faults{SyncError: "EIO"}))
		if err := d.Sync(f); err != syscall.EIO {
			t.Fatalf("the fsync returned %v, want EIO", err)
		}
		must(t, d.Set(diskfault.Faults{}))
		if again {
			d.write(t, f, "text", 0)
		}
		must(t, d.Sync(f))
		must(t, d.Cut(diskfault.PowerCut{Keep: "some"}))
		if data, err := os.ReadFile(filepath.Join(d.Files(), "log")); err != nil || strings.Contains(string(data), "text") != again {
			t.Fatalf("after a failed fsync, data must survive only if it is written again (here: %v); the file contains %q, error %v", again, data, err)
		}
	}
}

func TestAHangingFsyncReturnsWhenTheFaultEnds(t *testing.T) {
	d := open(t)
	f := d.create(t, "log")
	d.write(t, f, "text", 0)
	must(t, d.Set(diskfault.Faults{SyncHang: true}))
	done := make(chan error, 1)
	go func() { done <- d.Sync(f) }()
	d.awaitHeld(t, 1)
	select {
	case err := <-done:
		t.Fatalf("an fsync returned although the disk hangs: %v", err)
	default:
	}
	must(t, d.Set(diskfault.Faults{}))
	must(t, <-done)
	must(t, d.Set(diskfault.Faults{SyncDelay: 30 * time.Millisecond}))
	began := time.Now()
	must(t, d.Sync(f))
	if took := time.Since(began); took < 30*time.Millisecond {
		t.Errorf("the delayed fsync took only %v, want at least 30 ms", took)
	}
	if c := d.Counters(); c.Held != 2 || c.HeldNow != 0 || c.HeldMost < int64(30*time.Millisecond) {
		t.Errorf("the counters are %+v; want two delayed fsyncs that have ended, the longest after at least 30 ms", c)
	}
}

func TestAnFsyncCoversOnlyDataWrittenBeforeIt(t *testing.T) {
	d := open(t)
	f := d.create(t, "log")
	must(t, d.SyncDir(d.Files()))
	d.write(t, f, "one", 0)
	must(t, d.Set(diskfault.Faults{SyncHang: true}))
	done := make(chan error, 1)
	go func() { done <- d.Sync(f) }()
	d.awaitHeld(t, 1)
	d.write(t, f, "two", 0)
	must(t, d.Set(diskfault.Faults{}))
	must(t, <-done)
	must(t, d.Cut(diskfault.PowerCut{Keep: "none"}))
	d.expect(t, "log", "one")
}

func TestAFullDiskAcceptsOnlyWritesThatNeedNoNewBlock(t *testing.T) {
	d := open(t)
	f := d.create(t, "log")
	d.write(t, f, strings.Repeat("x", 100)+strings.Repeat("\x00", 3*blocks.Size), 0)
	must(t, d.Set(diskfault.Faults{Full: true}))
	d.write(t, f, "data in an existing block", 200)
	d.write(t, f, strings.Repeat("\x00", blocks.Size), 2*blocks.Size)
	if n, err := d.Write(f, bytes.Repeat([]byte("y"), blocks.Size), blocks.Size-10); n != 10 || err != nil {
		t.Errorf("want a short write of 10 bytes, up to the end of the block; got %d bytes and the error %v", n, err)
	}
	if n, err := d.Write(f, []byte("y"), blocks.Size); n != 0 || err != syscall.ENOSPC {
		t.Errorf("a write to a full disk wrote %d bytes and returned %v, want ENOSPC", n, err)
	}
	if err := d.Create(d.Files(), "new", func() error { return nil }); err != syscall.ENOSPC {
		t.Errorf("creating a file on a full disk returned %v, want ENOSPC", err)
	}
	if c := d.Counters(); c.Refused != 3 {
		t.Errorf("want 3 refused operations on the full disk, got %+v", c)
	}
	must(t, d.Set(diskfault.Faults{}))
	d.write(t, f, "y", blocks.Size)
}

func TestABitFlipChangesOneBitAndRecordsItsPosition(t *testing.T) {
	d := open(t)
	f := d.create(t, "a.wal")
	d.write(t, f, "text", 100)
	d.write(t, d.create(t, "other"), "text", 0)
	must(t, d.Cut(diskfault.PowerCut{Keep: "all", Seed: 5, Flip: 1, In: ".wal"}))
	c := d.Counters()
	if c.Flipped != 1 || len(c.Flips) != 1 || c.Flips[0].File != "a.wal" || c.Flips[0].Offset < 100 {
		t.Fatalf("want one flipped bit in a.wal, got %+v", c)
	}
	data, err := os.ReadFile(filepath.Join(d.Files(), "a.wal"))
	must(t, err)
	data[c.Flips[0].Offset] ^= 1 << c.Flips[0].Bit
	if string(data[100:]) != "text" {
		t.Errorf("the file differs in more than the recorded bit: %q", data)
	}
	must(t, d.Save())
	if saved, err := readCounters(d.back); err != nil || saved.Flipped != 1 {
		t.Errorf("want one flipped bit in the saved counters, got %+v (%v)", saved, err)
	}
}
