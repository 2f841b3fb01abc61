//go:build linux

package disk

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"raftlab/internal/disk/blocks"
)

// After fallocate(2), "subsequent writes into the range are guaranteed not to fail because of lack of disk space". The real file keeps
// a hole there, because servers reserve much and use little. So the disk notes the reserved blocks by inode, and keeps them in a file for
// the next start. A power cut takes no reservation back.

const reservedFile = "reserved.json"

// Reserve implements fallocate(2) for the bytes from the offset `from` to the offset `to`.
func (d *Disk) Reserve(f *os.File, from, to int64, keepSize bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.admit(); err != nil {
		return err
	}
	n, st, err := d.inodeOf(f)
	if err != nil {
		return err
	}

	wanted := blocks.Touched(from, to)
	if err := d.makeRoom(n.file, st.Ino, wanted); err != nil {
		return d.counted(err)
	}
	if !keepSize && to > st.Size {
		if err := n.file.Truncate(to); err != nil {
			return d.counted(err)
		}
	}
	d.noteContent(st.Ino, !keepSize && to > st.Size || !d.reserved[st.Ino].HasAll(wanted))
	return d.setReserved(st.Ino, d.reserved[st.Ino].With(wanted))
}

// makeRoom returns ENOSPC if the disk is full, and the file lacks one of these blocks.
func (d *Disk) makeRoom(f *os.File, ino uint64, wanted blocks.Run) error {
	if d.faults.Filled {
		return occupy(f, wanted)
	}

	for block := wanted.First; d.faults.Full && block < wanted.After; block++ {
		has, err := d.hasBlock(f, ino, block)
		if err != nil {
			return err
		}
		if !has {
			return syscall.ENOSPC
		}
	}
	return nil
}

// occupy takes the blocks from the real file system.
func occupy(f *os.File, r blocks.Run) error {
	return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, r.First*blocks.Size, (r.After-r.First)*blocks.Size)
}

// occupyReserved takes all reserved blocks from the real file system, as far as it has them.
func (d *Disk) occupyReserved() error {
	return eachFile(d.Files(), func(path string) error {
		reserved := d.reserved[inodeAt(path)]
		if len(reserved) == 0 {
			return nil
		}
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		defer f.Close()

		for _, r := range reserved {
			if err := occupy(f, r); err != nil && !errors.Is(err, syscall.ENOSPC) {
				return err
			}
		}
		return nil
	})
}

// unreserve frees the reserved blocks from an offset on. The caller must hold d.mu.
func (d *Disk) unreserve(ino uint64, from int64) error {
	freed := blocks.Within(from, blocks.End)
	d.filled[ino] = d.filled[ino].Without(freed)
	if len(d.filled[ino]) == 0 {
		delete(d.filled, ino)
	}

	if !d.reserved[ino].HasAny(freed) {
		return nil
	}
	return d.setReserved(ino, d.reserved[ino].Without(freed))
}

func (d *Disk) setReserved(ino uint64, set blocks.Set) error {
	d.reserved[ino] = set
	if len(set) == 0 {
		delete(d.reserved, ino)
	}

	if err := d.saveJSON(reservedFile, d.reserved); !errors.Is(err, syscall.ENOSPC) {
		return err
	}
	return nil // the real file system is filled, so Save writes the file
}

// copyReserved gives each file in a copy of Disk.Files the reservation of its original.
func (d *Disk) copyReserved(copied string) error {
	return eachFile(copied, func(path string) error {
		original := filepath.Join(d.Files(), path[len(copied):])
		d.reserved[inodeAt(path)] = d.reserved[inodeAt(original)]
		return nil
	})
}

// readReserved reads the reservations of the files that still exist.
func (d *Disk) readReserved() error {
	raw, err := os.ReadFile(d.path(reservedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(raw, &d.reserved); err != nil || len(d.reserved) == 0 {
		return err
	}

	exists := map[uint64]bool{}
	err = eachFile(d.back, func(path string) error {
		exists[inodeAt(path)] = true
		return nil
	})
	maps.DeleteFunc(d.reserved, func(ino uint64, set blocks.Set) bool { return !exists[ino] || len(set) == 0 })
	return err
}

// eachFile calls `do` for the regular files below a directory. It leaves out a directory that the program has made unreadable.
func eachFile(dir string, do func(path string) error) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return nil
		}
		return do(path)
	})
}
