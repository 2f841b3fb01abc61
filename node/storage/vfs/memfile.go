package vfs

import (
	"bytes"
	"io"
	"io/fs"
	"math/rand/v2"
	"slices"
	"syscall"
)

// inode is the content of a file. A disk may write a sector at any moment. Therefore a crash may leave any version that a
// sector has had since the last Sync.
type inode struct {
	data   []byte             // present content
	synced []byte             // content at the last Sync
	dirty  map[int64][][]byte // versions of each sector since the last Sync
	cut    int64              // smallest size since the last Sync
	shared bool               // data and synced may be the memory of each other or of another inode: see own

	extent, syncedExtent int64 // see Extend
	named                int   // number of the last dirStep of the file
	attached             any   // see Attach
}

// own must precede each change of data or synced. A crash and a Fork copy no bytes, because most large files never change again.
func (n *inode) own() {
	if n.shared {
		n.data, n.synced, n.shared = bytes.Clone(n.data), bytes.Clone(n.synced), false
	}
}

// touch records the present content of the sectors in [from, to). A crash may leave any recorded content.
func (n *inode) touch(from, to int64) {
	if n.dirty == nil {
		n.dirty = map[int64][][]byte{}
	}
	for s := from / SectorSize; s*SectorSize < to; s++ {
		end := min((s+1)*SectorSize, int64(len(n.data)))
		n.dirty[s] = append(n.dirty[s], bytes.Clone(n.data[s*SectorSize:end]))
	}
}

func (n *inode) resize(size int64) {
	n.own()
	if size <= int64(len(n.data)) {
		// Zero the removed bytes, because a file that grows again must read as zeros there.
		clear(n.data[size:])
		n.data = n.data[:size]
		n.cut = min(n.cut, size)
		return
	}
	n.data = slices.Grow(n.data, int(size)-len(n.data))[:size]
}

func (n *inode) sync() {
	size := len(n.data)
	if len(n.dirty) > 0 || size != len(n.synced) {
		n.own()
	}
	n.synced = slices.Grow(n.synced[:min(len(n.synced), size)], max(0, size-len(n.synced)))
	old := len(n.synced)
	n.synced = n.synced[:size]
	clear(n.synced[old:])
	for s := range n.dirty {
		from, to := s*SectorSize, min((s+1)*SectorSize, int64(size))
		if from < to {
			copy(n.synced[from:to], n.data[from:to])
		}
	}
	n.dirty, n.cut, n.syncedExtent = nil, int64(size), n.extent
}

// failSync simulates a failed fsync. Only a part of the data reaches the disk, but reads return all data from the page cache. A
// later fsync does not write the missing part, because the kernel has marked these pages as clean ("Can applications recover from
// fsync failures?", ATC 2020).
func (n *inode) failSync(rng *rand.Rand) {
	n.synced, n.dirty = bytes.Clone(n.after(byChance{rng}).data), nil
	n.cut = int64(min(len(n.synced), len(n.data)))
}

type memFile struct {
	m        *Mem
	file     *inode
	name     string
	epoch    int
	writable bool
	closed   bool
}

// lock locks the mutex of the file system, or returns an error if the file cannot be used. If lock returns nil, the caller
// must unlock the mutex.
func (f *memFile) lock(op string) error {
	f.m.mu.Lock()
	var err error
	switch {
	case f.epoch != f.m.epoch:
		err = ErrCrashed
	case f.closed:
		err = fs.ErrClosed
	case !f.writable && (op == "write" || op == "truncate"):
		err = fs.ErrPermission
	default:
		return nil
	}
	f.m.mu.Unlock()
	return pathError(op, f.name, err)
}

func (f *memFile) ReadAt(b []byte, off int64) (int, error) {
	if err := f.lock("read"); err != nil {
		return 0, err
	}
	defer f.m.mu.Unlock()
	if off >= int64(len(f.file.data)) {
		return 0, io.EOF
	}
	n := copy(b, f.file.data[off:])
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

func (f *memFile) WriteAt(b []byte, off int64) (int, error) {
	if err := f.lock("write"); err != nil {
		return 0, err
	}
	defer f.m.mu.Unlock()
	if len(b) == 0 {
		return 0, nil
	}
	from, end := off, off+int64(len(b))
	if f.m.refuses(end - int64(len(f.file.data))) {
		return 0, pathError("write", f.name, syscall.ENOSPC)
	}
	f.file.own()
	if size := int64(len(f.file.data)); end > size {
		from = min(from, size) // the gap before off is filled with zeros
		f.file.resize(end)
	}
	copy(f.file.data[off:], b)
	f.file.touch(from, end)
	return len(b), nil
}

func (f *memFile) Sync() error {
	if err := f.lock("sync"); err != nil {
		return err
	}
	defer f.m.mu.Unlock()
	f.file.sync()
	f.m.journaled = max(f.m.journaled, f.file.named)
	return nil
}

// FailSync simulates a failed Sync, after which a random part of the data is on the disk.
func (f *memFile) FailSync(rng *rand.Rand) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	f.file.failSync(rng)
}

func (f *memFile) Truncate(size int64) error {
	if err := f.lock("truncate"); err != nil {
		return err
	}
	defer f.m.mu.Unlock()
	old := int64(len(f.file.data))
	f.file.resize(size)
	f.file.touch(min(old, size), size)
	return nil
}

func (f *memFile) Size() (int64, error) {
	if err := f.lock("stat"); err != nil {
		return 0, err
	}
	defer f.m.mu.Unlock()
	return int64(len(f.file.data)), nil
}

func (f *memFile) Close() error {
	if err := f.lock("close"); err != nil {
		return err
	}
	defer f.m.mu.Unlock()
	f.closed = true
	return nil
}

func (f *memFile) identity() string { return f.m.Volume }
