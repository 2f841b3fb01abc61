package faultfs

import (
	"maps"
	"math/rand/v2"
	"slices"

	"raftlab/internal/sorted"
)

// survivors chooses the unsynced changes that survive a power loss. Crash and CutPower differ only in this choice.
type survivors interface {
	// names returns a function that reports whether change i of the n changes of one directory survives.
	names() func(i, n int) bool
	// content reports whether the truncation of a file survives, if it has one. The function returns the version of a sector that
	// survives, or nil. The sector is number i of the n unsynced ones.
	content(file *inode) (truncation bool, sector func(number int64, i, n int) []byte)
}

// after returns the directories that a power loss leaves. The caller holds m.mu. The order of the calls of s must not change, because
// the stored plans of the simulator depend on the order of their random numbers.
func (m *Mem) after(s survivors) map[string]*memDir {
	dirs, crashed := map[string]*memDir{}, map[*inode]*inode{}
	for path, old := range sorted.All(m.dirs) {
		names, survives := maps.Clone(old.synced), s.names()
		for i, step := range old.pending {
			if survives(i, len(old.pending)) {
				old.apply(step, names)
			}
		}
		for name, file := range sorted.All(names) {
			if crashed[file] == nil {
				crashed[file] = file.after(s)
			}
			names[name] = crashed[file]
		}
		dirs[path] = &memDir{names: names, synced: maps.Clone(names)}
	}
	return dirs
}

// after returns what a power loss leaves of the file.
func (n *inode) after(s survivors) *inode {
	data := n.synced
	extent := n.syncedExtent
	truncation, survivor := s.content(n)
	if len(n.dirty) > 0 || truncation {
		data = slices.Clone(data)
	} else {
		n.shared = true
	}

	if truncation {
		data.resize(n.cut)
		extent = n.cut
	}
	sectors := slices.Sorted(maps.Keys(n.dirty))
	for i, number := range sectors {
		data.write(survivor(number, i, len(sectors)), number*SectorSize)
	}
	return &inode{data: data, synced: data, shared: true, cut: data.size(), extent: extent, syncedExtent: extent, attached: n.attached}
}

// truncated reports whether the file has been shorter than its durable content since the last Sync.
func (n *inode) truncated() bool { return n.cut < n.synced.size() }

// Crash simulates a power loss. All synced bytes and names stay. The random numbers of rng decide which unsynced changes stay: none,
// all, the oldest, the newest or a random choice. Open files become unusable and return ErrCrashed.
func (m *Mem) Crash(rng *rand.Rand) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.losePower(byChance{rng})
}

// losePower replaces the content by what survives. The caller holds m.mu.
func (m *Mem) losePower(s survivors) {
	m.dirs, m.locks = m.after(s), map[string]bool{}
	m.epoch++
}

// CrashClone returns a new Mem with the content that m would have after a power loss now. m itself does not change.
func (m *Mem) CrashClone(rng *rand.Rand) *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	clone := NewMem()
	clone.Volume = m.Volume
	maps.Copy(clone.dirs, m.after(byChance{rng}))
	return clone
}

// byChance is the choice of Crash. It draws a pattern for each directory and for each file.
type byChance struct{ rng *rand.Rand }

func (c byChance) names() func(i, n int) bool { return c.pattern() }

func (c byChance) content(file *inode) (bool, func(int64, int, int) []byte) {
	survives := c.pattern()
	return file.truncated() && survives(0, 1), func(number int64, i, n int) []byte {
		if !survives(i, n) {
			return nil
		}
		versions := file.dirty[number]
		if c.rng.IntN(4) == 0 {
			return versions[c.rng.IntN(len(versions))]
		}
		return versions[len(versions)-1]
	}
}

// pattern returns a function that reports whether change i of n survives.
func (c byChance) pattern() func(i, n int) bool {
	switch mode, part := c.rng.IntN(5), c.rng.Float64(); mode {
	case 0:
		return func(int, int) bool { return false }
	case 1:
		return func(int, int) bool { return true }
	case 2:
		return func(i, n int) bool { return float64(i) < part*float64(n) }
	case 3: // the disk may write the newest changes first
		return func(i, n int) bool { return float64(i) >= part*float64(n) }
	default:
		return func(int, int) bool { return c.rng.Float64() < part }
	}
}
