package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func create(t testing.TB, fsys FS, name string, content string) File {
	t.Helper()
	f, err := fsys.Create(name)
	must(t, err)
	_, err = f.WriteAt([]byte(content), 0)
	must(t, err)
	return f
}

func TestOtherUsersCannotReadNewFilesAndDirectories(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "b")
	file, backup := filepath.Join(dir, "file"), filepath.Join(dir, "backup") // raftd backup creates its file with Lock
	must(t, OS{}.MkdirAll(dir))
	must(t, create(t, OS{}, file, "secret").Close())
	lock, err := OS{}.Lock(backup)
	must(t, err)
	must(t, lock.Close())
	for _, name := range []string{filepath.Dir(dir), dir, file, backup} {
		info, err := os.Stat(name)
		must(t, err)
		if info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has the mode %v, want no access for other users", name, info.Mode())
		}
	}
}

// A pipe has no disk, so the operating system refuses to sync it.
func TestAFailedSyncReturnsAnError(t *testing.T) {
	r, w, err := os.Pipe()
	must(t, err)
	defer r.Close()
	defer w.Close()
	if err := syncData(w); err == nil {
		t.Error("the sync of a pipe returned no error")
	}
}

// A process opens a lock file just before the owner of the lock removes this file.
func TestLockRefusesAFileThatItsOwnerHasRemoved(t *testing.T) {
	name := filepath.Join(t.TempDir(), "lock")
	var owners atomic.Int32
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			for tries := 0; tries < 5000 && !t.Failed(); tries++ {
				lock, err := OS{}.Lock(name)
				if errors.Is(err, ErrLocked) {
					continue
				}
				if err != nil {
					t.Error(err)
					return
				}
				if n := owners.Add(1); n > 1 {
					t.Errorf("%d owners hold the lock at the same time", n)
				}
				owners.Add(-1)
				if err := errors.Join(os.Remove(name), lock.Close()); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
}
