package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"raftlab/internal/node/faultfs"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/snapshot"
	"raftlab/node/internal/wal"
	"raftlab/raft"
)

// slowMachine is a state machine that calls `meanwhile` before it loads a backup.
type slowMachine struct {
	Renumberer
	meanwhile func()
}

func (m slowMachine) Restore(state io.Reader) error {
	m.meanwhile()
	return m.Renumberer.Restore(state)
}

func TestNoNodeStartsWhileRestoreReadsTheBackup(t *testing.T) {
	backup, started := backupOf(t, 10), false
	for seed := range uint64(8) {
		disk := faultfs.NewMem()
		machine := slowMachine{kv.New(), func() {
			started = true
			crashed := disk.CrashClone(rand.New(rand.NewPCG(seed, 1)))
			if _, _, err := wal.Open(crashed, dir, wal.Sizes{}); !errors.Is(err, wal.ErrUnfinished) {
				t.Errorf("after a crash while Restore read the backup, Open returns %v, want ErrUnfinished", err)
			}
			if _, _, err := RestoreBackup(crashed, dir, founder, bytes.NewReader(backup[:99]), kv.New()); !errors.Is(err, snapshot.ErrDamaged) {
				t.Errorf("Restore returns %v for a damaged backup, want ErrDamaged", err)
			}
			if _, err := wal.Create(crashed, dir, founder, wal.Sizes{}); !errors.Is(err, wal.ErrUnfinished) {
				t.Errorf("after an interrupted and a failed Restore, Create returns %v, want ErrUnfinished", err)
			}
		}}
		_, _, err := RestoreBackup(disk, dir, founder, bytes.NewReader(backup), machine)
		must(t, err)
	}
	if !started {
		t.Error("Restore has not read the backup")
	}
}

func TestAFailedRestoreKeepsAnEmptyDirectory(t *testing.T) {
	disk := faultfs.NewMem()
	must(t, disk.MkdirAll(dir))
	if _, _, err := RestoreBackup(disk, dir, founder, strings.NewReader("no backup"), kv.New()); !errors.Is(err, snapshot.ErrDamaged) {
		t.Errorf("Restore returns %v for a damaged backup, want ErrDamaged", err)
	}
	if names, err := disk.List(dir); err != nil || len(names) > 0 {
		t.Errorf("after a failed Restore, the directory has the files %v (error %v), want an empty directory", names, err)
	}
}

// A node creates its log just before Restore locks the directory.
func TestRestoreKeepsTheDataOfANodeThatStartedMeanwhile(t *testing.T) {
	disk := faultfs.NewMem()
	files := func() string {
		log, err := disk.List(dir)
		must(t, err)
		snapshots, err := disk.List(filepath.Join(dir, wal.SnapshotDir))
		must(t, err)
		return fmt.Sprint(log, snapshots)
	}
	var before string
	start := func(op faultfs.Op, name string) error {
		if op == faultfs.OpLock && filepath.Base(name) == wal.LockName {
			createLog(t, disk, 8)
			takeSnapshot(t, disk, 5)
			before = files()
		}
		return nil
	}
	if _, _, err := RestoreBackup(faultfs.Hook{FS: disk, Before: start}, dir, founder, bytes.NewReader(backupOf(t, 10)), kv.New()); !errors.Is(err, ErrNotEmpty) {
		t.Errorf("Restore returns %v for a directory that a node has filled meanwhile, want ErrNotEmpty", err)
	}
	if after := files(); after != before {
		t.Errorf("Restore changed the files of the node from %s to %s", before, after)
	}
	if got, err := openContent(t, disk); err != nil || got.cluster != 77 || got.keys != 7 {
		t.Errorf("the directory has %+v, want cluster 77 with 7 keys: %v", got, err)
	}
}

// A node finds an empty directory, but tries to lock it only after Restore has read the backup.
func TestNoNodeStartsWhileRestoreWritesTheData(t *testing.T) {
	disk, ready, proceed, created := faultfs.NewMem(), make(chan struct{}), make(chan struct{}), make(chan error)
	beforeLock := func(op faultfs.Op, _ string) error {
		if op == faultfs.OpLock {
			close(ready)
			<-proceed
		}
		return nil
	}
	go func() {
		_, err := wal.Create(faultfs.Hook{FS: disk, Before: beforeLock}, dir, wal.Identity{ID: 2, Address: "n2:8000"}, wal.Sizes{})
		created <- err
	}()
	<-ready
	var once sync.Once
	beforeSnapshot := func(op faultfs.Op, _ string) error {
		if op == faultfs.OpRename { // the first renamed file is the complete snapshot
			once.Do(func() {
				close(proceed)
				if err := <-created; !errors.Is(err, wal.ErrLocked) {
					t.Errorf("Create returns %v while Restore writes the data, want ErrLocked", err)
				}
			})
		}
		return nil
	}
	_, _, err := RestoreBackup(faultfs.Hook{FS: disk, Before: beforeSnapshot}, dir, founder, bytes.NewReader(backupOf(t, 10)), kv.New())
	must(t, err)
	if got, err := openContent(t, disk); err != nil || got.cluster != founder.Cluster || got.keys != 9 {
		t.Errorf("the directory has %+v, want cluster %v with 9 keys: %v", got, founder.Cluster, err)
	}
}

