package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/internal/node/faultfs"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/lineage"
	"raftlab/node/internal/snapshot"
	"raftlab/node/internal/wal"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

const dir = "/data"

var founder = wal.Identity{ID: 900, Cluster: 901, Address: "n9:8000", Salt: 7}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// put returns an entry that writes its own key. For example, entry 5 writes "key5" with the idempotency key "once-5".
func put(t testing.TB, term raft.Term, index raft.Index) raft.Entry {
	t.Helper()
	data, err := kv.Command{Op: kv.Put, Key: fmt.Sprint("key", index), Value: []byte("v"), ContentType: "text/plain",
		IdempotencyKey: fmt.Sprint("once-", index)}.AppendBinary(nil)
	must(t, err)
	return raft.Entry{Term: term, Index: index, Data: data}
}

func members(t testing.TB, term raft.Term, index raft.Index) raft.Entry {
	t.Helper()
	data, err := old.AppendBinary(nil)
	must(t, err)
	return raft.Entry{Term: term, Index: index, Type: raft.EntryConfiguration, Data: data}
}

var old = raft.Configuration{Members: []raft.Member{{ID: 1, Address: "n1:8000"}, {ID: 2, Address: "n2:8000"}, {ID: 3, Address: "n3:8000"}}}

// backupOf returns the bytes of a snapshot file that covers the entries up to `last`.
func backupOf(t testing.TB, last raft.Index) []byte {
	t.Helper()
	fsys := faultfs.NewMem()
	takeSnapshot(t, fsys, last)
	store, err := snapshot.Open(fsys, filepath.Join(dir, wal.SnapshotDir))
	must(t, err)
	s, _ := store.Latest()
	file, _, err := store.Raw(s)
	must(t, err)
	defer file.Close()
	b, err := io.ReadAll(file)
	must(t, err)
	return b
}

func takeSnapshot(t testing.TB, fsys vfs.FS, last raft.Index) {
	t.Helper()
	machine := kv.New()
	machine.Apply(members(t, 1, 1))
	for i := raft.Index(2); i <= last; i++ {
		machine.Apply(put(t, 1, i))
	}
	store, err := snapshot.Open(fsys, filepath.Join(dir, wal.SnapshotDir))
	must(t, err)
	w, err := store.Create(raft.Snapshot{Index: last, Term: 1, Configuration: old, ConfigurationIndex: 1})
	must(t, err)
	must(t, machine.Freeze()(w))
	must(t, w.Commit())
}

// survivor creates the data directory of node 2. Entry 1 of the log is a configuration. The other entries, up to `last`, write
// one key each.
func survivor(t testing.TB, last raft.Index) *faultfs.Mem {
	t.Helper()
	fsys := faultfs.NewMem()
	createLog(t, fsys, last)
	return fsys
}

func createLog(t testing.TB, fsys vfs.FS, last raft.Index) {
	t.Helper()
	log, err := wal.Create(fsys, dir, wal.Identity{ID: 2, Address: "n2:8000", Salt: 7}, wal.Sizes{})
	must(t, err)
	must(t, log.SetCluster(77))
	entries := []raft.Entry{members(t, 1, 1)}
	for i := raft.Index(2); i <= last; i++ {
		entries = append(entries, put(t, 1, i))
	}
	must(t, log.Append(&raft.HardState{Term: 3, Vote: 1}, entries))
	must(t, log.Close())
}

// content is what a starting node finds in its data directory.
type content struct {
	cluster raft.ClusterID
	members string
	keys    int
	term    raft.Term
}

// openContent opens the data directory as a starting node does, and returns its content.
func openContent(t testing.TB, fsys vfs.FS) (content, error) {
	t.Helper()
	log, found, err := wal.Open(fsys, dir, wal.Sizes{})
	if err != nil {
		return content{}, err
	}
	defer log.Close()
	store, err := snapshot.Open(fsys, filepath.Join(dir, wal.SnapshotDir))
	must(t, err)
	latest, _ := store.Latest()
	machine := kv.New()
	if latest.Index > 0 {
		state, err := store.Read(latest)
		must(t, err)
		must(t, machine.Restore(state))
		must(t, state.Close())
	}
	c := latest.Configuration
	for _, e := range found.Entries {
		if e.Index > latest.Index {
			machine.Apply(e)
			if e.Type == raft.EntryConfiguration {
				must(t, c.UnmarshalBinary(e.Data))
			}
		}
	}
	return content{cluster: found.Identity.Cluster, members: c.String(), keys: machine.Len(), term: found.HardState.Term}, nil
}

