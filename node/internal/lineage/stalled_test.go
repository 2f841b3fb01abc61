package lineage_test

import (
	"testing"
	"time"

	"raftlab/node/internal/format"
	"raftlab/node/internal/lineage"
	"raftlab/node/storage/vfs"
)

// syncing calls a function during each SyncDir.
type syncing struct {
	vfs.FS
	during func()
}

func (s *syncing) SyncDir(dir string) error {
	s.during()
	return s.FS.SyncDir(dir)
}

func TestANodeThatHasAnnouncedItsStartConnectsWhileItsDiskStalls(t *testing.T) {
	disk := &syncing{vfs.OS{}, func() {}}
	s, err := lineage.Open(disk, t.TempDir(), 1, 7, lineage.LogEnd{})
	if err != nil {
		t.Fatal(err)
	}
	want := s.Announce()
	disk.during = func() {
		done := make(chan bool, 1)
		go func() { done <- s.Announceable() == nil && s.Announce() == want }()
		select {
		case same := <-done:
			if !same {
				t.Error("the announcement has changed")
			}
		case <-time.After(20 * time.Second):
			t.Error("the announcement waits for the write of another file")
		}
	}
	if err := s.RememberLevel(format.Latest); err != nil {
		t.Fatal(err)
	}
}
