package wal

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"raftlab/internal/node/faultfs"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

const dir = "/node/log"

var (
	self  = Identity{ID: 7, Cluster: 9, Address: "127.0.0.1:8000", Salt: 0x5a17}
	small = Sizes{Segment: 1 << 20, Chunk: 8192, page: 4096} // one file with two pages: one for records, and one for the sync mark
	tiny  = Sizes{Segment: 600, Chunk: 4096, page: 4096}     // a new file after nearly every batch
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func entries(term raft.Term, first raft.Index, data ...string) []raft.Entry {
	var es []raft.Entry
	for i, d := range data {
		e := raft.Entry{Term: term, Index: first + raft.Index(i)}
		if d == "" {
			e.Type = raft.EntryNoop
		} else {
			e.Data = []byte(d)
		}
		es = append(es, e)
	}
	return es
}

func reopen(t testing.TB, fsys vfs.FS, o Sizes) (*Log, Recovered) {
	t.Helper()
	l, r, err := Open(fsys, dir, o)
	must(t, err)
	return l, r
}

func TestReopenedLogHasEverythingThatWasSynced(t *testing.T) {
	fsys := faultfs.NewMem()
	l, err := Create(fsys, dir, Identity{ID: 7, Address: "a:1", Salt: 1}, small)
	must(t, err)
	must(t, l.Append(&raft.HardState{Term: 1, Vote: 7}, entries(1, 1, "", "x", "y")))
	must(t, l.SetCluster(99))
	must(t, l.Sync())
	must(t, l.Append(nil, entries(2, 3, "z", strings.Repeat("long", 5000))))
	must(t, l.Append(&raft.HardState{Term: 3}, nil))
	must(t, l.Sync())
	must(t, l.Close())

	l, got := reopen(t, fsys, small)
	want := Recovered{
		Identity:  Identity{ID: 7, Cluster: 99, Address: "a:1", Salt: 1},
		HardState: raft.HardState{Term: 3},
		Entries:   append(entries(1, 1, "", "x"), entries(2, 3, "z", strings.Repeat("long", 5000))...),
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("the reopened log differs from the written one (-want +got):\n%s", diff)
	}
	if l.last != (Position{4, 2}) {
		t.Fatalf("the last entry of the log is %+v, want entry 4 of term 2", l.last)
	}
	must(t, l.Close())
	if err := l.Close(); err != nil {
		t.Fatalf("the second call of Close returned %v, want no error", err)
	}
	if err := l.Append(nil, nil); !errors.Is(err, ErrClosed) {
		t.Fatalf("Append after Close returned %v, want ErrClosed", err)
	}
}

func TestKilledProcessLosesNoWrittenRecord(t *testing.T) {
	fsys := faultfs.NewMem()
	l, err := Create(fsys, dir, self, small)
	must(t, err)
	for i := range 200 { // the records fill several pages, so the sync mark moves from page to page
		must(t, l.Append(nil, entries(1, raft.Index(i+1), strings.Repeat("v", i))))
		must(t, l.Sync())
		must(t, l.lock.Close())
		var r Recovered
		l, r = reopen(t, fsys, small)
		if len(r.Entries) != i+1 || r.Torn != 0 {
			t.Fatalf("after a kill with %d written entries, Open returns %d entries and removes %d bytes; want every entry and no removed bytes", i+1, len(r.Entries), r.Torn)
		}
	}
}

func TestLogIsReadAcrossFiles(t *testing.T) {
	fsys := faultfs.NewMem()
	l, err := Create(fsys, dir, self, tiny)
	must(t, err)
	var want []raft.Entry
	for i := range 100 {
		first := raft.Index(len(want) + 1)
		if i%7 == 6 { // replace the last five entries, some of which are in an older file
			first -= 5
			want = want[:first-1]
		}
		es := entries(raft.Term(i+1), first, fmt.Sprint("value ", i), "", "third")
		want = append(want, es...)
		must(t, l.Append(&raft.HardState{Term: raft.Term(i + 1), Vote: 3}, es))
		must(t, l.Sync())
	}
	must(t, l.Close())
	names, err := fsys.List(dir)
	must(t, err)
	if len(names) < 20 {
		t.Fatalf("the log has the files %v, want at least 20", names)
	}
	_, r := reopen(t, fsys, tiny)
	if diff := cmp.Diff(want, r.Entries); diff != "" || r.HardState != (raft.HardState{Term: 100, Vote: 3}) {
		t.Fatalf("the reopened log has the state %+v, want term 100 and vote 3; its entries differ from the written ones (-want +got):\n%s", r.HardState, diff)
	}
}

func TestAppendRefusesAGap(t *testing.T) {
	l, err := Create(faultfs.NewMem(), dir, self, small)
	must(t, err)
	must(t, l.Append(nil, entries(1, 1, "a")))
	for _, es := range [][]raft.Entry{
		entries(1, 3, "hole"), entries(1, 0, "zero"),
		{{Index: 2, Term: 1}, {Index: 4, Term: 1}},
		{{Index: 2, Term: 1, Type: 99}},
	} {
		before := l.prev
		if err := l.Append(&raft.HardState{Term: 9}, es); err == nil || l.prev != before || l.state.Term == 9 {
			t.Fatalf("Append of %v returned %v; want an error and an unchanged log", es, err)
		}
	}
	must(t, l.Append(nil, entries(1, 2, "b")))
	must(t, l.Sync())
}

// If a crash kept the cluster id without the first entry, the node would belong to a cluster without members.
func TestClusterIDAndFirstEntryAreOneBatch(t *testing.T) {
	seen := map[bool]int{}
	for seed := range uint64(200) {
		fsys := faultfs.NewMem()
		l, err := Create(fsys, dir, Identity{ID: 7, Address: "a:1", Salt: 1}, small)
		must(t, err)
		must(t, l.SetCluster(9))
		must(t, l.Append(&raft.HardState{Term: 1}, entries(1, 1, strings.Repeat("configuration", 100))))
		must(t, l.write()) // no sync
		fsys.Crash(rand.New(rand.NewPCG(seed, 0)))
		_, r := reopen(t, fsys, small)
		joined := r.Identity.Cluster != 0
		if joined != (len(r.Entries) == 1) || joined != (r.HardState.Term == 1) {
			t.Fatalf("seed %d: after a crash, the log has only a part of the batch: %+v", seed, r)
		}
		seen[joined]++
	}
	if seen[true] == 0 || seen[false] == 0 {
		t.Fatalf("the test must simulate crashes that keep a batch and crashes that lose it, but the outcomes were %v", seen)
	}
	l, err := Create(faultfs.NewMem(), dir, self, small)
	must(t, err)
	if err := l.SetCluster(10); !errors.Is(err, ErrOtherCluster) {
		t.Fatalf("SetCluster with the id of another cluster returned %v, want ErrOtherCluster", err)
	}
}

func TestLogRefusesCallsAfterAFailedWrite(t *testing.T) {
	eio := errors.New("input/output error")
	for _, op := range []faultfs.Op{faultfs.OpWrite, faultfs.OpSync, faultfs.OpRename, faultfs.OpSyncDir, faultfs.OpCreate} {
		t.Run(string(op), func(t *testing.T) {
			mem, armed := faultfs.NewMem(), false
			fsys := faultfs.Hook{FS: mem, Before: func(o faultfs.Op, _ string) error {
				if armed && o == op {
					armed = false // only one operation fails, but the log must refuse all later calls
					return eio
				}
				return nil
			}}
			l, err := Create(fsys, dir, self, tiny)
			must(t, err)
			must(t, l.Append(nil, entries(1, 1, "durable")))
			must(t, l.Sync())
			armed = true
			must(t, l.Append(nil, entries(1, 2, strings.Repeat("rotate", 200))))
			first := l.Sync()
			rotation := op != faultfs.OpWrite && op != faultfs.OpSync
			if rotation != (first == nil) { // a rotation fails after the batch is durable, so Sync must return nil
				t.Fatalf("Sync returned %v; it must return an error only if the batch is not durable", first)
			}
			for _, err := range []error{l.Append(nil, entries(1, 3, "x")), l.Sync(), l.SetCluster(9), l.Close()} {
				if !errors.Is(err, eio) {
					t.Fatalf("after the failed disk operation, a call returned %v, want an error that contains the disk error", err)
				}
			}
			_, r := reopen(t, mem, tiny)
			if n := len(r.Entries); n == 0 || rotation && n != 2 {
				t.Fatalf("Open returned %d entries; want at least one, and both if Sync returned no error", n)
			}
		})
	}
}

func TestUnusableDirectoryIsRefusedWithAReason(t *testing.T) {
	root := t.TempDir()
	path := func(name string) string { return filepath.Join(root, name) }
	must(t, os.WriteFile(path("file"), nil, 0o644))
	must(t, os.Mkdir(path("foreign"), 0o755))
	must(t, os.WriteFile(path("foreign/notes.txt"), []byte("mine"), 0o644))
	must(t, os.Mkdir(path("empty"), 0o755))
	open, err := Create(vfs.OS{}, path("open"), self, Sizes{})
	must(t, err)
	defer func() { must(t, open.Close()) }()
	full, err := Create(vfs.OS{}, path("full"), self, Sizes{})
	must(t, err)
	must(t, full.Close())

	readOnly := faultfs.Hook{FS: vfs.OS{}, Before: func(op faultfs.Op, name string) error {
		return &os.PathError{Op: string(op), Path: name, Err: os.ErrPermission}
	}}
	for _, c := range []struct {
		what string
		err  func() error
		is   error
		says string
	}{
		{"open a missing directory", func() error { _, _, err := Open(vfs.OS{}, path("none"), Sizes{}); return err }, ErrNotExist, "none"},
		{"open an empty directory", func() error { _, _, err := Open(vfs.OS{}, path("empty"), Sizes{}); return err }, ErrNotExist, "empty"},
		{"open a directory with an unknown file", func() error { _, _, err := Open(vfs.OS{}, path("foreign"), Sizes{}); return err }, ErrForeign, "notes.txt"},
		{"open a file as a directory", func() error { _, _, err := Open(vfs.OS{}, path("file"), Sizes{}); return err }, nil, "not a directory"},
		{"open a log that is already open", func() error { _, _, err := Open(vfs.OS{}, path("open"), Sizes{}); return err }, ErrLocked, "another process"},
		{"open a read-only directory", func() error { _, _, err := Open(readOnly, path("full"), Sizes{}); return err }, os.ErrPermission, "not writable"},
		{"create in a directory with a log", func() error { _, err := Create(vfs.OS{}, path("full"), self, Sizes{}); return err }, ErrExist, "full"},
		{"create in a directory with an unknown file", func() error { _, err := Create(vfs.OS{}, path("foreign"), self, Sizes{}); return err }, ErrForeign, "notes.txt"},
		{"create in a file instead of a directory", func() error { _, err := Create(vfs.OS{}, path("file"), self, Sizes{}); return err }, nil, "not a directory"},
		{"create in a read-only directory", func() error { _, err := Create(readOnly, path("empty"), self, Sizes{}); return err }, os.ErrPermission, "permission"},
		{"create without an id", func() error { _, err := Create(vfs.OS{}, path("x"), Identity{}, Sizes{}); return err }, nil, "the id must not be zero"},
	} {
		err := c.err()
		if err == nil || c.is != nil && !errors.Is(err, c.is) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: got the error %v, want an error that contains %q", c.what, err, c.says)
		}
	}
	if b, err := os.ReadFile(path("foreign/notes.txt")); err != nil || string(b) != "mine" {
		t.Fatal("Create changed notes.txt, which is not a file of the log")
	}
	if names, err := (vfs.OS{}).List(path("foreign")); err != nil || len(names) != 1 {
		t.Fatal("Create refused the directory, but added files to it:", names, err)
	}
}

