package vfs

import (
	"errors"
	"syscall"
)

// Space describes a file system: its size, and how much this process can still write. Both are in bytes.
type Space struct {
	Total, Free int64
	NoFiles     bool // the file system has no free inode, so it accepts no new file
	// CopyOnWrite means that a write needs free space even if Allocate has reserved space for it. ZFS reserves nothing, and btrfs reserves
	// space only for the first write (openzfs/zfs commit f734301d).
	CopyOnWrite bool
}

// IsFull reports whether an error means that the disk is full or a quota is reached.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// allocator is a File that can allocate space without a write.
type allocator interface {
	Allocate(from, to int64) error
}

// Allocate extends a file to size bytes and reserves disk space for them. Later writes to these bytes then succeed even if the
// disk is full. If Allocate returns an error, the file keeps its old size.
func Allocate(f File, size int64) error {
	old, err := f.Size()
	if err != nil || old >= size {
		return err
	}
	err = errors.ErrUnsupported
	if a, ok := f.(allocator); ok {
		err = a.Allocate(old, size)
	}
	if errors.Is(err, errors.ErrUnsupported) {
		err = writeZeros(f, old, size)
	}
	if err != nil {
		return errors.Join(err, f.Truncate(old))
	}
	return nil
}

func writeZeros(f File, from, to int64) error {
	zeros := make([]byte, min(to-from, 1<<20))
	for from < to {
		n, err := f.WriteAt(zeros[:min(to-from, int64(len(zeros)))], from)
		if err != nil {
			return err
		}
		from += int64(n)
	}
	return nil
}
