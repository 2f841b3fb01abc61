package wal

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"raftlab/internal/node/faultfs"
	"raftlab/internal/testenv"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// disk maps the name of each log file to its content.
type disk map[string][]byte

func snapshot(t testing.TB, fsys vfs.FS) disk {
	t.Helper()
	names, err := fsys.List(dir)
	must(t, err)
	d := disk{}
	for _, name := range names {
		if name != LockName {
			d[name], err = readSegment(fsys, filepath.Join(dir, name))
			must(t, err)
		}
	}
	return d
}

// diskWith returns a new file system with the files of d, but writes `data` to the file `name`. If data is nil, diskWith leaves
// out this file.
func (d disk) diskWith(t testing.TB, name string, data []byte) *faultfs.Mem {
	t.Helper()
	fsys := faultfs.NewMem()
	must(t, fsys.MkdirAll(dir))
	for n, b := range d {
		if n == name {
			b = data
		}
		if b == nil {
			continue
		}
		f, err := fsys.Create(filepath.Join(dir, n))
		must(t, err)
		_, err = f.WriteAt(b, 0)
		must(t, err)
		must(t, f.Sync())
	}
	must(t, fsys.SyncDir(dir))
	return fsys
}

// damages returns one damaged copy of a file for each type of damage. The damage begins at the given offset.
func damages(data []byte, at int) map[string][]byte {
	all := map[string][]byte{"cut": bytes.Clone(data[:at])}
	change := func(name string, from, to int, f func(byte) byte) {
		b := bytes.Clone(data)
		for i := from; i < min(to, len(b)); i++ {
			b[i] = f(b[i])
		}
		all[name] = b
	}
	change("flip one bit", at, at+1, func(b byte) byte { return b ^ 1<<(at%8) })
	change("flip all bits", at, at+1, func(b byte) byte { return ^b })
	change("zero a byte", at, at+1, func(byte) byte { return 0 })
	change("zero 8 bytes", at, at+8, func(byte) byte { return 0 })
	if at%faultfs.SectorSize == 0 {
		change("zero a sector", at, at+faultfs.SectorSize, func(byte) byte { return 0 })
		change("zero a page", at/4096*4096, at/4096*4096+4096, func(byte) byte { return 0 })
	}
	return all
}

// writeStory writes a log with records of all types except reset and drop, and syncs each batch. writeStory returns the files
// of the log, and the state that Open must recover from them.
func writeStory(t testing.TB, o Sizes) (disk, Recovered) {
	t.Helper()
	fsys := faultfs.NewMem()
	id := self
	id.Cluster = 0
	l, err := Create(fsys, dir, id, o)
	must(t, err)
	sync := func(hs *raft.HardState, es []raft.Entry) {
		t.Helper()
		must(t, l.Append(hs, es))
		must(t, l.Sync())
	}
	sync(&raft.HardState{Term: 1, Vote: 7}, entries(1, 1, "", "alpha", "beta"))
	must(t, l.SetCluster(9))
	sync(nil, entries(1, 4, "gamma", strings.Repeat("large ", 150)))
	sync(&raft.HardState{Term: 2, Vote: 3}, nil)
	sync(nil, entries(2, 3, "beta of term 2", "delta"))
	sync(&raft.HardState{Term: 4}, entries(3, 5, "", "epsilon", "zeta", "eta"))
	must(t, l.lock.Close()) // the process is killed before it closes the log
	want := Recovered{Identity: self, HardState: raft.HardState{Term: 4},
		Entries: append(append(entries(1, 1, "", "alpha"), entries(2, 3, "beta of term 2", "delta")...), entries(3, 5, "", "epsilon", "zeta", "eta")...)}
	return snapshot(t, fsys), want
}

