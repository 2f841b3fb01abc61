package disk

import "raftlab/internal/node/faultfs"

// Saved is a snapshot of a disk.
type Saved struct{ mem *faultfs.Mem }

// Save returns a snapshot with all that has been written so far.
func (d *Disk) Save() Saved {
	d.mu.Lock()
	defer d.mu.Unlock()

	saved := Saved{d.mem.Fork()}
	saved.mem.WriteBack()
	return saved
}

// Load replaces the files of a disk that no process uses.
func (d *Disk) Load(saved Saved) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mem = saved.mem.Fork()
}

// SetCreated gives all files of a Tree another creation time, as copying them does.
func (s Saved) SetCreated(now int64) {
	dirs, _ := s.mem.List("/") // the root always exists
	for dir := range dirs {
		names, _ := s.mem.List(memDir(dir)) // each number has its directory
		for _, name := range names {
			file, _ := s.mem.Open(memFile(dir, name)) // it was just listed
			copied := *attributesOf(file)
			copied.born = now
			file.(sparse).Attach(&copied)
		}
	}
}
