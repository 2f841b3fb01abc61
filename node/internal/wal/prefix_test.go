package wal

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"raftlab/internal/node/faultfs"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// laterStory writes a log with truncations, two calls of Reset and one of DropPrefix.
func laterStory(t testing.TB, o Sizes) (disk, Recovered) {
	t.Helper()
	fsys := faultfs.NewMem()
	l, err := Create(fsys, dir, self, o)
	must(t, err)
	sync := func(hs *raft.HardState, es []raft.Entry) {
		t.Helper()
		must(t, l.Append(hs, es))
		must(t, l.Sync())
	}
	sync(&raft.HardState{Term: 1, Vote: 7}, entries(1, 1, "", "alpha", strings.Repeat("large ", 100)))
	sync(nil, entries(1, 4, "beta", "gamma"))
	must(t, l.Reset(3, 2)) // a snapshot from the new leader replaces uncommitted entries of term 1
	sync(&raft.HardState{Term: 3}, entries(3, 4, "beta of term 3", strings.Repeat("LARGE ", 100)))
	sync(nil, entries(3, 6, "delta"))
	must(t, l.Reset(20, 4))
	must(t, l.Sync())
	for i := range 6 {
		sync(nil, entries(4, raft.Index(21+i), strings.Repeat(string(rune('a'+i)), 150)))
	}
	sync(nil, entries(5, 25, "epsilon", "zeta"))
	must(t, l.DropPrefix(23))
	sync(&raft.HardState{Term: 6, Vote: 2}, entries(6, 27, "eta"))
	must(t, l.lock.Close())
	want := Recovered{Identity: self, HardState: raft.HardState{Term: 6, Vote: 2}, Base: Position{20, 4}}
	for i := range 4 {
		want.Entries = append(want.Entries, entries(4, raft.Index(21+i), strings.Repeat(string(rune('a'+i)), 150))...)
	}
	want.Entries = append(want.Entries, append(entries(5, 25, "epsilon", "zeta"), entries(6, 27, "eta")...)...)
	return snapshot(t, fsys), want.withoutPrefix(l.base.Index, 23)
}

func TestOpenReadsALogWithResetsAndADrop(t *testing.T) {
	for _, o := range []Sizes{small, tiny} {
		disk, want := laterStory(t, o)
		_, got, err := Open(disk.diskWith(t, "", nil), dir, o)
		if err != nil || !equal(want, got) {
			t.Fatalf("Open returns the error %v, or data that differs from the expected data:\n%s", err, cmp.Diff(want, got))
		}
		if dropped := disk[segmentName(1)] == nil; dropped != (o == tiny) || dropped && (want.Base.Index < 21 || len(disk) > 4) {
			t.Fatalf("with files of %d bytes, DropPrefix(23) left %d files, and the log begins after %+v; want no removed file for the large size; for the small size, want at most 4 files and a log that begins after entry 21 or later", o.Segment, len(disk), want.Base)
		}
	}
}

// The oldest files are missing, and no drop record explains this.
func TestMissingFirstFilesAreReported(t *testing.T) {
	disk, _ := writeStory(t, tiny)
	for n := 1; n < len(disk); n++ {
		d := disk.without(n)
		_, _, err := Open(d.diskWith(t, "", nil), dir, tiny)
		var c *CorruptError
		if !errors.As(err, &c) || c.First != 1 {
			t.Errorf("without the first %d files, Open does not report that entry 1 is lost: %v", n, err)
		}
	}
}

func (d disk) without(first int) disk {
	rest := disk{}
	for name, data := range d {
		if segmentNumber(name) > uint64(first) {
			rest[name] = data
		}
	}
	return rest
}

