package vfs

// These methods of the files of a Mem let it store the files of any program in virtual time.

// Extend sets the size up to which zeros follow the content, without memory for them. Only Extent reports them. The size is durable after Sync.
func (f *memFile) Extend(size int64) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	f.file.extent = size
}

// Extent returns the size of the file with the zeros of Extend.
func (f *memFile) Extent() int64 {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	return max(f.file.extent, int64(len(f.file.data)))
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