// crashAtEachStep calls `do` on a fresh disk. Before each disk operation and at the end, crashAtEachStep simulates a power loss
// on a copy of the disk, and passes the copy to `check`.
func crashAtEachStep(t *testing.T, fresh func() *faultfs.Mem, do func(vfs.FS) error, check func(step int, disk *faultfs.Mem)) {
	t.Helper()
	seeds := uint64(8)
	if testing.Short() {
		seeds = 1
	}

	for seed := range seeds {
		disk, step := fresh(), 0
		rng := rand.New(rand.NewPCG(seed, 1))
		cut := func(faultfs.Op, string) error {
			step++
			check(step, disk.CrashClone(rng))
			return nil
		}
		must(t, do(faultfs.Hook{FS: disk, Before: cut}))
		check(step+1, disk.CrashClone(rng))
		if step < 3 {
			t.Fatalf("the tested function made only %d disk operations, want at least 3", step)
		}
	}
}

func TestRestoreCreatesANewClusterWithOneNode(t *testing.T) {
	disk := faultfs.NewMem()
	machine := kv.New()
	_, cluster, err := RestoreBackup(disk, dir, founder, bytes.NewReader(backupOf(t, 10)), machine)
	must(t, err)
	got, err := openContent(t, disk)
	if err != nil || got.cluster != cluster || got.members != founder.ID.String() || got.keys != 9 {
		t.Errorf("Restore must create a cluster with the only member 900 and 9 keys, but the directory has %+v: %v", got, err)
	}

	next := func(write raft.Index) raft.Entry {
		e := put(t, 2, write)
		e.Index = machine.Applied() + 1
		return e
	}
	if r := machine.Apply(next(11)).(kv.Result); r.Repeat {
		t.Errorf("a write with a new idempotency key was treated as a repeated write: %+v", r)
	}
	if r := machine.Apply(next(5)).(kv.Result); !r.Repeat {
		t.Errorf("Restore lost the idempotency key of entry 5, so a retry took effect again: %+v", r)
	}
}

func TestNodeDoesNotStartOnAnUnfinishedRestore(t *testing.T) {
	backup := backupOf(t, 10)
	restore := func(fsys vfs.FS) error {
		_, _, err := RestoreBackup(fsys, dir, founder, bytes.NewReader(backup), kv.New())
		return err
	}
	outcomes := map[string]int{}
	crashAtEachStep(t, faultfs.NewMem, restore, func(step int, disk *faultfs.Mem) {
		got, err := openContent(t, disk)
		switch {
		case errors.Is(err, wal.ErrUnfinished):
			outcomes["unfinished"]++
		case errors.Is(err, wal.ErrNotExist):
			outcomes["nothing"]++
			if step > 4 { // from step 5 on, the file wal.UnfinishedRestore must be durable
				t.Fatalf("after a crash at step %d, Restore has written files, but Open treats the directory as empty", step)
			}
		case err == nil && got.cluster == founder.Cluster && got.keys == 9:
			outcomes["done"]++
			return
		default:
			t.Fatalf("after a crash at step %d, the directory has the wrong content %+v: %v", step, got, err)
		}
		if err := restore(disk); err != nil {
			t.Fatalf("after a crash at step %d, Restore cannot be repeated: %v", step, err)
		}
	})
	if outcomes["unfinished"] == 0 || outcomes["done"] == 0 {
		t.Errorf("the crashes must leave both unfinished and complete directories, but left %v", outcomes)
	}
}

