package faultfs

import (
	"io"
	"math/rand/v2"
	"testing"

	"raftlab/node/storage/vfs"
)

func contentOf(t *testing.T, m *Mem) string {
	t.Helper()
	f, err := m.Open("f")
	if err != nil {
		t.Fatal(err)
	}
	content, err := io.ReadAll(io.NewSectionReader(f, 0, 1<<10))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// durable returns a file system whose file f has this durable content.
func durable(t *testing.T, content string) *Mem {
	t.Helper()
	m := NewMem()
	f, err := m.Create("f")
	if err == nil {
		_, err = f.WriteAt([]byte(content), 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	m.WriteBack()
	return m
}

func TestNoChangeReachesACopyThatSharesItsMemory(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	copiers := map[string]func(*Mem) *Mem{"Fork": (*Mem).Fork, "CrashClone": func(m *Mem) *Mem { return m.CrashClone(rng) }}
	changes := map[string]func(*Mem, vfs.File){
		"write":    func(_ *Mem, f vfs.File) { _, _ = f.WriteAt([]byte("new"), 0) },
		"truncate": func(_ *Mem, f vfs.File) { _ = f.Truncate(1) },
		"flip":     func(m *Mem, _ vfs.File) { m.CutPower(PowerCut{Flip: 1}, rng) },
	}
	for copier, makeCopy := range copiers {
		for name, change := range changes {
			for changed := range 2 {
				original := durable(t, "old")
				both := []*Mem{original, makeCopy(original)}
				f, err := both[changed].OpenWrite("f")
				if err != nil {
					t.Fatal(err)
				}
				change(both[changed], f)
				both[changed].WriteBack()
				other := both[1-changed]
				present := contentOf(t, other)
				other.CutPower(PowerCut{}, rng)
				if contentOf(t, both[changed]) == "old" || present != "old" || contentOf(t, other) != "old" {
					t.Errorf("seed 1: %s, then %s in number %d: it has %q, and the other %q, of which %q is durable",
						copier, name, changed, contentOf(t, both[changed]), present, contentOf(t, other))
				}
			}
		}
	}
}

func TestASyncAfterAForkMakesNothingDurableInTheOriginal(t *testing.T) {
	syncs := map[string]func(*memFile) error{"Sync": (*memFile).Sync, "SyncRange": func(f *memFile) error { return f.SyncRange(0, 3) }}
	for name, sync := range syncs {
		original := durable(t, "old")
		f, _ := original.OpenWrite("f")
		_, _ = f.WriteAt([]byte("new"), 0)
		copied, _ := original.Fork().OpenWrite("f")
		err := sync(copied.(*memFile))
		original.CutPower(PowerCut{}, rand.New(rand.NewPCG(1, 1)))
		if got := contentOf(t, original); err != nil || got != "old" {
			t.Errorf("%s: the original has %q after a power cut (error %v), want old", name, got, err)
		}
	}
}
