package disk

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"raftlab/harness/cluster/virtual/internal/limit"
)

func TestALinkInAVolumeDoesNotLeadAnotherVolumeToTheRealMachine(t *testing.T) {
	seed, outside := t.TempDir(), t.TempDir()
	if err := os.Symlink(outside, filepath.Join(seed, "wal")); err != nil {
		t.Fatal(err)
	}
	mount := New(rand.New(rand.NewPCG(1, 1)), &limit.Set{}).Mount(Owner{})
	seeds := []Seed{{Dir: "/data", From: seed}, {Dir: "/data/wal"}}
	if _, err := mount.Volumes(filepath.Join(t.TempDir(), "disk"), seeds, func(error) {}); err == nil {
		t.Error("the volume /data/wal is a directory of the real machine")
	}
}
