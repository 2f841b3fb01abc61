package storage

import (
	"strings"
	"testing"

	"raftlab/node/internal/wal"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

func TestVerifyPrintsWhatAnOperatorComparesBeforeRecover(t *testing.T) {
	emptied := func(fsys vfs.FS) {
		log, _, err := wal.Open(fsys, dir, wal.Sizes{})
		must(t, err)
		must(t, log.Reset(30, 1))
		must(t, log.Sync())
		must(t, log.Close())
	}
	for name, c := range map[string]struct {
		snapshot raft.Index // last entry of the snapshot; zero without a snapshot
		then     func(vfs.FS)
		want     string
	}{
		"no snapshot":                                {0, nil, "last entry   20, of term 1\n"},
		"a snapshot of some entries":                 {10, nil, "last entry   20, of term 1\n"},
		"a crash before a snapshot replaced the log": {30, nil, "last entry   30, of term 1\n"},
		"a snapshot replaced the log":                {30, emptied, "last entry   30, of term 1\n"},
		"the cluster has excluded the directory":     {0, func(fsys vfs.FS) { exclude(t, fsys) }, "excluded     the cluster refuses this directory as an older copy"},
	} {
		disk := survivor(t, 20)
		if c.snapshot > 0 {
			takeSnapshot(t, disk, c.snapshot)
		}
		if c.then != nil {
			c.then(disk)
		}
		var out strings.Builder
		if err := Verify(disk, dir, &out); err != nil || !strings.Contains(out.String(), c.want) {
			t.Errorf("%s: Verify returned %v (want no error) and printed this, which must contain %q:\n%s", name, err, c.want, &out)
		}
	}
}
