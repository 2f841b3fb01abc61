package wal

import (
	"bytes"
	"errors"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"raftlab/internal/node/faultfs"
	"raftlab/internal/testenv"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// verified returns the output of Verify, and checks that Verify changes no file.
func verified(t *testing.T, fsys vfs.FS) (string, error) {
	t.Helper()
	before := snapshot(t, fsys)
	var out bytes.Buffer
	_, err := Verify(fsys, dir, &out)
	for name, data := range snapshot(t, fsys) {
		if !bytes.Equal(before[name], data) {
			t.Fatalf("Verify changed the file %s, want no change", name)
		}
	}
	return out.String(), err
}

func TestVerifyReportsWhatOpenWouldFind(t *testing.T) {
	disk, _ := laterStory(t, tiny)
	said, err := verified(t, disk.diskWith(t, "", nil))
	if err != nil || !strings.Contains(said, "to 27, of terms 4 to 6") || !strings.Contains(said, "term 6, vote n2") || strings.Contains(said, "in use") {
		t.Fatalf("Verify returned %v (want no error), and must print the entries, the term and the vote of a log that is not in use:\n%s", err, said)
	}

	fsys := faultfs.NewMem()
	l, err := Create(fsys, dir, self, small)
	must(t, err)
	said, err = verified(t, fsys)
	if err != nil || !strings.Contains(said, "in use") || !strings.Contains(said, "none; the next is 1, after an entry of term 0") {
		t.Fatalf("Verify returned %v (want no error), and must print that the empty log is in use:\n%s", err, said)
	}
	must(t, l.Append(nil, entries(1, 1, "torn")))
	must(t, l.write())
	_, err = l.file.WriteAt([]byte{0xff}, l.end-1)
	must(t, err)
	must(t, l.lock.Close())
	if said, err = verified(t, fsys); err != nil || !strings.Contains(said, "unfinished") {
		t.Fatalf("Verify returned %v (want no error), and must print that the last batch is unfinished:\n%s", err, said)
	}

	for name := range disk {
		data := bytes.Clone(disk[name])
		data[20] ^= 1
		if _, err := verified(t, disk.diskWith(t, name, data)); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("with a damaged byte in %s, Verify returned %v, want ErrCorrupt", name, err)
		}
	}
	if _, err := verified(t, disk.without(100).diskWith(t, "", nil)); !errors.Is(err, ErrNotExist) {
		t.Fatalf("for a directory without a log, Verify returned %v, want ErrNotExist", err)
	}
	if _, err := Verify(faultfs.NewMem(), dir, &bytes.Buffer{}); !errors.Is(err, ErrNotExist) {
		t.Fatalf("for a missing directory, Verify returned %v, want ErrNotExist", err)
	}
}

// While Verify reads the log, another goroutine appends entries and deletes log files as fast as possible.
func TestVerifyReportsNoDamageWhileANodeWrites(t *testing.T) {
	testenv.Long(t)
	where := filepath.Join(t.TempDir(), "log")
	l, err := Create(vfs.OS{}, where, self, Sizes{Segment: 20_000, Chunk: 8192, page: 4096})
	must(t, err)
	stop := make(chan struct{})
	var written atomic.Uint64
	var writing sync.WaitGroup
	writing.Go(func() {
		for i := raft.Index(1); ; i++ {
			select {
			case <-stop:
				return
			default:
			}
			written.Store(uint64(i))
			err := errors.Join(l.Append(nil, entries(1, i, strings.Repeat("v", int(i)%900))), l.Sync())
			if i%50 == 0 {
				err = errors.Join(err, l.DropPrefix(i-20))
			}
			if err != nil {
				t.Error(err)
				return
			}
		}
	})
	for written.Load() < 500 && !t.Failed() {
		var out bytes.Buffer
		if _, err := Verify(vfs.OS{}, where, &out); err != nil || !strings.Contains(out.String(), "in use") {
			t.Errorf("Verify returned %v (want no error), and must print that the log is in use:\n%s", err, &out)
			break
		}
		must(t, Dump(vfs.OS{}, where, &out))
	}
	close(stop)
	writing.Wait()
	must(t, l.Close())
}

// tornFS simulates reads during a write: the first `reads` opened files contain zeros at offset `at`.
type tornFS struct {
	vfs.FS
	reads *int
	at    int64
}

type tornFile struct {
	vfs.File
	at int64
}

func (f tornFS) Open(name string) (vfs.File, error) {
	file, err := f.FS.Open(name)
	if *f.reads--; err != nil || *f.reads < 0 {
		return file, err
	}
	return tornFile{file, f.at}, nil
}

func (f tornFile) ReadAt(b []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(b, off)
	clear(b[f.at-off : f.at-off+8])
	return n, err
}

func TestVerifyRepeatsAReadThatFindsDamage(t *testing.T) {
	fsys := faultfs.NewMem()
	l, err := Create(fsys, dir, self, small)
	must(t, err)
	at := l.end
	for i := range 3 {
		must(t, l.Append(nil, entries(1, raft.Index(i+1), "x")))
		must(t, l.Sync())
	}
	for _, c := range []struct {
		reads int // how many times Verify finds damage before it reads the correct data
		inUse bool
		want  error
	}{{1, true, nil}, {3, true, nil}, {1000, true, ErrCorrupt}, {1, false, ErrCorrupt}, {0, false, nil}} {
		if !c.inUse {
			_ = l.lock.Close()
		}
		if _, err := Verify(tornFS{fsys, &c.reads, at}, dir, &bytes.Buffer{}); !errors.Is(err, c.want) {
			t.Errorf("for a damaged log (in use: %t), Verify returned %v, want %v", c.inUse, err, c.want)
		}
	}
}

func TestFileOfAnotherLogIsRefused(t *testing.T) {
	disk, _ := writeStory(t, tiny)
	other := faultfs.NewMem()
	l, err := Create(other, dir, Identity{ID: 8, Address: "b:1", Salt: 77}, tiny)
	must(t, err)
	for i := range 3 {
		must(t, l.Append(nil, entries(1, raft.Index(i+1), strings.Repeat("x", 700))))
		must(t, l.Sync())
	}
	_, _, err = Open(disk.diskWith(t, segmentName(2), snapshot(t, other)[segmentName(2)]), dir, tiny)
	if err == nil {
		t.Fatal("Open accepts a file of another log")
	}
}