func TestDamagedBackupCreatesNoFiles(t *testing.T) {
	backup := backupOf(t, 10)
	for at := 0; at < len(backup); at += 7 {
		damaged := bytes.Clone(backup)
		damaged[at] ^= 1
		for what, b := range map[string][]byte{"one bit flipped": damaged, "cut short": backup[:at]} {
			disk := faultfs.NewMem()
			if _, _, err := RestoreBackup(disk, dir, founder, bytes.NewReader(b), kv.New()); !errors.Is(err, snapshot.ErrDamaged) {
				t.Fatalf("the backup has the damage %q at byte %d, but Restore returns %v, want ErrDamaged", what, at, err)
			}
			if names, err := disk.List(dir); !errors.Is(err, fs.ErrNotExist) {
				t.Fatalf("the backup has the damage %q at byte %d, but Restore created the directory with the files %v", what, at, names)
			}
		}
	}
}

func TestRestoreRefusesADirectoryWithData(t *testing.T) {
	disk := survivor(t, 5)
	if _, _, err := RestoreBackup(disk, dir, founder, bytes.NewReader(backupOf(t, 10)), kv.New()); !errors.Is(err, ErrNotEmpty) {
		t.Errorf("Restore returns %v for a directory with data, want ErrNotEmpty", err)
	}
	if got, err := openContent(t, disk); err != nil || got.cluster != 77 {
		t.Errorf("Restore returned an error, but changed the directory: it has %+v, error %v", got, err)
	}
}

func TestIncompleteBackupNeverGetsItsFinalFileName(t *testing.T) {
	backup := backupOf(t, 200)
	const name = "/backups/monday"
	save := func(fsys vfs.FS) error {
		must(t, fsys.MkdirAll(filepath.Dir(name)))
		_, _, err := SaveBackup(fsys, name, false, bytes.NewReader(backup))
		return err
	}
	crashAtEachStep(t, faultfs.NewMem, save, func(step int, disk *faultfs.Mem) {
		f, err := disk.Open(name)
		if err == nil {
			size, err := f.Size()
			must(t, err)
			if _, err = snapshot.Decode(io.NewSectionReader(f, 0, size), nil); err != nil {
				t.Fatalf("after a crash at step %d, the backup has its final name but cannot be read: %v", step, err)
			}
			return
		}
		if err := save(disk); err != nil {
			t.Fatalf("after a crash at step %d, SaveBackup cannot be repeated: %v", step, err)
		}
	})
}

func TestBackupIsReplacedOnlyWithOverwrite(t *testing.T) {
	disk, backup := faultfs.NewMem(), backupOf(t, 10)
	save := func(overwrite bool, b []byte) error {
		_, _, err := SaveBackup(disk, "/monday", overwrite, bytes.NewReader(b))
		return err
	}
	must(t, save(false, backup))
	if err := save(false, backup); !errors.Is(err, ErrExists) {
		t.Errorf("without overwrite, SaveBackup returns %v for an existing file, want ErrExists", err)
	}
	if err := save(true, backup[:len(backup)-1]); !errors.Is(err, snapshot.ErrDamaged) {
		t.Errorf("SaveBackup returns %v for an incomplete stream, want ErrDamaged", err)
	}
	f, err := disk.Open("/monday")
	must(t, err)
	if size, err := f.Size(); err != nil || size != int64(len(backup)) {
		t.Errorf("an incomplete stream has replaced the backup: %d bytes: %v", size, err)
	}
	must(t, save(true, backup))
}

func TestRecoverIsAtomic(t *testing.T) {
	was := content{cluster: 77, members: old.String(), keys: 19, term: 3}
	is := content{cluster: lineage.SuccessorID(77, 901), members: raft.ID(2).String(), keys: 19, term: 4}
	seen := map[content]int{}
	crashAtEachStep(t, func() *faultfs.Mem { return survivor(t, 20) }, func(fsys vfs.FS) error {
		_, err := Recover(fsys, dir, "n2:9000", 901, kv.New(), false)
		return err
	}, func(step int, disk *faultfs.Mem) {
		got, err := openContent(t, disk)
		if err != nil || got != was && got != is {
			t.Fatalf("after a crash at step %d, the directory must have the complete old or the complete new content, but it has %+v, error %v", step, got, err)
		}
		seen[got]++
	})
	if seen[was] == 0 || seen[is] == 0 {
		t.Errorf("some crashes must leave the old cluster and some the new one, but the crashes left %v", seen)
	}
}

