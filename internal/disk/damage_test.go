//go:build linux

package disk

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftlab/internal/disk/diskfault"
)

// preallocated returns a disk with a log of 64 MiB that begins with "0123456789", and an empty file.
func preallocated(t *testing.T) (*Disk, *os.File) {
	d := open(t)
	d.create(t, "lock")
	f := d.create(t, "1.wal")
	must(t, d.Reserve(f, 0, 64<<20, false))
	d.write(t, f, "0123456789", 0)
	return d, f
}

func (d *Disk) damaged(t *testing.T, q diskfault.Damage) diskfault.Damaged {
	t.Helper()
	must(t, d.damage(q))
	all := d.Counters().Damages
	return all[len(all)-1]
}

func (d *Disk) begins(t *testing.T, name string) string {
	t.Helper()
	f, err := os.Open(filepath.Join(d.Files(), name))
	must(t, err)
	defer f.Close()
	text := make([]byte, 16)
	n, _ := f.Read(text)
	return strings.TrimRight(string(text[:n]), "\x00")
}

func TestDamageHitsTheWrittenPartOfAFileAndARepairUndoesIt(t *testing.T) {
	for seed := range uint64(8) {
		d, _ := preallocated(t)
		q := diskfault.Damage{Kind: []string{diskfault.FlipBit, diskfault.CutTail}[seed%2], Bytes: 4096, Seed: seed}
		if done := d.damaged(t, q); d.begins(t, "1.wal") == "0123456789" || done.Offset >= 10 {
			t.Errorf("%+v has left the written bytes as they were: %+v", q, done)
		}
		must(t, d.repair(false))
		if got := d.begins(t, "1.wal"); got != "0123456789" {
			t.Errorf("after %+v and the repair, the log begins with %q", q, got)
		}
	}
}

func TestNothingIsDamagedIfNoFileMatches(t *testing.T) {
	d, _ := preallocated(t)
	if done := d.damaged(t, diskfault.Damage{Kind: diskfault.FlipBit, File: "lock"}); len(done.Files) > 0 {
		t.Errorf("the damage is %+v, but the only matching file is empty", done)
	}
}

func TestARepairKeepsWhatTheProgramHasWrittenSince(t *testing.T) {
	for at, want := range map[int64]string{0: "abcdefghij", 10: "0123456789abcdef"} {
		d, f := preallocated(t)
		d.damaged(t, diskfault.Damage{Kind: diskfault.FlipBit})
		d.write(t, f, "abcdefghij", at)
		must(t, d.repair(true))
		if got := d.begins(t, "1.wal"); got != want {
			t.Errorf("after a write at %d and the repair, the log begins with %q, want %q", at, got, want)
		}
	}
}

func TestAnOldCopyReplacesOneChangedFileOrAll(t *testing.T) {
	for pattern, want := range map[string][]string{"*": {"1.wal"}, "": {"1.wal", "new"}} {
		d, f := preallocated(t)
		d.write(t, d.create(t, "same"), "same", 0)
		must(t, d.copyFiles(older))
		d.write(t, f, "more", 10)
		d.write(t, d.create(t, "new"), "new", 0)
		done := d.damaged(t, diskfault.Damage{Kind: diskfault.OldCopy, File: pattern})
		if _, gone := os.Stat(filepath.Join(d.Files(), "new")); !slices.Equal(done.Files, want) || d.begins(t, "1.wal") != "0123456789" || (gone != nil) != (pattern == "") {
			t.Errorf("with the pattern %q, the damage is %+v, and the log begins with %q; want the old state of %v", pattern, done, d.begins(t, "1.wal"), want)
		}
	}
}

// etcd does not fsync the directories above its log, and loses nothing on ext4 or XFS.
func TestWithAJournalTheFsyncOfAFileSavesItsPath(t *testing.T) {
	for _, journal := range []bool{false, true} {
		d := open(t)
		dir := filepath.Join(d.Files(), "member")
		must(t, d.Create(d.Files(), "member", func() error { return os.Mkdir(dir, 0o755) }))
		var f *os.File
		must(t, d.Create(dir, "db", func() (err error) { f, err = os.Create(filepath.Join(dir, "db")); return err }))
		defer f.Close()
		d.create(t, "later")
		must(t, d.Sync(f))
		must(t, d.Cut(diskfault.PowerCut{Keep: "none", Journal: journal}))
		_, lost := os.Stat(f.Name())
		if _, later := os.Stat(filepath.Join(d.Files(), "later")); (lost == nil) != journal || later == nil {
			t.Errorf("with Journal %v, the fsynced file has the error %v, and a later file %v", journal, lost, later)
		}
	}
}

func TestWithAJournalTheFsyncOfAResizedFileSavesEarlierNames(t *testing.T) {
	for _, resizes := range []bool{false, true} {
		d := open(t)
		var log *os.File
		must(t, d.Create(d.Files(), "log", func() (err error) { log, err = os.Create(filepath.Join(d.Files(), "log")); return err }))
		defer log.Close()
		must(t, d.Truncate(log, 10))
		d.create(t, "snapshot")
		if resizes {
			must(t, d.Truncate(log, 0))
		}

		must(t, d.Sync(log))
		must(t, d.Cut(diskfault.PowerCut{Keep: "none", Journal: true}))
		if _, lost := os.Stat(filepath.Join(d.Files(), "snapshot")); (lost == nil) != resizes {
			t.Errorf("the log was resized after the snapshot: %t; but the snapshot has the error %v", resizes, lost)
		}
	}
}