func TestOpenFinishesAnInterruptedDrop(t *testing.T) {
	mem := faultfs.NewMem()
	crash := -1
	fsys := faultfs.Hook{FS: mem, Before: func(op faultfs.Op, _ string) error {
		if op == faultfs.OpRemove {
			if crash == 0 {
				return faultfs.ErrCrashed
			}
			crash--
		}
		return nil
	}}
	l, err := Create(fsys, dir, self, tiny)
	must(t, err)
	for i := range 12 {
		must(t, l.Append(nil, entries(1, raft.Index(i+1), strings.Repeat("x", 500))))
		must(t, l.Sync())
	}
	crash = 2
	if err := l.DropPrefix(9); !errors.Is(err, faultfs.ErrCrashed) {
		t.Fatalf("DropPrefix could not remove a file and returned %v, want ErrCrashed", err)
	}
	base := l.base
	before := len(snapshot(t, mem))
	crash = -1
	must(t, l.lock.Close())
	l, r := reopen(t, fsys, tiny)
	if r.Base != base || base.Index < 6 || len(r.Entries) != 12-int(base.Index) || r.Entries[0].Index != base.Index+1 {
		t.Fatalf("the reopened log has %d entries and begins after %+v; want it to begin after %+v (at least entry 6) and to end with entry 12", len(r.Entries), r.Base, base)
	}
	if now := len(snapshot(t, mem)); now >= before {
		t.Fatalf("Open deleted none of the files that the interrupted DropPrefix had left: %d files before, %d after", before, now)
	}
	// If DropPrefix cannot remove a file, the log stays usable, and the next DropPrefix removes the remaining files.
	crash = 0
	if err := l.DropPrefix(11); !errors.Is(err, faultfs.ErrCrashed) {
		t.Fatalf("DropPrefix could not remove a file and returned %v, want ErrCrashed", err)
	}
	crash = -1
	must(t, l.Append(nil, entries(1, 13, "after the drop")))
	must(t, l.DropPrefix(11))
	must(t, l.Close())
	if names := snapshot(t, mem); len(names) > 2 {
		t.Fatal("after DropPrefix(11), the log must have at most 2 files, but it has", len(names))
	}
	_, r = reopen(t, fsys, tiny)
	if r.Base != l.base || string(r.Entries[len(r.Entries)-1].Data) != "after the drop" {
		t.Fatalf("the reopened log has %+v; want it to begin after %+v and to end with \"after the drop\"", r, l.base)
	}
}

// The second file truncates the log at an entry in the first file, so the log cannot be read without the first file.
func TestDropKeepsAFileThatALaterTruncationNeeds(t *testing.T) {
	fsys := faultfs.NewMem()
	l, err := Create(fsys, dir, self, tiny)
	must(t, err)
	must(t, l.Append(nil, entries(1, 1, "a", "b", "c", strings.Repeat("void ", 200), "void")))
	must(t, l.Sync()) // the first file ends with entry 5
	must(t, l.Append(nil, entries(2, 4, "d", "e")))
	must(t, l.Sync())
	must(t, l.DropPrefix(5))
	if l.base != (Position{}) {
		t.Fatalf("DropPrefix must keep the first file, which is still needed, but the log begins after %+v", l.base)
	}
	must(t, l.Append(nil, entries(2, 6, strings.Repeat("f", 700)))) // the second file ends with entry 6
	must(t, l.Sync())
	must(t, l.DropPrefix(6))
	if l.base != (Position{6, 2}) {
		t.Fatalf("after DropPrefix(6), the log begins after %+v, want entry 6 of term 2", l.base)
	}
	must(t, l.Close())
	if _, r := reopen(t, fsys, tiny); r.Base != (Position{6, 2}) || len(r.Entries) != 0 {
		t.Fatalf("the reopened log must begin after entry 6 of term 2 and be empty, but Open returns %+v", r)
	}
}

func TestResetToAnEarlierIndexIsRefused(t *testing.T) {
	l, err := Create(faultfs.NewMem(), dir, self, small)
	must(t, err)
	must(t, l.Reset(10, 2))
	if err := l.Reset(9, 2); err == nil || !strings.Contains(err.Error(), "begins after entry 10") {
		t.Fatalf("Reset to an entry before the base returned %v, want an error with \"begins after entry 10\"", err)
	}
	for _, first := range []raft.Index{10, 12} {
		if err := l.Append(nil, entries(2, first, "x")); err == nil {
			t.Fatalf("after Reset to entry 10, Append accepts entry %d", first)
		}
	}
	must(t, l.Append(nil, entries(2, 11, "x")))
	must(t, l.Close())
	if err := l.Reset(20, 2); !errors.Is(err, ErrClosed) {
		t.Fatalf("Reset of a closed log returned %v, want ErrClosed", err)
	}
	if err := l.DropPrefix(20); !errors.Is(err, ErrClosed) {
		t.Fatalf("DropPrefix of a closed log returned %v, want ErrClosed", err)
	}
}