func TestRecoverKeepsEntriesThatMayNotBeCommitted(t *testing.T) {
	disk := survivor(t, 20)
	takeSnapshot(t, disk, 10)
	machine := kv.New()
	r, err := Recover(disk, dir, "n2:9000", 901, machine, false)
	must(t, err)
	if r.Committed != 10 || r.Last != (wal.Position{Index: 20, Term: 1}) || r.Old.String() != old.String() || machine.Len() != 19 {
		t.Errorf("Recover must keep entries up to 20 with 19 keys, and report entry 10 as committed, but returned %+v with %d keys", r, machine.Len())
	}
}

func TestRecoverUsesASnapshotThatIsNewerThanTheLog(t *testing.T) {
	disk := survivor(t, 5)
	takeSnapshot(t, disk, 30) // the node installed this snapshot and crashed before it emptied the log
	r, err := Recover(disk, dir, "n2:9000", 901, kv.New(), false)
	must(t, err)
	got, err := openContent(t, disk)
	if err != nil || r.Last.Index != 30 || got.keys != 29 || got.members != raft.ID(2).String() {
		t.Errorf("Recover must use the snapshot with entries up to 30 and 29 keys, but returned %+v, and the directory has %+v: %v", r, got, err)
	}
}

func TestRecoverRefusesANodeThatNeverJoined(t *testing.T) {
	disk := faultfs.NewMem()
	log, err := wal.Create(disk, dir, wal.Identity{ID: 2, Address: "n2:8000"}, wal.Sizes{})
	must(t, err)
	if _, err := Recover(disk, dir, "n2:8000", 901, kv.New(), false); !errors.Is(err, wal.ErrLocked) {
		t.Errorf("Recover returns %v while another process uses the directory, want ErrLocked", err)
	}
	must(t, log.Close())
	if _, err := Recover(disk, dir, "n2:8000", 901, kv.New(), false); !errors.Is(err, ErrNeverJoined) || !strings.Contains(err.Error(), "raftd restore") {
		t.Errorf("Recover returns %v for a node that never joined a cluster, want ErrNeverJoined", err)
	}
}

func TestRecoverUsesAnOlderCopyOnlyIfItIsAccepted(t *testing.T) {
	disk := survivor(t, 20)
	exclude(t, disk)
	if _, err := Recover(disk, dir, "n2:8000", 901, kv.New(), false); !errors.Is(err, ErrExcluded) {
		t.Errorf("Recover returns %v for a directory that the cluster has excluded, want ErrExcluded", err)
	}
	if _, err := Recover(disk, dir, "n2:8000", 901, kv.New(), true); err != nil {
		t.Errorf("Recover returns %v although the caller accepts an older copy", err)
	}
}

// exclude records in the data directory that another member has refused the directory as an older copy.
func exclude(t testing.TB, fsys vfs.FS) {
	t.Helper()
	snapshots := filepath.Join(dir, wal.SnapshotDir)
	must(t, fsys.MkdirAll(snapshots))
	starts, err := lineage.Open(fsys, snapshots, 1, 77, lineage.LogEnd{})
	must(t, err)
	must(t, starts.Refuse("it lacks entry 21"))
}

func TestOpenCompletesAFirstStartThatACrashInterrupted(t *testing.T) {
	path, founding := t.TempDir(), Founding{ID: 2, Cluster: 77, Members: old.Members}
	log, err := wal.Create(vfs.OS{}, path, wal.Identity{ID: 2, Address: "n2:8000"}, wal.Sizes{})
	must(t, err)
	must(t, log.Close())
	d, err := Open(path, founding)
	must(t, err)
	defer d.Close()
	if s := d.PersistentState(); s.HardState.Cluster != 77 || d.Members().String() != old.String() {
		t.Errorf("the node is in cluster %v with the members %v, want cluster %v with %v", s.HardState.Cluster, d.Members(), founding.Cluster, old)
	}
}
