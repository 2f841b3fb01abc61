package snapshot

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"raftlab/internal/node/faultfs"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// small returns a file system with a snapshot of two chunks, and the bytes of the snapshot file.
func small(t testing.TB) (*faultfs.Mem, []byte) {
	t.Helper()
	fsys := faultfs.NewMem()
	st := open(t, fsys)
	w, err := st.Create(at(7))
	must(t, err)
	for _, part := range []string{"first chunk", "second chunk, of another length"} {
		_, err = w.Write([]byte(part))
		must(t, err)
		must(t, w.flush())
	}
	must(t, w.Commit())
	return fsys, raw(t, st, at(7))
}

func damages(data []byte, at int) map[string][]byte {
	change := func(f func(b []byte) []byte) []byte { return f(bytes.Clone(data)) }
	return map[string][]byte{
		"cut":      bytes.Clone(data[:at]),
		"flip":     change(func(b []byte) []byte { b[at] ^= 1 << (at % 8); return b }),
		"flip all": change(func(b []byte) []byte { b[at] = ^b[at]; return b }),
		"zero":     change(func(b []byte) []byte { b[at] = 0; return b }),
		"zero 8":   change(func(b []byte) []byte { clear(b[at:min(at+8, len(b))]); return b }),
		"remove":   change(func(b []byte) []byte { return append(b[:at], b[at+1:]...) }),
		"insert":   change(func(b []byte) []byte { return append(b[:at:at], append([]byte{0}, data[at:]...)...) }),
		"double":   change(func(b []byte) []byte { return append(b, b[at:]...) }),
	}
}

// Damage to any byte, on disk or during a transfer, must cause an error with advice. The reader must not return wrong data before the
// error.
func TestDamageAtEveryByteIsFound(t *testing.T) {
	_, data := small(t)
	want := "first chunksecond chunk, of another length"
	for at8 := range data {
		for what, damaged := range damages(data, at8) {
			if bytes.Equal(damaged, data) {
				continue
			}
			fsys := faultfs.NewMem()
			must(t, fsys.MkdirAll(dir))
			f, err := fsys.Create(filepath.Join(dir, fileName(at(7))))
			must(t, err)
			_, err = f.WriteAt(damaged, 0)
			must(t, err)
			st, err := Open(fsys, dir)
			if err == nil {
				var got []byte
				got, err = load(st, at(7))
				if !strings.HasPrefix(want, string(got)) {
					t.Fatalf("after the damage %q at byte %d, the reader returned the wrong data %q", what, at8, got)
				}
				if verified := st.Verify(at(7)); verified == nil {
					t.Fatalf("after the damage %q at byte %d, Verify finds no damage", what, at8)
				}
				if err := save(st, at(9), nil); err != nil {
					t.Fatal(err)
				}
			}
			if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "rejoin it") || !strings.Contains(err.Error(), "at byte") {
				t.Fatalf("after the damage %q at byte %d, the reader returned the error %v, want ErrDamaged with advice", what, at8, err)
			}

			other := open(t, faultfs.NewMem())
			if err := receive(other, bytes.NewReader(damaged), at(7), nil); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "nothing was kept") {
				t.Fatalf("the received snapshot has the damage %q at byte %d, but Stage returned %v, want ErrDamaged", what, at8, err)
			}
			if _, ok := other.Latest(); ok || len(files(t, other.fs)) != 0 {
				t.Fatalf("after a received snapshot with the damage %q at byte %d, the store has the files %v, want none", what, at8, files(t, other.fs))
			}
		}
	}
}

// Each chunk is undamaged, but chunks are moved, missing or repeated.
func TestMovedOrMissingChunksAreRefused(t *testing.T) {
	st := open(t, faultfs.NewMem())
	w, err := st.Create(at(7))
	must(t, err)
	for _, part := range []string{"one", "two", "six"} {
		_, err = w.Write([]byte(part))
		must(t, err)
		must(t, w.flush())
	}
	must(t, w.Commit())
	data := raw(t, st, at(7))
	const size = chunkHead + 3
	first := len(data) - footerSize - 3*size
	chunk := func(n int) []byte { return data[first+n*size : first+(n+1)*size] }
	for _, order := range [][]int{{0, 2, 1}, {1, 0, 2}, {0, 0, 1, 2}, {0, 1}, {0, 1, 1}, {2, 1, 0}} {
		changed := bytes.Clone(data[:first])
		for _, n := range order {
			changed = append(changed, chunk(n)...)
		}
		changed = append(changed, data[len(data)-footerSize:]...)
		if err := receive(open(t, faultfs.NewMem()), bytes.NewReader(changed), at(7), nil); !errors.Is(err, ErrDamaged) {
			t.Errorf("for a snapshot with its chunks in the order %v, Stage returned %v, want ErrDamaged", order, err)
		}
	}
}