// A node finds an empty directory. Before the node locks the directory, Restore starts and is interrupted.
func TestNoNodeCreatesALogAfterAnInterruptedRestore(t *testing.T) {
	disk := faultfs.NewMem()
	interrupt := errors.New("interrupted")
	restore := func(op faultfs.Op, _ string) error {
		if op != faultfs.OpLock {
			return nil
		}
		hook := faultfs.Hook{FS: disk, Before: func(op faultfs.Op, _ string) error {
			if op == faultfs.OpRename {
				return interrupt
			}
			return nil
		}}
		if _, _, err := RestoreBackup(hook, dir, founder, bytes.NewReader(backupOf(t, 10)), kv.New()); !errors.Is(err, interrupt) {
			t.Errorf("Restore returns %v, want the error of the disk", err)
		}
		return nil
	}
	if _, err := wal.Create(faultfs.Hook{FS: disk, Before: restore}, dir, founder, wal.Sizes{}); !errors.Is(err, wal.ErrUnfinished) {
		t.Errorf("Create returns %v, want ErrUnfinished", err)
	}
}

// A client has seen index 102 in the old cluster, which went on after the backup. In the new cluster, the client repeats a write after the
// store has forgotten its idempotency key.
func TestAWriteWithAnIndexOfTheOldClusterTakesEffectOnceAfterARestore(t *testing.T) {
	disk, machine := faultfs.NewMem(), kv.NewRemembering(3)
	s, _, err := RestoreBackup(disk, dir, founder, bytes.NewReader(backupOf(t, 10)), machine)
	must(t, err)
	if got, err := openContent(t, disk); s.Index != 10 || err != nil || got.keys != 9 {
		t.Errorf("RestoreBackup returned the last entry %d, want 10, and the directory has %+v, want 9 keys: %v", s.Index, got, err)
	}
	apply := func(c kv.Command) kv.Result {
		data, err := c.AppendBinary(nil)
		must(t, err)
		return machine.Apply(raft.Entry{Index: machine.Applied() + 1, Term: 2, Data: data}).(kv.Result)
	}
	w := kv.Command{Op: kv.Put, Key: "x", Value: []byte("one"), IdempotencyKey: "w", Since: 102}
	if r := apply(w); !r.Done || r.Index <= 102 {
		t.Errorf("the first write after the restore has the result %+v, want an index above those of the old cluster", r)
	}
	apply(kv.Command{Op: kv.Put, Key: "x", Value: []byte("two")})
	for i := range 3 {
		apply(kv.Command{Op: kv.Put, Key: "other", IdempotencyKey: fmt.Sprint(i)})
	}
	if r := apply(w); r.Err != kv.ErrKeyForgotten {
		t.Errorf("the repeated write has the result %+v, want ErrKeyForgotten", r)
	}
}

// An operator restores the same backup twice. A client still has an ETag of the first new cluster, which must fit no write of the second one.
func TestTwoRestoresOfOneBackupUseDifferentIndexes(t *testing.T) {
	backup := backupOf(t, 10)
	restore := func() *kv.Store {
		machine := kv.New()
		_, _, err := RestoreBackup(faultfs.NewMem(), dir, founder, bytes.NewReader(backup), machine)
		must(t, err)
		return machine
	}
	write := func(machine *kv.Store, c kv.Command) kv.Result {
		data, err := c.AppendBinary(nil)
		must(t, err)
		return machine.Apply(raft.Entry{Index: machine.Applied() + 1, Term: 2, Data: data}).(kv.Result)
	}
	seen := write(restore(), kv.Command{Op: kv.Put, Key: "x", Value: []byte("first")}).Current
	second := restore()
	write(second, kv.Command{Op: kv.Put, Key: "x", Value: []byte("second")})
	if r := write(second, kv.Command{Op: kv.Put, Key: "x", Value: []byte("lost update"), IfMatch: seen}); r.Done {
		t.Errorf("the ETag %d of the first restored cluster fits another value of the second one", seen)
	}
}
