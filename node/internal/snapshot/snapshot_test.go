package snapshot

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"raftlab/internal/node/faultfs"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

const dir = "/member/snapshots"

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func at(index raft.Index) raft.Snapshot {
	return raft.Snapshot{Index: index, Term: 3, ConfigurationIndex: index / 2, Configuration: raft.Configuration{Members: []raft.Member{
		{ID: 1, Address: "a:1"}, {ID: 2, Address: "b:2", Learner: true}}}}
}

func state(index raft.Index, size int) []byte {
	b := make([]byte, size)
	rng := rand.NewChaCha8([32]byte{byte(index)})
	_, _ = rng.Read(b)
	return b
}

func open(t testing.TB, fsys vfs.FS) *Store {
	t.Helper()
	st, err := Open(fsys, dir)
	must(t, err)
	return st
}

func save(st *Store, s raft.Snapshot, data []byte) error {
	w, err := st.Create(s)
	if err != nil {
		return err
	}
	defer w.Abort()
	if _, err := w.Write(data); err != nil {
		return err
	}
	return w.Commit()
}

func load(st *Store, s raft.Snapshot) ([]byte, error) {
	r, err := st.Read(s)
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(r)
	return b, errors.Join(err, r.Close())
}

func raw(t testing.TB, st *Store, s raft.Snapshot) []byte {
	t.Helper()
	r, size, err := st.Raw(s)
	must(t, err)
	b, err := io.ReadAll(r)
	must(t, errors.Join(err, r.Close()))
	if int64(len(b)) != size {
		t.Fatalf("the reader from Raw returns %d bytes, but Raw returned the size %d", len(b), size)
	}
	return b
}

func files(t testing.TB, fsys vfs.FS) []string {
	t.Helper()
	names, err := fsys.List(dir)
	must(t, err)
	return names
}

func TestCommittedSnapshotCanBeReadAndSent(t *testing.T) {
	here, there := filepath.Join(t.TempDir(), "here"), filepath.Join(t.TempDir(), "there")
	for _, size := range []int{0, 1, maxChunk - 1, maxChunk, maxChunk + 1, 3*maxChunk + 7, syncEvery + 100} {
		st, err := Open(vfs.OS{}, here)
		must(t, err)
		s, data := at(raft.Index(size+1)), state(1, size)
		must(t, save(st, s, data))
		must(t, st.Verify(s))
		st, err = Open(vfs.OS{}, here)
		must(t, err)
		found, ok := st.Latest()
		got, err := load(st, found)
		if !ok || !sameSnapshot(found, s) || err != nil || !bytes.Equal(got, data) {
			t.Fatalf("after a snapshot with %d bytes of state was saved, the reopened store returns snapshot %v, error %v and %d bytes of state; want the saved snapshot", size, found, err, len(got))
		}
		other, err := Open(vfs.OS{}, there)
		must(t, err)
		file, n, err := st.Raw(found)
		must(t, err)
		must(t, receive(other, io.LimitReader(file, n), found, nil))
		must(t, file.Close())
		if got, err := load(other, found); err != nil || !bytes.Equal(got, data) {
			t.Fatalf("a received snapshot with %d bytes of state cannot be read: %v, %d bytes", size, err, len(got))
		}
	}
	names, err := vfs.OS{}.List(there)
	if err != nil || len(names) != 1 {
		t.Fatalf("the directory has the files %v (error %v), want one file", names, err)
	}
}

