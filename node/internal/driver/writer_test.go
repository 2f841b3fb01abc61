package driver

import (
	"errors"
	"testing"

	"raftlab/internal/node/faultfs"
	"raftlab/node/internal/wal"
	"raftlab/raft"
)

// droppingLog records the calls of DropPrefix.
type droppingLog struct {
	Log
	dropped []raft.Index
	drop    error // returned by DropPrefix
}

func (l *droppingLog) Append(*raft.HardState, []raft.Entry) error { return nil }
func (l *droppingLog) Sync() error                                { return nil }

func (l *droppingLog) DropPrefix(to raft.Index) error {
	l.dropped = append(l.dropped, to)
	return l.drop
}

// To delete log files, the log must first write a small record. If the disk is full, the Writer tries again to delete the
// files with the next batch.
func TestDeletingLogFilesIsRetriedAfterAFullDisk(t *testing.T) {
	log := &droppingLog{drop: wal.ErrFull}
	w := Writer{Log: log}
	var q Queue
	q.Save(raft.Save{HardState: raft.HardState{Term: 1}})
	q.DropPrefix(7)
	if dirty, err := w.Append(q.Take()); !dirty || err != nil {
		t.Fatalf("Append of a Save returned dirty %v and error %v, want true and nil", dirty, err)
	}
	if err := w.Sync(); err != nil {
		t.Fatal(err)
	}
	if saved := w.Finish(); len(saved) != 1 || len(log.dropped) != 0 {
		t.Fatalf("Finish returned %d Saves after dropping %v, want the durable Save at once", len(saved), log.dropped)
	}
	if dropped, err := w.DropCovered(); dropped || err != nil {
		t.Fatalf("on a full disk, DropCovered returned %v and error %v, want false and nil", dropped, err)
	}
	log.drop = nil
	if dirty, err := w.Append(q.Take()); dirty || err != nil {
		t.Fatalf("Append of an empty batch returned dirty %v and error %v, want false and nil", dirty, err)
	}
	if dropped, err := w.DropCovered(); !dropped || err != nil || len(log.dropped) != 2 || log.dropped[1] != 7 {
		t.Fatalf("DropCovered returned %v and error %v, want true and nil; DropPrefix was called for %v, want two calls, the second for entry 7", dropped, err, log.dropped)
	}
	if _, err := w.DropCovered(); err != nil || len(log.dropped) != 2 {
		t.Fatal("the Writer deleted the same entries twice:", log.dropped)
	}
	broken := errors.New("broken")
	log.drop = broken
	q.DropPrefix(9)
	_, _ = w.Append(q.Take())
	if _, err := w.DropCovered(); !errors.Is(err, broken) {
		t.Fatal("DropCovered must return every error except wal.ErrFull, got:", err)
	}
}

func TestOneSnapshotAtATimeIsSentToEachMember(t *testing.T) {
	o := SnapshotQueue{}
	first, second, third := raft.Message{To: 2, Index: 1}, raft.Message{To: 2, Index: 2}, raft.Message{To: 2, Index: 3}
	if !o.Begin(first) || o.Begin(second) || o.Begin(third) || !o.Begin(raft.Message{To: 3}) {
		t.Fatal("Begin refused the first transfer to a member, or allowed a second one at the same time")
	}
	if next := o.Next(2); next == nil || next.Index != 3 {
		t.Fatal("Next must return the newest waiting snapshot, got", next)
	}
	if o.Next(2) != nil || !o.Begin(first) {
		t.Fatal("after the last transfer, Next returned another request, or Begin refused a new transfer")
	}
}

// A DropPrefix(0) in the same batch as a Save must not change the term and vote.
func TestDropPrefixOfZeroKeepsTheTermAndVote(t *testing.T) {
	m := faultfs.NewMem()
	log, err := wal.Create(m, "/w", wal.Identity{ID: 1, Address: "a", Salt: 5}, wal.Sizes{})
	if err != nil {
		t.Fatal(err)
	}
	w := Writer{Log: log}
	var q Queue
	q.Save(raft.Save{HardState: raft.HardState{Term: 3, Vote: 2}, Entries: []raft.Entry{{Term: 3, Index: 1}}})
	q.DropPrefix(0)
	if _, err := w.Append(q.Take()); err != nil {
		t.Fatal(err)
	}
	if err := w.Sync(); err != nil {
		t.Fatal(err)
	}
	if _, err := w.DropCovered(); len(w.Finish()) != 1 || err != nil {
		t.Fatalf("the batch has not one Save, or DropCovered returned the error %v", err)
	}
	if err := log.Close(); err != nil {
		t.Fatal(err)
	}
	if _, found, err := wal.Open(m, "/w", wal.Sizes{}); err != nil || found.HardState != (raft.HardState{Term: 3, Vote: 2}) {
		t.Fatalf("after a restart the log has %+v (error %v), want term 3 and vote 2", found.HardState, err)
	}
}
