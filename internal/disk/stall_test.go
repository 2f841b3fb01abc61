//go:build linux

package disk

import (
	"testing"
	"time"

	"raftlab/internal/disk/diskfault"
)

// Data that the kernel has written back is durable without an fsync. A power cut removes later writes, so their fsyncs must fail.
func TestAStalledDiskLosesDataWrittenAfterTheWriteback(t *testing.T) {
	d := open(t)
	f := d.create(t, "log")
	d.write(t, f, "old", 0)
	must(t, d.Stall(true))
	for _, sync := range []func() error{func() error { return d.Sync(f) }, func() error { return d.SyncDir(d.Files()) }} {
		done := make(chan error, 1)
		go func() { done <- sync() }()
		select {
		case err := <-done:
			must(t, err)
		case <-time.After(time.Minute):
			t.Fatal("an fsync did not return, although all data was durable already")
		}
	}
	d.write(t, f, "new", 0)
	d.create(t, "never named")
	done := make(chan error, 2)
	go func() { done <- d.Sync(f) }()
	go func() { done <- d.SyncDir(d.Files()) }()
	d.awaitHeld(t, 2)
	must(t, d.Cut(diskfault.PowerCut{Keep: "none"}))
	for range 2 {
		if err := <-done; err == nil {
			t.Error("an fsync of new data succeeded although the power was cut")
		}
	}
	d.expect(t, "log", "old")
	if c := d.Counters(); c.WrittenBack != 1 || c.LostSec != 1 || c.LostNames != 1 {
		t.Errorf("after the power cut, the counters are %+v; want one sector written back, one lost sector and one lost name", c)
	}
}

func TestAStalledDiskWithoutWritebackLosesAllUnsyncedData(t *testing.T) {
	d := open(t)
	f := d.create(t, "log")
	must(t, d.SyncDir(d.Files()))
	d.write(t, f, "old", 0)
	must(t, d.Stall(false))
	must(t, d.Cut(diskfault.PowerCut{Keep: "none"}))
	d.expect(t, "log", "")
}

func TestWritebackDoesNotMakeDataOfAFailedFsyncDurable(t *testing.T) {
	d := open(t)
	f := d.create(t, "log")
	must(t, d.SyncDir(d.Files()))
	d.write(t, f, "text", 0)
	must(t, d.Set(diskfault.Faults{SyncError: "EIO"}))
	if err := d.Sync(f); err == nil {
		t.Fatal("the fsync succeeded although the disk returns EIO")
	}
	must(t, d.Stall(true))
	must(t, d.Cut(diskfault.PowerCut{Keep: "none"}))
	if c := d.Counters(); c.WrittenBack != 0 || c.LostSec != 1 {
		t.Errorf("after the power cut, the counters are %+v; want no sector written back and one lost sector", c)
	}
}

func TestUserIDsAreResolvedAsDockerDoes(t *testing.T) {
	for text, want := range map[string][2]int{"65532:65533": {65532, 65533}, "65532": {65532, 0}, "root": {0, 0}, "0:7": {0, 7}} {
		if uid, gid, err := identify(text); err != nil || uid != want[0] || gid != want[1] {
			t.Errorf("identify(%q) returned %d:%d (%v), want %d:%d", text, uid, gid, err, want[0], want[1])
		}
	}
	for _, unknown := range []string{"no-such-user", "0:no-such-group"} {
		if _, _, err := identify(unknown); err == nil {
			t.Errorf("identify(%q) returned no error, although the user or group does not exist", unknown)
		}
	}
}

// The lab calls Slow before a power cut that tears writes.
func TestUnsyncedWritesCollectWhileAnFsyncIsSlow(t *testing.T) {
	d := open(t)
	f := d.create(t, "log")
	must(t, d.SyncDir(d.Files()))
	d.Slow(time.Hour)
	done := make(chan error, 1)
	d.write(t, f, "first", 0)
	go func() { done <- d.Sync(f) }()
	d.awaitHeld(t, 1)
	d.write(t, f, "second", SectorSize)
	d.write(t, f, "third", 2*SectorSize)
	d.Slow(0)
	must(t, d.Stall(true))
	must(t, d.Cut(diskfault.PowerCut{Keep: "none"}))
	<-done
	if c := d.Counters(); c.WrittenBack != 3 {
		t.Errorf("want 3 sectors written back, got %+v", c)
	}
}

func TestDataOfAFailedSyncfsIsNotDurable(t *testing.T) {
	d := open(t)
	f := d.create(t, "log")
	d.write(t, f, "old", 0)
	must(t, d.SyncAll())
	d.write(t, f, "new", 0)
	must(t, d.Set(diskfault.Faults{SyncError: "EIO"}))
	if err := d.SyncAll(); err == nil {
		t.Error("syncfs succeeded although the disk had an error")
	}
	must(t, d.Set(diskfault.Faults{}))
	must(t, d.SyncAll())
	must(t, d.Cut(diskfault.PowerCut{Keep: "none"}))
	d.expect(t, "log", "old")
}
