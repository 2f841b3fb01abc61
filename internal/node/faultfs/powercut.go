package faultfs

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"raftlab/internal/sorted"
)

// PowerCut says what a simulated power cut does to unsynced changes. The zero value removes all of them.
type PowerCut struct {
	Some bool   // a random part survives, but not everything
	All  bool   // everything survives, as after the end of a process
	Flip int    // number of bits to invert in the remaining data
	In   string // suffix of the names of the files in which Flip inverts bits
	// Journal makes names as durable as on ext4 and XFS. Changes of names survive in their order, and an fsync of a file or directory also
	// saves its own changes and all earlier ones.
	Journal bool
}

// Lost describes the effect of a power cut.
type Lost struct {
	Bytes, Sectors int // unsynced data that the power cut has removed
	Kept           int // unsynced sectors that have survived
	Names          int // files whose creation, renaming or removal the power cut has reverted
	Flips          []Flip
	FailedSync     int // those of the Sectors that a failed fsync had left only in the page cache

	// Files has the lost bytes of each file, and Steps the reverted changes of names, the oldest first. Both have base names.
	Files map[string]int
	Steps []Step
}

// Step is the creation of a file if From is empty, its removal if To is empty, and else its renaming.
type Step struct{ From, To string }

func (l *Lost) addStep(s dirStep) {
	l.Names++
	l.Steps = append(l.Steps, Step{From: s.from, To: s.to})
}

func (l *Lost) addBytes(name string, count int) {
	l.Sectors++
	l.Bytes += count
	if l.Files == nil {
		l.Files = map[string]int{}
	}
	l.Files[name] += count
}

// Flip is the position of an inverted bit.
type Flip struct {
	File   string
	Offset int64
	Bit    int
}

// CutPower simulates a power loss like Crash, but with a chosen outcome, and reports what was lost.
func (m *Mem) CutPower(cut PowerCut, rng *rand.Rand) (lost Lost) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if cut.Journal && !cut.All {
		m.replayJournal(cut.Some, rng, &lost)
	}

	names := map[*inode]string{}
	var pending []dirStep // in the order of Mem.after
	for _, d := range sorted.Values(m.dirs) {
		pending = append(pending, d.pending...)
		for name, file := range sorted.All(d.names) {
			names[file] = name
		}
	}

	var unsynced []sector
	m.each(func(file *inode) {
		lost.countFailedSync(file, names[file])
		for _, number := range slices.Sorted(maps.Keys(file.dirty)) {
			unsynced = append(unsynced, sector{file, number})
		}
	})
	choice := &onPurpose{some: cut.Some, rng: rng, kept: map[sector]bool{}, pending: pending, lost: &lost}
	switch {
	case cut.All:
		lost.Kept, unsynced = len(unsynced), nil
		m.writeBack()
	case cut.Some:
		choice.tear(unsynced)
	}
	for _, s := range unsynced {
		if choice.kept[s] {
			lost.Kept++
		} else {
			lost.addBytes(names[s.file], len(s.newest()))
		}
	}
	m.losePower(choice)
	m.flip(cut, rng, &lost)
	return lost
}

// countFailedSync adds the sectors that a failed fsync has marked as clean, and that differ from the disk. Each power cut removes them.
func (l *Lost) countFailedSync(file *inode, name string) {
	if !file.failed {
		return
	}

	for number, cached := range file.data {
		isDurable := number < len(file.synced) && bytes.Equal(cached, file.synced[number])
		if !isDurable && file.dirty[int64(number)] == nil {
			l.FailedSync++
			l.addBytes(name, len(cached))
		}
	}
}