func TestAnUnreadableSnapshotIsKept(t *testing.T) {
	fsys, data := small(t)
	f, err := fsys.OpenWrite(filepath.Join(dir, fileName(at(7))))
	must(t, err)
	_, err = f.WriteAt([]byte{^data[20]}, 20)
	must(t, err)
	if _, err := Open(fsys, dir); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), fileName(at(7))) {
		t.Fatalf("Open returned %v, want ErrDamaged with the name of the damaged file", err)
	}
	f2, err := fsys.Create(filepath.Join(dir, fileName(at(9)))) // a newer readable snapshot, so that Open succeeds
	must(t, err)
	newer := open(t, faultfs.NewMem())
	must(t, save(newer, at(9), nil))
	_, err = f2.WriteAt(raw(t, newer, at(9)), 0)
	must(t, err)
	st := open(t, fsys)
	must(t, save(st, at(10), nil))
	if n := files(t, fsys); len(n) != 2 || n[0] != fileName(at(7)) || n[1] != fileName(at(10)) {
		t.Fatalf("the directory has the files %v, want only the damaged snapshot 7 and the newest snapshot 10", n)
	}
}

// Open must refuse a file if its header does not match the file name. Stage must refuse a file if its header does not match the
// snapshot that the caller expects.
func TestSnapshotWithAnotherHeaderIsRefused(t *testing.T) {
	fsys, data := small(t)
	must(t, fsys.Rename(filepath.Join(dir, fileName(at(7))), filepath.Join(dir, fileName(at(8)))))
	if _, err := Open(fsys, dir); !errors.Is(err, ErrDamaged) {
		t.Fatalf("Open returned %v, want ErrDamaged", err)
	}
	for _, change := range []func(*raft.Snapshot){
		func(s *raft.Snapshot) { s.Index++ }, func(s *raft.Snapshot) { s.Term++ }, func(s *raft.Snapshot) { s.ConfigurationIndex++ },
		func(s *raft.Snapshot) { s.Configuration.Members = s.Configuration.Members[:1] },
	} {
		want := at(7)
		change(&want)
		st := open(t, faultfs.NewMem())
		if err := receive(st, bytes.NewReader(data), want, nil); !errors.Is(err, ErrDamaged) {
			t.Fatalf("for a snapshot with an unexpected header, Stage returned %v, want ErrDamaged", err)
		}
		if n := files(t, st.fs); len(n) != 0 {
			t.Fatalf("after Stage refused a snapshot, the store has the files %v, want none", n)
		}
	}
}

func TestOpenIgnoresUnknownFiles(t *testing.T) {
	fsys := faultfs.NewMem()
	must(t, fsys.MkdirAll(dir))
	for _, n := range []string{"notes.txt", "0000-1.snap", "x.tmp", "1-" + fileName(at(1)) + tempSuffix} {
		f, err := fsys.Create(filepath.Join(dir, n))
		must(t, err)
		must(t, f.Close())
	}
	st := open(t, fsys)
	if _, ok := st.Latest(); ok || len(files(t, fsys)) != 3 {
		t.Fatalf("Latest found a snapshot: %t (want false); the directory has the files %v (want 3 files)", ok, files(t, fsys))
	}
}

// brokenReader simulates a broken connection: at the end of the data, it returns `err` instead of io.EOF.
type brokenReader struct {
	r   io.Reader
	err error
}

func (b brokenReader) Read(p []byte) (int, error) {
	n, err := b.r.Read(p)
	if errors.Is(err, io.EOF) {
		err = b.err
	}
	return n, err
}

func TestABrokenConnectionIsNotReportedAsDamage(t *testing.T) {
	_, data := small(t)
	cut := errors.New("connection reset")
	for n := range data {
		st := open(t, faultfs.NewMem())
		err := receive(st, brokenReader{bytes.NewReader(data[:n]), cut}, at(7), nil)
		if !errors.Is(err, cut) || errors.Is(err, ErrDamaged) || len(files(t, st.fs)) != 0 {
			t.Fatalf("the stream broke after %d bytes: receive returned %v (want %v), and the store has the files %v (want none)", n, err, cut, files(t, st.fs))
		}
	}
}

func TestStageNeedsMemoryForOneChunkOnly(t *testing.T) {
	source, err := Open(vfs.OS{}, filepath.Join(t.TempDir(), "a"))
	must(t, err)
	w, err := source.Create(at(1))
	must(t, err)
	part := state(1, 1<<20)
	const parts = 48
	for range parts {
		_, err = w.Write(part)
		must(t, err)
	}
	must(t, w.Commit())
	st, err := Open(vfs.OS{}, filepath.Join(t.TempDir(), "b"))
	must(t, err)
	r, _, err := source.Raw(at(1))
	must(t, err)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	must(t, receive(st, r, at(1), nil))
	must(t, st.Verify(at(1)))
	runtime.ReadMemStats(&after)
	must(t, r.Close())
	if got := after.TotalAlloc - before.TotalAlloc; got > 4<<20 {
		t.Errorf("Stage and Verify allocate %d bytes for a snapshot of %d MiB, want at most 4 MiB", got, parts)
	}
}

// For any input, Stage must return an error or store the snapshot, and must never panic.
func FuzzReceive(f *testing.F) {
	_, data := small(f)
	f.Add(data)
	f.Add(data[:60])
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, data []byte) {
		st := open(t, faultfs.NewMem())
		d := decoder{r: bytes.NewReader(data)}
		want := at(7)
		if d.header() == nil {
			want = d.snapshot
		}
		if err := receive(st, bytes.NewReader(data), want, nil); err != nil {
			if n := files(t, st.fs); len(n) != 0 {
				t.Fatalf("after a refused snapshot, the store has the files %v, want none", n)
			}
			return
		}
		if !bytes.Equal(raw(t, st, want), data) {
			t.Fatal("the stored snapshot differs from the received one")
		}
		must(t, st.Verify(want))
	})
}