func TestCloseUnlocksTheDirectory(t *testing.T) {
	where := filepath.Join(t.TempDir(), "log")
	l, err := Create(vfs.OS{}, where, self, Sizes{})
	must(t, err)
	must(t, l.Append(nil, entries(1, 1, "on a real disk")))
	must(t, l.Close())
	l, r, err := Open(vfs.OS{}, where, Sizes{})
	must(t, err)
	if len(r.Entries) != 1 || string(r.Entries[0].Data) != "on a real disk" {
		t.Fatalf("the reopened log has %+v, want the only entry \"on a real disk\"", r)
	}
	must(t, l.Close())
}

func TestDumpPrintsRecordsAfterDamagedBytes(t *testing.T) {
	fsys := faultfs.NewMem()
	l, err := Create(fsys, dir, self, small)
	must(t, err)
	must(t, l.Append(&raft.HardState{Term: 1, Vote: 7}, entries(1, 1, "first", "second")))
	must(t, l.Close())
	f, err := fsys.OpenWrite(filepath.Join(dir, segmentName(1)))
	must(t, err)
	_, err = f.WriteAt([]byte{0xff}, 150) // damage the record with term and vote
	must(t, err)
	var out bytes.Buffer
	must(t, Dump(fsys, dir, &out))
	for _, want := range []string{"segment", "? ", "entry    term 1 index 1", "does not continue the previous record", "entry    term 1 index 2", "mark"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the dump lacks %q:\n%s", want, out.String())
		}
	}
}

