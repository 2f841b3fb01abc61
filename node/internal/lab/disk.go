package lab

import (
	"io/fs"
	"path/filepath"
	"sync"
	"syscall"

	"raftlab/node/storage/vfs"
)

// Disk is the file system of the machine with a quota for one data directory; see Limits.Disk. Beyond the quota, a file cannot grow, and
// the error is ENOSPC. Disk counts the files that it found at the start, and the changes that go through it.
type Disk struct {
	vfs.OS
	quota int64

	mu    sync.Mutex
	files map[string]*fileSize // by their clean names
	used  int64
}

// fileSize is the size of one file under all of its names and descriptors. Disk.mu guards it.
type fileSize struct {
	bytes   int64
	removed bool
}

// NewDisk returns a Disk with a quota in bytes. The directory need not exist yet.
func NewDisk(dir string, quota int64) *Disk {
	d := &Disk{quota: quota, files: map[string]*fileSize{}}
	_ = filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error { // the node reports what it cannot read
		if err != nil || entry.IsDir() {
			return nil
		}
		info, err := entry.Info()
		if err == nil {
			d.resize(d.sizeOf(name), info.Size())
		}
		return nil
	})
	return d
}

// Space returns the quota as the size of the disk.
func (d *Disk) Space(dir string) (vfs.Space, error) {
	space, err := d.OS.Space(dir)

	d.mu.Lock()
	defer d.mu.Unlock()
	space.Total = d.quota
	space.Free = max(0, min(space.Free, d.quota-d.used))
	return space, err
}

func (d *Disk) Create(name string) (vfs.File, error) {
	file, err := d.OS.Create(name)
	if err != nil {
		return nil, err
	}
	d.forget(name) // another process may have deleted a file of this name
	return limitedFile{file, name, d, d.sizeOf(name)}, nil
}

func (d *Disk) OpenWrite(name string) (vfs.File, error) {
	file, err := d.OS.OpenWrite(name)
	if err != nil {
		return nil, err
	}
	return limitedFile{file, name, d, d.sizeOf(name)}, nil
}

func (d *Disk) Remove(name string) error {
	err := d.OS.Remove(name)
	if err == nil {
		d.forget(name)
	}
	return err
}

func (d *Disk) Rename(oldName, newName string) error {
	err := d.OS.Rename(oldName, newName)
	if err != nil {
		return err
	}
	d.forget(newName)
	size := d.sizeOf(oldName)

	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.files, filepath.Clean(oldName))
	d.files[filepath.Clean(newName)] = size
	return nil
}

func (d *Disk) sizeOf(name string) *fileSize {
	name = filepath.Clean(name)

	d.mu.Lock()
	defer d.mu.Unlock()
	if d.files[name] == nil {
		d.files[name] = new(fileSize)
	}
	return d.files[name]
}

// forget frees the space of a file that no longer has a name.
func (d *Disk) forget(name string) {
	size := d.sizeOf(name)
	d.resize(size, 0)

	d.mu.Lock()
	defer d.mu.Unlock()
	size.removed = true
	delete(d.files, filepath.Clean(name))
}

func (d *Disk) resize(size *fileSize, bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !size.removed {
		d.used += bytes - size.bytes
		size.bytes = bytes
	}
}

// limitedFile is a file of a Disk that is open for writing.
type limitedFile struct {
	vfs.File
	name string
	disk *Disk
	size *fileSize
}

// grow takes the space for the file up to an offset.
func (f limitedFile) grow(to int64) error {
	d := f.disk
	d.mu.Lock()
	defer d.mu.Unlock()

	more := to - f.size.bytes
	switch {
	case more <= 0 || f.size.removed:
		return nil
	case d.used+more > d.quota:
		return &fs.PathError{Op: "write", Path: f.name, Err: syscall.ENOSPC}
	}
	d.used += more
	f.size.bytes = to
	return nil
}

func (f limitedFile) WriteAt(b []byte, offset int64) (int, error) {
	err := f.grow(offset + int64(len(b)))
	if err != nil {
		return 0, err
	}
	return f.File.WriteAt(b, offset)
}

// Allocate is for vfs.Allocate, which truncates the file after an error.
func (f limitedFile) Allocate(_, to int64) error {
	err := f.grow(to)
	if err != nil {
		return err
	}
	return vfs.Allocate(f.File, to)
}

func (f limitedFile) Truncate(size int64) error {
	err := f.grow(size)
	if err != nil {
		return err
	}

	err = f.File.Truncate(size)
	if err == nil {
		f.disk.resize(f.size, size)
	}
	return err
}

// Identity is for vfs.Identity.
func (f limitedFile) Identity() string { return vfs.Identity(f.File) }
