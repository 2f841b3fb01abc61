//go:build linux

package disk

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"raftlab/internal/disk/diskfault"
	"raftlab/internal/node/faultfs"
	"raftlab/internal/testenv"
	"raftlab/node/storage/vfs"
)

// nothing is a source of random numbers for which faultfs.Mem.Crash loses everything that is not durable.
type nothing struct{}

func (nothing) Uint64() uint64 { return 1 << 32 } // rand.IntN would try again for ever with 0

// The tests of raftd simulate power cuts with faultfs.Mem, the file system in memory. They find a missing fsync in raftd only if vfs.OS makes
// durable what faultfs.Mem does. This test runs the same random operations on both, with vfs.OS on a simulated disk. After a power cut
// that loses all other data, both must have the same files.
func TestTheFileSystemOfRaftdKeepsThePromisesOfItsModel(t *testing.T) {
	server := func(d *Disk) string {
		at := t.TempDir()
		server, err := d.mount(at, false)
		if err != nil {
			testenv.Require(t, fmt.Errorf("this test must run as root with /dev/fuse: %w", err))
		}
		t.Cleanup(func() { _ = server.Unmount() })
		return at
	}
	for seed := range uint64(20) {
		d := open(t)
		p := &promises{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 0)), real: server(d), model: faultfs.NewMem()}
		p.run()
		must(t, d.Cut(diskfault.PowerCut{Keep: "none"}))
		p.model.Crash(rand.New(nothing{}))
		want, got := files(t, p.model, "/"), files(t, vfs.OS{}, d.Files())
		if !maps.Equal(want, got) {
			t.Fatalf("seed %d: after a power cut, vfs.OS has the files %q, but faultfs.Mem has %q; the operations were %q", seed, got, want, p.log)
		}
	}
}

// promises runs the same operations on vfs.OS in the directory `real`, and on faultfs.Mem.
type promises struct {
	t     *testing.T
	seed  uint64
	rng   *rand.Rand
	real  string
	model *faultfs.Mem
	log   []string
}

func (p *promises) both(what string, do func(fsys vfs.FS, root string) error) {
	p.t.Helper()
	p.log = append(p.log, what)
	got, want := do(vfs.OS{}, p.real), do(p.model, "/")
	if (got == nil) != (want == nil) || errors.Is(got, fs.ErrNotExist) != errors.Is(want, fs.ErrNotExist) {
		p.t.Fatalf("seed %d: vfs.OS returns the error %v, but faultfs.Mem returns %v; the operations were %q", p.seed, got, want, p.log)
	}
}

func (p *promises) run() {
	for _, dir := range []string{"data", "data/snapshots"} {
		if p.rng.IntN(2) == 0 { // an earlier process was killed after it had made the directory, and before the fsync of the parent
			must(p.t, os.Mkdir(filepath.Join(p.real, dir), 0o700))
			p.log = append(p.log, "mkdir "+dir)
		}
		p.both("MkdirAll "+dir, func(fsys vfs.FS, root string) error { return fsys.MkdirAll(filepath.Join(root, dir)) })
	}
	name := func() string {
		return []string{"data/a", "data/b", "data/snapshots/c", "data/snapshots/d"}[p.rng.IntN(4)]
	}
	for range 12 {
		one, text, sync := name(), fmt.Sprint(p.rng.IntN(1000)), p.rng.IntN(2) == 0
		two := filepath.Join(filepath.Dir(one), "moved")
		switch p.rng.IntN(6) {
		case 0, 1:
			p.both(fmt.Sprintf("Create %s %s %v", one, text, sync), func(fsys vfs.FS, root string) error {
				return write(fsys.Create, filepath.Join(root, one), text, sync)
			})
		case 2:
			p.both(fmt.Sprintf("OpenWrite %s %s %v", one, text, sync), func(fsys vfs.FS, root string) error {
				return write(fsys.OpenWrite, filepath.Join(root, one), text, sync)
			})
		case 3:
			p.both("Rename "+one, func(fsys vfs.FS, root string) error {
				return fsys.Rename(filepath.Join(root, one), filepath.Join(root, two))
			})
		case 4:
			p.both("Remove "+one, func(fsys vfs.FS, root string) error { return fsys.Remove(filepath.Join(root, one)) })
		case 5:
			dir := filepath.Dir(one)
			p.both("SyncDir "+dir, func(fsys vfs.FS, root string) error { return fsys.SyncDir(filepath.Join(root, dir)) })
		}
	}
}

func write(open func(string) (vfs.File, error), name, text string, sync bool) error {
	f, err := open(name)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte(text), 0)
	if sync {
		err = errors.Join(err, f.Sync())
	}
	return errors.Join(err, f.Close())
}

// files returns the content of all files in data and data/snapshots. The content of a missing directory is "missing".
func files(t *testing.T, fsys vfs.FS, root string) map[string]string {
	t.Helper()
	found := map[string]string{}
	for _, dir := range []string{"data", "data/snapshots"} {
		names, err := fsys.List(filepath.Join(root, dir))
		if err != nil {
			found[dir] = "missing"
		}
		for _, name := range slices.DeleteFunc(names, func(name string) bool { return name == "snapshots" }) {
			f, err := fsys.Open(filepath.Join(root, dir, name))
			must(t, err)
			size, err := f.Size()
			must(t, err)
			text, err := io.ReadAll(io.NewSectionReader(f, 0, size))
			must(t, errors.Join(err, f.Close()))
			found[filepath.Join(dir, name)] = string(text)
		}
	}
	return found
}