func TestFileSizesMayChangeWhenALogIsReopened(t *testing.T) {
	fsys := faultfs.NewMem()
	l, err := Create(fsys, dir, self, Sizes{Segment: 6000, Chunk: 100})
	must(t, err)
	for i := range raft.Index(200) {
		must(t, l.Append(nil, entries(1, i+1, strings.Repeat("x", 100))))
		must(t, l.Sync())
	}
	must(t, l.Close())
	if files := snapshot(t, fsys); len(files) < 4 {
		t.Fatalf("the log has %d files; 200 entries of 100 bytes need more than three files of 6000 bytes", len(files))
	}
	for _, s := range []Sizes{{}, {Segment: 1 << 20}, {Segment: 6000, Chunk: 8192}} {
		l, found := reopen(t, fsys, s)
		if len(found.Entries) != 200 {
			t.Fatalf("with the sizes %+v, Open returned %d entries, want 200", s, len(found.Entries))
		}
		must(t, l.Close())
	}
}

func BenchmarkAppendSync(b *testing.B) {
	for _, n := range []int{1, 64} {
		b.Run(fmt.Sprintf("%dx300B", n), func(b *testing.B) {
			l, err := Create(vfs.OS{}, filepath.Join(b.TempDir(), "log"), self, Sizes{})
			must(b, err)
			batch := make([]raft.Entry, n)
			data := bytes.Repeat([]byte("x"), 300)
			b.SetBytes(int64(300 * n))
			b.ReportAllocs()
			for b.Loop() {
				for i := range batch {
					batch[i] = raft.Entry{Term: 1, Index: l.last.Index + raft.Index(i) + 1, Data: data}
				}
				must(b, l.Append(nil, batch))
				must(b, l.Sync())
			}
			must(b, l.Close())
		})
	}
}