// After any damage, Open must return either all synced data or ErrCorrupt. It must never lose or change an entry without an
// error.
func TestDamageToSyncedBytesIsReported(t *testing.T) {
	testenv.Long(t)
	for _, c := range []struct {
		name  string
		write func(testing.TB, Sizes) (disk, Recovered)
		sizes Sizes
		every int // 5 means that the test damages every fifth byte
	}{
		{"one file", writeStory, small, 1}, {"many files", writeStory, tiny, 5},
		{"one file with resets", laterStory, small, 3}, {"many files with resets and a drop", laterStory, tiny, 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			disk, want := c.write(t, c.sizes)
			refused, opened := 0, 0
			for file, data := range disk {
				for at := 0; at < len(data); at += c.every {
					for what, damaged := range damages(data, at) {
						if bytes.Equal(damaged, data) {
							continue
						}
						fsys := disk.diskWith(t, file, damaged)
						_, got, err := Open(fsys, dir, c.sizes)
						if err != nil {
							refused++
							checkRefusal(t, fmt.Sprint(what, " at ", at, " of ", file), err, fsys, disk, file, damaged)
							continue
						}
						opened++
						got.Torn = 0
						if !equal(want, got) {
							t.Fatalf("%s at byte %d of %s: Open returns wrong data: %s", what, at, file, cmp.Diff(want, got))
						}
					}
				}
			}
			if refused < 1000 || opened < 1000 {
				t.Fatalf("Open refused %d damaged logs and opened %d, want at least 1000 of each", refused, opened)
			}
		})
	}
}

func checkRefusal(t *testing.T, what string, err error, fsys vfs.FS, disk disk, file string, damaged []byte) {
	t.Helper()
	var corrupt *CorruptError
	if !errors.Is(err, ErrCorrupt) || !errors.As(err, &corrupt) || !strings.Contains(err.Error(), "rejoin it") {
		t.Fatalf("%s: Open returns %v, want a CorruptError that contains \"join again\"", what, err)
	}
	after := snapshot(t, fsys)
	for n, b := range disk {
		if n == file {
			b = damaged
		}
		if !bytes.Equal(after[n], b) {
			t.Fatalf("%s: Open refused the log but changed file %s", what, n)
		}
	}
}

// If one record is damaged, the error names the entry in that record.
func TestErrorNamesTheLostEntries(t *testing.T) {
	disk, _ := writeStory(t, small)
	file := segmentName(1)
	data := disk[file]
	seen := raft.Index(0)
	for at := 0; at < len(data); {
		r, size, ok := parse(data[at:])
		if !ok || r.kind == recordMark {
			break
		}
		damaged := bytes.Clone(data)
		damaged[at+20] ^= 4
		_, _, err := Open(disk.diskWith(t, file, damaged), dir, small)
		var c *CorruptError
		if !errors.As(err, &c) {
			t.Fatalf("after damage to the %v record at byte %d, Open returns %v, want a CorruptError", r.kind, at, err)
		}
		if r.kind == recordEntry {
			want := raft.Index(r.index)
			if c.First > want || c.Last < want || c.Rest || c.Offset != int64(at) {
				t.Errorf("entry %d at byte %d is damaged, but the error names entries %d to %d at byte %d", want, at, c.First, c.Last, c.Offset)
			}
			if next, _, _ := parse(data[at+size:]); next.kind == recordEntry && c.First != c.Last {
				t.Errorf("only entry %d is damaged, but the error names entries %d to %d", want, c.First, c.Last)
			}
			seen = raft.Index(r.index)
		}
		at += size
	}
	if seen != 8 {
		t.Fatalf("the last entry record in the file has index %d, want 8", seen)
	}
}

func TestMissingFileIsReported(t *testing.T) {
	for _, write := range []func(testing.TB, Sizes) (disk, Recovered){writeStory, laterStory} {
		disk, want := write(t, tiny)
		for file := range disk {
			_, _, err := Open(disk.diskWith(t, file, nil), dir, tiny)
			var c *CorruptError
			if !errors.As(err, &c) {
				t.Fatalf("without the file %s, Open returned %v, want ErrCorrupt", file, err)
			}
			if c.First <= want.Base.Index {
				t.Errorf("without the file %s, the error names entry %d, which DropPrefix had deleted: %v", file, c.First, err)
			}
		}
	}
}

