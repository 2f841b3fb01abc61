package disk

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"raftlab/harness/cluster/virtual/internal/limit"
	"raftlab/node/storage/vfs"
)

func newDisk() *Disk { return New(rand.New(rand.NewPCG(1, 1)), &limit.Set{}) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Linux would not run these calls. A store that answers an error with log.Fatal, or with a panic in a goroutine, would end the test program.
func TestAnEndedProcessSeesNoDiskErrorAndChangesNothingForItsSuccessor(t *testing.T) {
	for moments := range 16 {
		d := newDisk()
		fs := d.Mount(Owner{Kill: func() {}})
		d.kill = &pendingKill{moments: moments, ended: make(chan struct{})}
		f, err := fs.Create("new")
		must(t, err)
		_, err = f.WriteAt(append(make([]byte, 2*PageSize), 'x'), 0)
		must(t, errors.Join(err, f.Sync(), fs.Rename("new", "state"), fs.SyncDir(".")))
		fs.End(func() {})

		successor := d.Mount(Owner{})
		before, err := successor.List(".")
		must(t, errors.Join(err, fs.Rename("state", "late")))
		again, err := fs.Open("late")
		must(t, err)
		last := make([]byte, 2)
		_, old := f.ReadAt(last[:1], 2*PageSize)
		_, opened := again.ReadAt(last[1:], 2*PageSize)
		names, err := fs.List(".")
		if err := errors.Join(old, opened, err, f.Close()); err != nil || string(last) != "xx" || !slices.Equal(names, []string{"late"}) {
			t.Errorf("after a kill at moment %d, the process read %q, listed %q, and got the error %v", moments, last, names, err)
		}
		if after, _ := successor.List("."); !slices.Equal(before, after) || moments == 0 && len(after) > 0 {
			t.Errorf("after a kill at moment %d, the files of the successor were %q and then %q", moments, before, after)
		}
	}
}

func TestANewNameOnAFullDiskIsNamedAsALimit(t *testing.T) {
	for _, c := range []struct {
		call string
		do   func(vfs.FS) error
		met  bool
	}{
		{"Create", func(fs vfs.FS) error { _, err := fs.Create("new"); return err }, true},
		{"MkdirAll", func(fs vfs.FS) error { return fs.MkdirAll("new") }, true},
		{"MkdirAll of an existing directory", func(fs vfs.FS) error { return fs.MkdirAll("old") }, false},
	} {
		d := newDisk()
		fs := d.Mount(Owner{})
		must(t, fs.MkdirAll("old"))
		d.faults.Full = true
		if must(t, c.do(fs)); (len(d.limits.Met()) > 0) != c.met {
			t.Errorf("after %s, the limits are %q", c.call, d.limits.Met())
		}
	}
}
