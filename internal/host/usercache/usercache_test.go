package usercache

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// leave makes the entry that an ended process has left. Its file is a hole.
func leave(t *testing.T, name string, size int64, age time.Duration) (entry string) {
	t.Helper()
	dir, _ := Images.dir()
	entry = filepath.Join(dir, name)
	file := filepath.Join(entry, "file")
	used := time.Now().Add(-age)
	for _, err := range []error{os.MkdirAll(entry, 0o755), os.WriteFile(file, nil, 0o644), os.Truncate(file, size), os.Chtimes(entry, used, used)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	return entry
}

func ownCache(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("HOME", t.TempDir()) // for macOS
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func TestANewEntryPushesOutTheLeastRecentlyUsedOnes(t *testing.T) {
	ownCache(t)
	recent := leave(t, "recent", SizeMax*2/3, time.Hour)
	older := leave(t, "older", SizeMax*2/3, 2*time.Hour)
	forgotten := leave(t, "forgotten", 1, UnusedMax+time.Hour)

	if _, err := Images.Use("new", func(string) error { return nil }); err != nil {
		t.Fatal(err)
	}
	if !exists(recent) || exists(older) || exists(forgotten) {
		t.Errorf("recent: %v, older: %v, forgotten: %v; want only the first", exists(recent), exists(older), exists(forgotten))
	}
}

func TestCleanKeepsOnlyWhatAProcessUses(t *testing.T) {
	ownCache(t)
	unused := leave(t, "unused", 1, 0)
	used, err := Images.Use("used", func(string) error { return nil })
	if err != nil {
		t.Fatal(err)
	}

	removed, err := Clean()
	if err != nil || len(removed) != 1 || exists(unused) || !exists(used) {
		t.Errorf("Clean removed %q (error %v), want only %s", removed, err, unused)
	}
}