// replayJournal decides which changes of names survive, and adds the others to `lost`. The present names stay, so that the unsynced
// sectors of all files count.
func (m *Mem) replayJournal(some bool, rng *rand.Rand, lost *Lost) {
	last := m.journaled
	if some {
		last += rng.IntN(m.steps - last + 1)
	}
	for _, d := range sorted.Values(m.dirs) {
		for _, s := range d.pending {
			if s.number <= last {
				d.apply(s, d.synced)
			} else {
				lost.addStep(s)
			}
		}
		d.pending = nil
	}
	m.journaled = m.steps
}

// sector is an unsynced sector of a file.
type sector struct {
	file   *inode
	number int64
}

func (s sector) newest() []byte {
	versions := s.file.dirty[s.number]
	return versions[len(versions)-1]
}

// onPurpose is the choice of CutPower.
type onPurpose struct {
	some bool // names and truncations survive at random
	rng  *rand.Rand
	kept map[sector]bool
	lost *Lost

	pending []dirStep // those that are not decided yet
}

// tear keeps at least one of the sectors, and loses at least one, as the disk of package internal/disk does. A single sector is lost.
func (c *onPurpose) tear(sectors []sector) {
	if len(sectors) < 2 {
		return
	}
	count, order := 1+c.rng.IntN(len(sectors)-1), c.rng.Perm(len(sectors))
	if c.rng.IntN(2) == 0 {
		slices.Sort(order) // as if the disk had written the sectors in order until the power failed
	}
	for _, i := range order[:count] {
		c.kept[sectors[i]] = true
	}
}

func (c *onPurpose) survives() bool { return c.some && c.rng.IntN(2) == 0 }

func (c *onPurpose) names() func(i, n int) bool {
	return func(int, int) bool {
		step := c.pending[0]
		c.pending = c.pending[1:]
		survives := c.survives()
		if !survives {
			c.lost.addStep(step)
		}
		return survives
	}
}

func (c *onPurpose) content(file *inode) (bool, func(int64, int, int) []byte) {
	return file.truncated() && c.survives(), func(number int64, _, _ int) []byte {
		if s := (sector{file, number}); c.kept[s] {
			return s.newest()
		}
		return nil
	}
}

// flip inverts bits. It inverts no bit of a zero byte, because a file may end with unused zeros.
func (m *Mem) flip(cut PowerCut, rng *rand.Rand, lost *Lost) {
	type place struct {
		file   *inode
		name   string
		offset int64
	}
	var places []place
	if cut.Flip == 0 {
		return
	}
	for _, d := range sorted.Values(m.dirs) {
		for name, file := range sorted.All(d.names) {
			for offset, b := range slices.Concat(file.data...) {
				if b != 0 && strings.HasSuffix(name, cut.In) {
					places = append(places, place{file, name, int64(offset)})
				}
			}
		}
	}
	for range min(cut.Flip, len(places)) {
		p, bit := places[rng.IntN(len(places))], rng.IntN(8)
		flipped := make([]byte, 1)
		p.file.data.read(flipped, p.offset)
		flipped[0] ^= 1 << bit

		p.file.own()
		p.file.data.write(flipped, p.offset)
		p.file.synced.write(flipped, p.offset)
		lost.Flips = append(lost.Flips, Flip{p.name, p.offset, bit})
	}
}

// Unsynced returns the number of sectors that a power cut may remove.
func (m *Mem) Unsynced() (sectors int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.each(func(file *inode) { sectors += len(file.dirty) })
	return sectors
}

// WriteBack makes everything durable, as the kernel does after some seconds.
func (m *Mem) WriteBack() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.writeBack()
}

func (m *Mem) writeBack() {
	m.journaled = m.steps
	for _, d := range m.dirs {
		d.synced, d.pending = maps.Clone(d.names), nil
	}
	m.each((*inode).sync)
}

// Used returns the total size of all files in bytes.
func (m *Mem) Used() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.used()
}

// each visits the files in the order of their paths.
func (m *Mem) each(do func(*inode)) {
	for _, d := range sorted.Values(m.dirs) {
		for _, file := range sorted.Values(d.names) {
			do(file)
		}
	}
}
