package faultfs

import (
	"maps"
	"slices"
)

// Fork returns a copy of the file system as Kill would leave it: with the same unsynced changes, but without locks. The open files of m
// stay usable, and do not change the copy.
func (m *Mem) Fork() *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	copies := map[*inode]*inode{} // a file can have a present name, a durable name and pending changes
	file := func(n *inode) *inode {
		if copies[n] == nil {
			n.shared = true
			c := &inode{data: n.data, synced: n.synced, shared: true, dirty: maps.Clone(n.dirty), cut: n.cut, failed: n.failed}
			c.touched = n.touched
			c.named, c.extent, c.syncedExtent, c.attached = n.named, n.extent, n.syncedExtent, n.attached
			for sector, versions := range c.dirty {
				c.dirty[sector] = slices.Clone(versions)
			}
			copies[n] = c
		}
		return copies[n]
	}
	fork := &Mem{Volume: m.Volume, dirs: map[string]*memDir{}, locks: map[string]bool{}, size: m.size, steps: m.steps, journaled: m.journaled}
	for path, d := range m.dirs {
		c := newMemDir()
		for name, n := range d.names {
			c.names[name] = file(n)
		}
		for name, n := range d.synced {
			c.synced[name] = file(n)
		}
		for _, s := range d.pending {
			c.pending = append(c.pending, dirStep{s.from, s.to, file(s.file), s.number})
		}
		fork.dirs[path] = c
	}
	return fork
}
