package faultfs

import (
	"maps"
	"slices"
)

// These methods of the files of a Mem let it store the files of any program in virtual time.

// Extend sets the size up to which zeros follow the content, without memory for them. Only Extent reports them. The size is durable after Sync.
func (f *memFile) Extend(size int64) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	content := f.file.data.size()
	f.noteSize(max(content, f.file.extent), max(content, size))
	f.file.extent = size
}

// Extent returns the size of the file with the zeros of Extend.
func (f *memFile) Extent() int64 {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	return max(f.file.extent, f.file.data.size())
}

// Link gives the file another name, and replaces any file with this name. The name is durable after SyncDir.
func (f *memFile) Link(name string) error {
	if err := f.lock("link"); err != nil {
		return err
	}
	defer f.m.mu.Unlock()
	d, base, _, err := f.m.find(name)
	if err != nil {
		return pathError("link", name, err)
	}
	f.m.do(d, dirStep{to: base, file: f.file})
	return nil
}

// Attach stores with the file what a Mem does not know, such as its permissions. The value survives each crash that the file survives.
func (f *memFile) Attach(value any) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	f.file.attached = value
}

// Attached returns the value of Attach, or nil.
func (f *memFile) Attached() any {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	return f.file.attached
}

// NoteBlocks puts into the journal that the file has got or lost blocks, which a Mem does not know. The next Sync commits it.
func (f *memFile) NoteBlocks() {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	f.file.named = f.m.steps
}

// NoteAttributes puts into the journal that the mode or the times of the file have changed. Only SyncAttributes commits it.
func (f *memFile) NoteAttributes() {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	f.file.touched = f.m.steps
}

// SyncAttributes does what fsync does beyond Sync, which is fdatasync: it commits the journal up to any change of the inode.
func (f *memFile) SyncAttributes() {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	f.m.journaled = max(f.m.journaled, f.file.touched)
}

// SyncRange is Sync for the sectors that begin between two offsets. A truncation and the size of Extend become durable too.
func (f *memFile) SyncRange(from, to int64) error {
	if err := f.lock("sync"); err != nil {
		return err
	}
	defer f.m.mu.Unlock()
	n := f.file
	n.own()
	n.synced.resize(min(n.synced.size(), n.cut))
	for _, sector := range slices.Sorted(maps.Keys(n.dirty)) {
		start := sector * SectorSize
		if start < from || start >= to {
			continue
		}
		delete(n.dirty, sector)
		if start < n.data.size() {
			n.synced.write(n.data[sector], start)
		}
	}
	n.cut = n.data.size()
	n.syncedExtent = n.extent
	f.m.journaled = max(f.m.journaled, n.named)
	return nil
}