// The log contains the vote of the node. If only the snapshots are left, the vote is lost, and the node must not start.
func TestSnapshotsWithoutALogAreRefused(t *testing.T) {
	fsys := faultfs.NewMem()
	must(t, fsys.MkdirAll(filepath.Join(dir, SnapshotDir)))
	l, err := Create(fsys, dir, self, small) // Create accepts an empty directory of snapshots
	must(t, err)
	must(t, l.Close())
	f, err := fsys.Create(filepath.Join(dir, SnapshotDir, "one.snap"))
	must(t, err)
	must(t, f.Close())
	l, _ = reopen(t, fsys, small)
	must(t, l.Close())
	must(t, fsys.Remove(filepath.Join(dir, segmentName(1))))
	if _, _, err := Open(fsys, dir, small); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("for a directory with snapshots and no log, Open returned %v, want ErrCorrupt", err)
	}
	if _, err := Create(fsys, dir, self, small); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("for a directory with snapshots and no log, Create returned %v, want ErrCorrupt", err)
	}
}

// The first release wrote the log in testdata/golden-v1.
func TestLogOfTheFirstReleaseCanBeOpened(t *testing.T) {
	where := t.TempDir()
	must(t, os.CopyFS(where, os.DirFS(filepath.Join("testdata", "golden-v1"))))
	want := Recovered{Identity: Identity{ID: 0x1122334455667788, Cluster: 0xc0ffee, Address: "127.0.0.1:8001", Salt: 0x5a17}, HardState: raft.HardState{Term: 5}}
	want.Entries = append(want.Entries, raft.Entry{Term: 1, Index: 1, Type: raft.EntryConfiguration, Data: []byte("configuration")})
	want.Entries = append(want.Entries, entries(1, 2, "", "alpha", "beta", strings.Repeat("large ", 200))...)
	want.Entries = append(want.Entries, entries(2, 6, "gamma of term 2")...)
	for i := range 17 {
		want.Entries = append(want.Entries, entries(2, raft.Index(7+i), fmt.Sprint("entry ", 7+i))...)
	}
	want.Entries = append(want.Entries, entries(4, 24, "", "the last")...)
	l, got, err := Open(vfs.OS{}, where, Sizes{})
	must(t, err)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("the reopened log differs from the written one (-want +got):\n%s", diff)
	}
	must(t, l.Append(nil, entries(5, 26, "by this version")))
	must(t, l.DropPrefix(25))
	if l.base.Index == 0 {
		t.Fatal("DropPrefix(25) removed no file")
	}
	must(t, l.Reset(100, 6))
	must(t, l.Append(nil, entries(6, 101, "after a snapshot")))
	must(t, l.Close())
	l, got, err = Open(vfs.OS{}, where, Sizes{})
	if err != nil || got.Base != (Position{100, 6}) || !bytes.Equal(got.Entries[0].Data, []byte("after a snapshot")) {
		t.Fatalf("Open returned %+v and the error %v; want a log after entry 100 of term 6 with the entry \"after a snapshot\"", got, err)
	}
	must(t, l.Close())
}

// One log file is replaced by an older version of itself, and then by a copy of another file.
func TestErrorNamesAReplacedFile(t *testing.T) {
	fsys := faultfs.NewMem()
	l, err := Create(fsys, dir, self, tiny)
	must(t, err)
	var early disk
	for i := range 9 {
		must(t, l.Append(nil, entries(1, raft.Index(i+1), strings.Repeat("x", 200))))
		must(t, l.Sync())
		if i == 2 {
			early = snapshot(t, fsys)
		}
	}
	must(t, l.lock.Close())
	now := snapshot(t, fsys)
	half := segmentName(2)
	if len(early) != 2 || len(now) < 4 {
		t.Fatalf("the log has %d files after three batches (want 2), and %d files after nine batches (want at least 4)", len(early), len(now))
	}
	third, _, _, err := readHead("", now[segmentName(3)], 0)
	must(t, err)
	var c *CorruptError
	_, _, err = Open(now.diskWith(t, half, early[half]), dir, tiny)
	if !errors.As(err, &c) || !strings.HasSuffix(c.File, half) || c.First != 4 || c.Last != third.last.Index || c.Rest {
		t.Errorf("file 2 was replaced by an older version, but the error does not name this file and its lost entries: %v", err)
	}
	_, _, err = Open(now.diskWith(t, half, now[segmentName(1)]), dir, tiny)
	if !errors.As(err, &c) || !strings.HasSuffix(c.File, half) || !c.Rest || !strings.Contains(err.Error(), "file 1 of the same log") {
		t.Errorf("file 2 was replaced by a copy of file 1, but the error does not say this: %v", err)
	}
}
