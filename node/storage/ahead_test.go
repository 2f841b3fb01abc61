package storage

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"testing"
	"testing/iotest"
	"time"

	"raftlab/internal/node/faultfs"
	"raftlab/node/internal/format"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/snapshot"
	"raftlab/node/internal/wal"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

func TestTwoClustersFromTheSameDataNeverBeginAtTheSameIndex(t *testing.T) {
	today := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	clock := raft.Index(today.UnixMicro())
	for name, c := range map[string]struct {
		last raft.Index
		now  time.Time
	}{
		"a young cluster":             {10, today},
		"a cluster restored just now": {clock - 5, today},
		"data ahead of the clock":     {clock + indexStep/2, today},
		"a clock that was never set":  {10, time.Unix(60, 0)},
	} {
		first, second := indexAhead(c.last, c.now), indexAhead(c.last, c.now.Add(time.Second))
		if first <= c.last || first < indexStep || second != first+1_000_000 {
			t.Errorf("%s: after entry %d, the clusters begin at %d and, a second later, at %d; want room for a million entries", name, c.last, first, second)
		}
	}
}

// begin opens a directory as a node does.
func begin(t *testing.T, disk vfs.FS) (*Directory, error) {
	t.Helper()
	log, found, err := wal.Open(disk, dir, wal.Sizes{})
	must(t, err)
	defer log.Close()
	d, err := Join(log, found, disk, dir)
	must(t, err)
	return d, d.Begin(1)
}

func TestNoCrashLetsARecoveredNodeStartWithOldIndexes(t *testing.T) {
	recoverAhead := func(disk vfs.FS) error {
		_, err := Recover(disk, dir, "n2:9000", 901, kv.New(), false)
		return err
	}
	seen := map[string]bool{}
	crashAtEachStep(t, func() *faultfs.Mem { return survivor(t, 20) }, recoverAhead, func(step int, disk *faultfs.Mem) {
		d, err := begin(t, disk)
		if errors.Is(err, errUnfinishedRecover) {
			seen["refused"] = true
			must(t, recoverAhead(disk))
			d, err = begin(t, disk)
		}
		must(t, err)
		got, err := openContent(t, disk)
		switch last := d.LogEnd().Last; {
		case err == nil && got.keys == 19 && got.cluster == 77 && last == 20 && got.members == old.String():
			seen["old"] = true
		case err == nil && got.keys == 19 && got.cluster != 77 && last > indexStep && got.members == raft.ID(2).String():
			seen["new"] = true
		default:
			t.Fatalf("after a crash at step %d, the node starts with %+v up to entry %d: %v", step, got, last, err)
		}
	})
	if len(seen) != 3 {
		t.Errorf("the crashes left only these states: %v", seen)
	}
}

func TestARestoredNodeKnowsTheClusterAndTheLevelOfItsBackup(t *testing.T) {
	const origin raft.ClusterID = 0xabcdef0112345678
	file := backupOf(t, 10)
	restore := func() (raft.ClusterID, *Directory) {
		reader, size, err := snapshot.WithOrigin(bytes.NewReader(file), int64(len(file)), snapshot.Origin{Cluster: origin, Level: format.Transactions})
		must(t, err)
		backup, err := io.ReadAll(reader)
		if err != nil || int64(len(backup)) != size {
			t.Fatalf("the backup has %d bytes, want %d: %v", len(backup), size, err)
		}
		disk := faultfs.NewMem()
		_, cluster, err := RestoreBackup(disk, dir, founder, iotest.OneByteReader(bytes.NewReader(backup)), kv.New())
		must(t, err)
		d, err := begin(t, disk)
		must(t, err)
		return cluster, d
	}
	cluster, d := restore()
	p := d.Lineage().Predecessor()
	if level := d.Lineage().Level(); level != format.Transactions {
		t.Errorf("the restored node remembers the format level %d, want %d", level, format.Transactions)
	}
	for name, c := range map[string]struct {
		cluster  raft.ClusterID
		last     raft.Index
		replaced bool
	}{
		"the cluster of the backup":     {origin, 0, true},
		"an earlier restore":            {cluster + 1, p.First - 1, true},
		"a later restore":               {cluster + 1, p.First + 1, false},
		"a relative with an empty log":  {cluster + 1, 0, false},
		"a cluster with another origin": {origin ^ 1<<40, 5, false},
	} {
		if p.Includes(c.cluster, c.last) != c.replaced {
			t.Errorf("%s counts as replaced: %t, want %t", name, !c.replaced, c.replaced)
		}
	}
}

func TestRecoverUsesTheReservedSpaceOfAFullDisk(t *testing.T) {
	disk := survivor(t, 20)
	store, err := snapshot.Open(disk, filepath.Join(dir, wal.SnapshotDir))
	must(t, err)
	must(t, store.Reserve(1<<20, 0))
	disk.Resize(1 << 30)
	space, err := disk.Space("")
	must(t, err)
	disk.Resize(space.Total - space.Free)
	if _, err := Recover(disk, dir, "n2:9000", 901, kv.New(), false); err != nil {
		t.Error(err)
	}
}

func TestARecoveredNodeRemembersTheLevelOfTheEntriesThatItsSnapshotReplaces(t *testing.T) {
	disk := survivor(t, 20)
	command, err := (&kv.Txn{Then: []kv.Step{{Op: kv.Delete, Key: "k"}}}).AppendBinary(nil)
	must(t, err)
	log, found, err := wal.Open(disk, dir, wal.Sizes{})
	must(t, err)
	last := found.Entries[len(found.Entries)-1]
	must(t, log.Append(nil, []raft.Entry{{Index: last.Index + 1, Term: last.Term, Type: raft.EntryCommand, Data: command}}))
	must(t, errors.Join(log.Sync(), log.Close()))

	_, err = Recover(disk, dir, "n2:9000", 901, kv.New(), false)
	must(t, err)
	d, err := begin(t, disk)
	must(t, err)
	if level := d.Lineage().Level(); level != format.Transactions {
		t.Errorf("the recovered node remembers the format level %d, want %d", level, format.Transactions)
	}
}
