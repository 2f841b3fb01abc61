package wal

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"raftlab/node/storage/vfs"
)

// withoutLockFile returns an open log on the disk whose file LockName was deleted.
func withoutLockFile(t *testing.T) *Log {
	l, err := Create(vfs.OS{}, t.TempDir(), Identity{ID: 1, Address: "n1:8000"}, Sizes{Chunk: 4096})
	must(t, err)
	t.Cleanup(func() { l.Close() })

	must(t, os.Remove(filepath.Join(l.dir, LockName)))
	return l
}

func TestALogStaysLockedWithoutItsLockFile(t *testing.T) {
	l := withoutLockFile(t)

	_, _, err := Open(vfs.OS{}, l.dir, Sizes{})
	if !errors.Is(err, ErrLocked) {
		t.Errorf("a second Open returned %v, want ErrLocked", err)
	}
	inUse, err := isInUse(vfs.OS{}, l.dir)
	if !inUse {
		t.Errorf("the log does not count as in use; the error is %v", err)
	}
}

func TestADeletedLockFileIsLockedAgainForEarlierReleases(t *testing.T) {
	l := withoutLockFile(t)
	must(t, l.CheckFiles())

	_, err := vfs.OS{}.Lock(filepath.Join(l.dir, LockName))
	if !errors.Is(err, vfs.ErrLocked) {
		t.Errorf("locking the file returned %v, want vfs.ErrLocked", err)
	}
}

func TestALogIsLostOnceAnEarlierReleaseHasTakenItsLock(t *testing.T) {
	l := withoutLockFile(t)
	earlier, err := vfs.OS{}.Lock(filepath.Join(l.dir, LockName))
	must(t, err)

	meanwhile := l.CheckFiles()
	must(t, earlier.Close())
	afterwards := l.CheckFiles()
	if !errors.Is(meanwhile, ErrLost) || !errors.Is(afterwards, ErrLost) {
		t.Errorf("CheckFiles returned %v, and after the end of the other process %v; want ErrLost both times", meanwhile, afterwards)
	}
}

func TestALogThatAnEarlierReleaseHasLockedOpensOnlyAfterItsEnd(t *testing.T) {
	l := withoutLockFile(t)
	must(t, l.Close())
	earlier, err := vfs.OS{}.Lock(filepath.Join(l.dir, LockName))
	must(t, err)

	_, _, err = Open(vfs.OS{}, l.dir, Sizes{})
	if !errors.Is(err, ErrLocked) {
		t.Errorf("Open returned %v, want ErrLocked", err)
	}

	must(t, earlier.Close())
	again, _, err := Open(vfs.OS{}, l.dir, Sizes{})
	must(t, err)
	must(t, again.Close())
}