// The seal record at the end of the first file proves that a second file existed.
func TestMissingFileIsReportedAfterAPowerLoss(t *testing.T) {
	for seed := range uint64(30) {
		fsys := faultfs.NewMem()
		l, err := Create(fsys, dir, self, tiny)
		must(t, err)
		must(t, l.Append(nil, entries(1, 1, strings.Repeat("x", 700))))
		must(t, l.Sync())
		must(t, l.Append(nil, entries(1, 2, "in the second file")))
		must(t, l.Sync())
		fsys.Crash(rand.New(rand.NewPCG(seed, 0)))
		must(t, fsys.Remove(filepath.Join(dir, segmentName(2))))
		if _, _, err := Open(fsys, dir, tiny); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("seed %d: without the second file, Open returns %v, want ErrCorrupt", seed, err)
		}
	}
}

// The crash comes after the log created a new file, but before the log wrote the seal record at the end of the old file.
func TestOpenSealsAFileThatACrashLeftUnsealed(t *testing.T) {
	disk, want := writeStory(t, tiny)
	last := uint64(len(disk))
	old := bytes.Clone(disk[segmentName(last-1)])
	head, _, _, err := readHead("", disk[segmentName(last)], 0)
	must(t, err)
	clear(old[head.prevEnd:])
	fsys := disk.diskWith(t, segmentName(last-1), old)
	_, got, err := Open(fsys, dir, tiny)
	if err != nil || !equal(want, got) {
		t.Fatalf("Open returned %+v and the error %v, want %+v", got, err, want)
	}
	fsys.Crash(rand.New(rand.NewPCG(1, 1)))
	must(t, fsys.Remove(filepath.Join(dir, segmentName(last))))
	if _, _, err := Open(fsys, dir, tiny); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("without the last file, Open returns %v, want ErrCorrupt", err)
	}
}

// If a crash interrupts the creation of a log file, the unfinished file keeps its temporary name.
func TestOpenRemovesAnUnfinishedFile(t *testing.T) {
	fsys := faultfs.NewMem()
	l, err := Create(fsys, dir, self, tiny)
	must(t, err)
	must(t, l.Close())
	f, err := fsys.Create(filepath.Join(dir, "0000000000000002.wal.tmp"))
	must(t, err)
	_, err = f.WriteAt([]byte("half a segment"), 0)
	must(t, err)
	l, _ = reopen(t, fsys, tiny)
	must(t, l.Append(nil, entries(1, 1, strings.Repeat("rotate", 200))))
	must(t, l.Sync())
	must(t, l.Close())
	if _, ok := snapshot(t, fsys)[segmentName(2)]; !ok {
		t.Fatal("after the restart, a large batch must make the log create a second file, but the file is missing")
	}
}

// After a failed fsync, the kernel may keep records only in memory, and a later fsync does not write them. Open must therefore
// rewrite the last records, unless a later record proves that they are durable.
func TestOpenRewritesRecordsThatMayNotBeDurable(t *testing.T) {
	fsys := faultfs.NewMem()
	l, err := Create(fsys, dir, self, small)
	must(t, err)
	must(t, l.Append(nil, entries(1, 1, "proven")))
	must(t, l.Sync())
	proven := l.synced
	must(t, l.Append(nil, entries(1, 2, "written but not synced")))
	must(t, l.write())
	end := l.end
	must(t, l.lock.Close())
	watched := &watchedFS{FS: fsys}
	_, r, err := Open(watched, dir, small)
	if err != nil || len(r.Entries) != 2 {
		t.Fatalf("Open returned %+v and the error %v, want two entries", r, err)
	}
	if want := [2]int64{proven, end}; len(watched.writes) == 0 || watched.writes[0] != want {
		t.Fatalf("Open wrote the byte ranges %v; the first must be %v", watched.writes, want)
	}
}

type watchedFS struct {
	vfs.FS
	writes [][2]int64
}

type watchedFile struct {
	vfs.File
	fs *watchedFS
}

