package lab

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"raftlab/internal/testenv"
	"raftlab/node/storage/vfs"
)

// diskWithFile returns a Disk with a quota of 1000 bytes, of which the file "old" has 600, and the empty file "new".
func diskWithFile(t *testing.T) (d *Disk, dir string, file vfs.File) {
	testenv.Linux(t)
	dir = t.TempDir()
	err := os.WriteFile(filepath.Join(dir, "old"), make([]byte, 600), 0o600)
	if err != nil {
		t.Fatal(err)
	}

	d = NewDisk(dir, 1000)
	file, err = d.Create(filepath.Join(dir, "new"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	return d, dir, file
}

func TestNoFileGrowsBeyondTheQuota(t *testing.T) {
	_, _, file := diskWithFile(t)
	_, errWrite := file.WriteAt([]byte{1}, 400)

	for call, err := range map[string]error{"WriteAt": errWrite, "Truncate": file.Truncate(401), "Allocate": vfs.Allocate(file, 401)} {
		if !vfs.IsFull(err) {
			t.Errorf("%s returned %v, want a full disk", call, err)
		}
	}
}

func TestFreeSpaceFollowsTheFiles(t *testing.T) {
	d, dir, file := diskWithFile(t)
	expectFree := func(after string, err error, want int64) {
		t.Helper()
		space, errSpace := d.Space(dir)
		if errors.Join(err, errSpace) != nil || space.Free != want || space.Total != 1000 {
			t.Fatalf("after %s: %+v, %v, %v; want %d of 1000 bytes free", after, space, err, errSpace, want)
		}
	}

	expectFree("Allocate", vfs.Allocate(file, 400), 0)
	expectFree("Truncate", file.Truncate(100), 300)
	expectFree("Rename", d.Rename(filepath.Join(dir, "new"), filepath.Join(dir, "old")), 900)
	expectFree("Remove", d.Remove(filepath.Join(dir, "old")), 1000)
}