// The test simulates a power loss before each disk operation, while snapshots are written and received. The store must then have the
// last committed snapshot or a newer one.
func TestCrashAtAnyStepKeepsCommittedSnapshots(t *testing.T) {
	states := map[raft.Index][]byte{}
	for i := range raft.Index(6) {
		states[10*(i+1)] = state(i, int(i)*1000+maxChunk*int(i%2))
	}
	source := open(t, faultfs.NewMem())
	var streams [][]byte
	for _, i := range []raft.Index{20, 40, 60} {
		must(t, save(source, at(i), states[i]))
		streams = append(streams, raw(t, source, at(i)))
	}
	seen := map[string]int{}

	seeds := uint64(60)
	if testing.Short() {
		seeds = 10
	}

	for seed := range seeds {
		rng := rand.New(rand.NewPCG(seed, 0))
		disk := faultfs.NewMem()
		committed := raft.Index(0)
		look := func() {
			after := disk.CrashClone(rng)
			st := open(t, after)
			found, ok := st.Latest()
			seen[fmt.Sprint(committed, found.Index)]++
			if found.Index < committed || ok != (found.Index > 0) {
				t.Fatalf("seed %d: snapshot %d was committed, but Open finds snapshot %d", seed, committed, found.Index)
			}
			if !ok {
				return
			}
			if got, err := load(st, found); err != nil || !bytes.Equal(got, states[found.Index]) || !sameSnapshot(found, at(found.Index)) {
				t.Fatalf("seed %d: after a crash, snapshot %d has wrong data or cannot be read: %v", seed, found.Index, err)
			}
			if slices.ContainsFunc(files(t, after), func(n string) bool { return strings.HasSuffix(n, tempSuffix) }) {
				t.Fatal("Open has left temporary files:", files(t, after))
			}
		}
		st := open(t, faultfs.Hook{FS: disk, Before: func(faultfs.Op, string) error { look(); return nil }})
		for i := range 3 {
			one, two := raft.Index(20*i+10), raft.Index(20*i+20)
			must(t, save(st, at(one), states[one]))
			committed = one
			look()
			must(t, receive(st, bytes.NewReader(streams[i]), at(two), nil))
			committed = two
			look()
		}
		if n := files(t, disk); len(n) != 1 {
			t.Fatalf("after all snapshots were received, the directory has the files %v, want only the newest snapshot", n)
		}
	}
	if seen["0 10"] == 0 || seen["0 0"] == 0 || seen["10 20"] == 0 {
		t.Fatal("some crashes must happen before a commit and some after it; number of crashes for each pair of committed and found snapshot:", seen)
	}
}

// The test saves a snapshot many times. In each repetition, another disk operation fails.
func TestFailedOperationKeepsThePreviousSnapshot(t *testing.T) {
	eio := errors.New("input/output error")
	data := state(1, 2*maxChunk+5)
	for step := 0; ; step++ {
		disk := faultfs.NewMem()
		left := -1
		st := open(t, faultfs.Hook{FS: disk, Before: func(op faultfs.Op, _ string) error {
			if left >= 0 {
				left--
			}
			if left == 0 {
				left = -1
				if op == faultfs.OpWrite {
					return &faultfs.ShortWrite{N: 7, Err: eio}
				}
				return eio
			}
			return nil
		}})
		must(t, save(st, at(1), state(1, 10)))
		left = step + 1
		err := save(st, at(2), data)
		if left > 0 {
			if err != nil || step < 8 {
				t.Fatalf("save without a failed disk operation made %d operations (want at least 8) and returned %v (want no error)", step, err)
			}
			return // each disk operation of save has failed once
		}
		latest, _ := st.Latest()
		if err == nil { // only the deletion of the old snapshot has failed
			if latest.Index != 2 || len(files(t, disk)) != 2 {
				t.Fatalf("disk operation %d failed, but save returned no error: Latest returned %v (want snapshot 2), and the files are %v (want 2 files)", step, latest, files(t, disk))
			}
		} else if !errors.Is(err, eio) || latest.Index != 1 {
			t.Fatalf("disk operation %d failed: save returned %v (want EIO), and Latest returned %v (want snapshot 1)", step, err, latest)
		}
		must(t, st.Verify(latest))
		must(t, save(st, at(3), data))
		must(t, st.Verify(at(3)))
	}
}

func TestSnapshotIsKeptWhileItIsRead(t *testing.T) {
	fsys := faultfs.NewMem()
	st := open(t, fsys)
	must(t, save(st, at(1), state(1, 3*maxChunk)))
	r, err := st.Read(at(1))
	must(t, err)
	sent, _, err := st.Raw(at(1))
	must(t, err)
	must(t, save(st, at(2), nil))
	if n := files(t, fsys); len(n) != 2 {
		t.Fatal("the snapshot was removed while it was being read:", n)
	}
	must(t, sent.Close())
	must(t, sent.Close()) // only the first call of Close may release the snapshot
	if n := files(t, fsys); len(n) != 2 {
		t.Fatal("the snapshot was removed while it was being read:", n)
	}
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, state(1, 3*maxChunk)) {
		t.Fatalf("the open reader returned %d bytes and the error %v, want the state of the replaced snapshot", len(got), err)
	}
	must(t, r.Close())
	if n := files(t, fsys); len(n) != 1 {
		t.Fatal("the snapshot was not removed after its last reader was closed:", n)
	}
	if _, err := st.Read(at(1)); !errors.Is(err, ErrNotExist) {
		t.Fatalf("Read of the removed snapshot returned %v, want ErrNotExist", err)
	}
}