func (w *watchedFS) OpenWrite(name string) (vfs.File, error) {
	f, err := w.FS.OpenWrite(name)
	return watchedFile{f, w}, err
}

func (f watchedFile) WriteAt(b []byte, off int64) (int, error) {
	f.fs.writes = append(f.fs.writes, [2]int64{off, off + int64(len(b))})
	return f.File.WriteAt(b, off)
}

// The test replaces the record of entry 2 with another valid record. The record of entry 3 still contains the checksum of the
// replaced record.
func TestRecordWithAWrongPreviousChecksumIsReported(t *testing.T) {
	history := func(second string) ([]byte, disk, int64) {
		fsys := faultfs.NewMem()
		l, err := Create(fsys, dir, self, small)
		must(t, err)
		must(t, l.Append(nil, entries(1, 1, "first", second)))
		must(t, l.Sync())
		at := l.end
		must(t, l.Append(nil, entries(1, 3, "third")))
		must(t, l.Sync())
		d := snapshot(t, fsys)
		return d[segmentName(1)], d, at
	}
	one, disk, at := history("this")
	two, _, _ := history("that")
	spliced := append(bytes.Clone(one[:at]), two[at:]...)
	_, r, err := Open(disk.diskWith(t, segmentName(1), spliced), dir, small)
	var c *CorruptError
	if !errors.As(err, &c) || c.Offset != at {
		t.Fatalf("Open returned %+v and the error %v, want a CorruptError at byte %d", r, err, at)
	}
}

func FuzzOpen(f *testing.F) {
	disk, _ := writeStory(f, small)
	f.Add(disk[segmentName(1)])
	f.Add(disk[segmentName(1)][:300])
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, data []byte) {
		fsys := disk.diskWith(t, segmentName(1), append([]byte{}, data...))
		l, r, err := Open(fsys, dir, small)
		if err != nil {
			return
		}
		// If Open accepts a log, the log must accept new entries.
		must(t, l.Append(nil, entries(9, r.last()+1, "more")))
		must(t, l.Close())
		if _, again, err := Open(fsys, dir, small); err != nil || len(again.Entries) != len(r.Entries)+1 {
			t.Fatalf("after one more entry, Open returned %d entries and the error %v, want %d entries", len(again.Entries), err, len(r.Entries)+1)
		}
	})
}

// The records have correct checksums but arbitrary content, as if a bug in the log had written them.
func FuzzRecords(f *testing.F) {
	f.Add([]byte("\x02\x00\x00\x01\x01\x03abc\x04\x01\x00\x00\x00\x00\x02\x00\x00\x01\x02\x01z"))
	f.Add([]byte("\x03\x00\x00\x00\x07\x08voterno1\x05\x00\x00\x00\x00\x08cluster9\x07\x00\x00\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, script []byte) {
		fsys := faultfs.NewMem()
		l, err := Create(fsys, dir, self, small)
		must(t, err)
		for len(script) >= 6 {
			payload := script[6:min(len(script), 6+int(script[5])%32)]
			l.add(record{kind: recordType(script[0] % 10), more: script[1]&1 == 1, entry: script[2] % 5,
				index: uint64(script[3] % 16), term: uint64(script[4]), payload: payload})
			script = script[6+len(payload):]
		}
		must(t, l.write())
		must(t, l.lock.Close())
		l, r, err := Open(fsys, dir, small)
		if err != nil {
			return
		}
		for i, e := range r.Entries {
			if e.Index != r.Base.Index+raft.Index(i+1) {
				t.Fatalf("Open returns entry %d at position %d of Recovered.Entries, but the indexes must be consecutive", e.Index, i)
			}
		}
		must(t, l.Append(nil, entries(9, r.last()+1, "more")))
		must(t, l.Close())
		if _, again, err := Open(fsys, dir, small); err != nil || len(again.Entries) != len(r.Entries)+1 {
			t.Fatalf("after one more entry, Open returned %d entries and the error %v, want %d entries", len(again.Entries), err, len(r.Entries)+1)
		}
	})
}
