package wal

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"raftlab/internal/node/faultfs"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// withoutDescriptors is a file system that counts and refuses each Open.
type withoutDescriptors struct {
	vfs.FS
	opens int
}

func (w *withoutDescriptors) Open(string) (vfs.File, error) {
	w.opens++
	return nil, syscall.EMFILE
}

func TestAShortageOfDescriptorsDelaysTheCheckOfFilesOnlyOnce(t *testing.T) {
	disk := &withoutDescriptors{FS: faultfs.NewMem()}
	l, err := Create(disk, "data", Identity{ID: 1, Address: "n1:8000"}, Sizes{Segment: 4096, Chunk: 4096})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	for index := raft.Index(1); len(l.begins) < 5; index++ {
		entries := []raft.Entry{{Index: index, Term: 1, Data: make([]byte, 4096)}}
		err = errors.Join(l.Append(&raft.HardState{Term: 1}, entries), l.Sync())
		if err != nil {
			t.Fatal(err)
		}
	}

	err = l.CheckFiles()
	if err != nil || disk.opens != 1 {
		t.Errorf("CheckFiles tried %d files and returned %v, want one file and no error", disk.opens, err)
	}
}

func TestAnEmptiedFileIsLostAlsoAfterTheNextWrite(t *testing.T) {
	dir := t.TempDir()
	l, err := Create(vfs.OS{}, dir, Identity{ID: 1, Address: "n1:8000"}, Sizes{Chunk: 4096})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	err = errors.Join(l.CheckFiles(), os.Truncate(filepath.Join(dir, segmentName(1)), 0), l.Append(&raft.HardState{Term: 1}, nil), l.Sync())
	if err != nil {
		t.Fatal(err)
	}

	err = l.CheckFiles()
	if !errors.Is(err, ErrLost) {
		t.Errorf("CheckFiles returned %v, want ErrLost", err)
	}
}