func TestAnOlderSnapshotIsRefused(t *testing.T) {
	fsys := faultfs.NewMem()
	st := open(t, fsys)
	old, err := st.Create(at(5))
	must(t, err)
	must(t, save(st, at(9), []byte("newer")))
	must(t, save(st, at(9), []byte("again"))) // a second snapshot that ends at entry 9
	if err := old.Commit(); !errors.Is(err, ErrOlder) {
		t.Fatalf("Commit of an older snapshot returned %v, want ErrOlder", err)
	}
	if _, err := st.Create(at(8)); !errors.Is(err, ErrOlder) {
		t.Fatalf("Create of an older snapshot returned %v, want ErrOlder", err)
	}
	if err := receive(st, strings.NewReader(""), at(8), nil); !errors.Is(err, ErrOlder) {
		t.Fatalf("Stage of an older snapshot returned %v, want ErrOlder", err)
	}
	if got, err := load(st, at(9)); err != nil || string(got) != "again" || len(files(t, fsys)) != 1 {
		t.Fatalf("the snapshot has the state %q (want \"again\") and the error %v; the files are %v (want one file)", got, err, files(t, fsys))
	}
	if _, err := old.Write([]byte("late")); !errors.Is(err, ErrClosed) {
		t.Fatalf("Write after Commit returned %v, want ErrClosed", err)
	}
	if err := old.Commit(); !errors.Is(err, ErrClosed) {
		t.Fatalf("the second call of Commit returned %v, want ErrClosed", err)
	}
}

func TestAbortDeletesTheSnapshotFile(t *testing.T) {
	fsys := faultfs.NewMem()
	st := open(t, fsys)
	w, err := st.Create(at(1))
	must(t, err)
	_, err = w.Write(state(1, 2*maxChunk))
	must(t, err)
	w.Abort()
	w.Abort()
	if _, ok := st.Latest(); ok || len(files(t, fsys)) != 0 {
		t.Fatalf("after Abort, Latest found a snapshot: %t (want false); the directory has the files %v (want none)", ok, files(t, fsys))
	}
	if _, err := st.Create(raft.Snapshot{}); err == nil {
		t.Fatal("Create accepts a snapshot that covers no entry")
	}
}

func TestStoreIsSafeForConcurrentUse(t *testing.T) {
	st := open(t, faultfs.NewMem())
	must(t, save(st, at(1), state(1, 1000)))
	var all sync.WaitGroup
	for g := range 4 {
		all.Go(func() {
			for i := range 30 {
				s := at(raft.Index(2 + g + 4*i))
				if err := save(st, s, state(s.Index, 1000)); err != nil && !errors.Is(err, ErrOlder) {
					t.Error(err)
				}
				latest, _ := st.Latest()
				got, err := load(st, latest)
				if errors.Is(err, ErrNotExist) {
					continue // another goroutine has saved a newer snapshot
				}
				if err != nil || !bytes.Equal(got, state(latest.Index, 1000)) {
					t.Errorf("the latest snapshot %d has the wrong state or cannot be read (error %v)", latest.Index, err)
				}
			}
		})
	}
	all.Wait()
}

func receive(st *Store, from io.Reader, want raft.Snapshot, check func(io.Reader) error) error {
	if err := st.Stage(from, want, check); err != nil {
		return err
	}
	return st.Publish(want)
}

func TestAStagedSnapshotIsInvisibleUntilItIsPublished(t *testing.T) {
	fs := faultfs.NewMem()
	theirs := open(t, faultfs.NewMem())
	must(t, save(theirs, at(7), []byte("state")))
	stage := func(st *Store) {
		t.Helper()
		body, _, err := theirs.Raw(at(7))
		must(t, err)
		defer body.Close()
		must(t, st.Stage(body, at(7), nil))
	}
	st := open(t, fs)
	stage(st)
	if s, ok := st.Latest(); ok {
		t.Errorf("Latest returns the staged snapshot %v, which was not published", s)
	}
	if again := open(t, fs); len(again.kept) > 0 {
		t.Error("after a restart the store has a snapshot that was staged but not published")
	}
	st.Discard(at(7))
	if err := st.Publish(at(7)); !errors.Is(err, ErrNotExist) {
		t.Errorf("Publish returns %v for a discarded snapshot, want ErrNotExist", err)
	}
	if names, err := fs.List(dir); err != nil || len(names) > 0 {
		t.Errorf("Discard must delete the file of the snapshot, but the directory has the files %v: %v", names, err)
	}
	stage(st)
	stage(st) // Raft ignores the second copy, so the node discards it
	st.Discard(at(7))
	must(t, st.Publish(at(7)))
	must(t, st.Publish(at(7))) // a second Publish has no effect: Raft may repeat it after a restart
	if s, ok := open(t, fs).Latest(); !ok || s.Index != 7 {
		t.Errorf("after a restart the latest snapshot is %v, want the published one up to entry 7", s)
	}
}
