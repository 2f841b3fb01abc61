//go:build linux

// Package disk simulates disk faults for a running node: power cuts, full disks, I/O errors, and slow or hanging fsyncs. A
// simulated disk is a FUSE file system between the data directory of the node and a real directory.
//
// Writes go to the real directory at once, so a killed process loses no data. After a simulated power cut, the disk restores the
// last fsynced content of each sector. The disk also reverts changes of file names in directories that were not fsynced. The
// counters of the disk are the evidence that a fault took effect.
//
// As in POSIX, a file name is durable after an fsync of its directory. The sectors of a failed fsync are not durable, even if a
// later fsync succeeds ("Can applications recover from fsync failures?", ATC 2020).
package disk

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"raftlab/internal/disk/blocks"
	"raftlab/internal/disk/diskfault"
)

// SectorSize is the number of bytes that a disk writes atomically.
const SectorSize = 512

// Disk is the state of one mounted disk. A Disk is safe for concurrent use.
type Disk struct {
	back string // contains files/ (the visible files), limbo/ (removed files that a power cut restores) and counters.json

	trap atomic.Pointer[trap] // nil unless a power cut waits for a call

	mu       sync.Mutex
	faults   diskfault.Faults
	changed  chan struct{} // closed and replaced when the faults change or the power is cut
	stalled  bool          // true shortly before a power cut: each fsync of new data blocks
	released bool          // true after the program that uses the disk has ended: blocked calls return an error
	counters diskfault.Counters
	holds    map[*hold]bool            // fsyncs that wait because of a fault
	inodes   map[uint64]*inode         // files with unsynced data
	names    []*step                   // unsynced changes of directories, in order
	limbo    int                       // number of files moved so far to the directory limbo, which keeps removed files until the removal is durable
	used     map[uint64]map[int64]bool // while the disk is full, by inode: the blocks that contain data
	reserved map[uint64]blocks.Set     // by inode: see Allocate
	filled   map[uint64]blocks.Set     // by inode: the blocks that the program has written, so that their zeros are no holes
}

type hold struct{ since time.Time }

// New returns a disk for Trace, which needs no files.
func New(back string) *Disk {
	return &Disk{
		back:     back,
		changed:  make(chan struct{}),
		holds:    map[*hold]bool{},
		inodes:   map[uint64]*inode{},
		reserved: map[uint64]blocks.Set{},
		filled:   map[uint64]blocks.Set{},
	}
}

// Open returns a disk that stores its files in the directory `back`. It reads the counters that Save has written there.
func Open(back string) (*Disk, error) {
	d := New(back)
	if err := errors.Join(os.RemoveAll(d.path("limbo")), d.empty()); err != nil {
		return nil, err
	}
	for _, dir := range []string{"files", "limbo"} {
		if err := os.MkdirAll(d.path(dir), 0o755); err != nil {
			return nil, err
		}
	}
	saved, err := readCounters(back)
	d.counters = saved
	return d, errors.Join(err, d.readReserved())
}

func readCounters(back string) (diskfault.Counters, error) {
	f, err := os.Open(filepath.Join(back, diskfault.Saved))
	if errors.Is(err, os.ErrNotExist) {
		return diskfault.Counters{}, nil
	}
	if err != nil {
		return diskfault.Counters{}, err
	}
	defer f.Close()
	return diskfault.ReadSaved(f)
}

// Save writes the counters and the reservations to files for the next call of Open.
func (d *Disk) Save() error {
	if err := d.empty(); err != nil { // on a full disk, free the space that the new file needs
		return err
	}
	counters := d.Counters()

	d.mu.Lock()
	defer d.mu.Unlock()
	return errors.Join(d.saveJSON(reservedFile, d.reserved), d.saveJSON(diskfault.Saved, counters))
}

// saveJSON replaces a file in one step, because the process may be killed at any time.
func (d *Disk) saveJSON(name string, value any) error {
	raw, err := json.Marshal(value)
	if err != nil {
		return err
	}

	next := d.path(name + ".tmp")
	if err := os.WriteFile(next, raw, 0o644); err != nil {
		return err
	}
	return os.Rename(next, d.path(name))
}

func (d *Disk) path(name string) string { return filepath.Join(d.back, name) }

// Files returns the real directory that contains the files of the mounted disk.
func (d *Disk) Files() string { return d.path("files") }

// Set replaces the active faults. Disk calls that waited because of a previous fault continue.
func (d *Disk) Set(f diskfault.Faults) error {
	for _, name := range []string{f.SyncError, f.WriteError} {
		if _, err := errno(name); err != nil {
			return err
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	change := d.empty
	if f.Filled {
		change = d.fill
	}
	if err := change(); err != nil {
		return err
	}
	d.faults = f
	d.used = nil
	if f.Full {
		d.used = map[uint64]map[int64]bool{}
	}
	d.wake()
	return nil
}

func (d *Disk) wake() {
	close(d.changed)
	d.changed = make(chan struct{})
}

// release makes all blocked disk calls return an error. Call release after the program that uses the disk has ended.
func (d *Disk) release() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.released = true
	d.wake()
}

func errno(name string) (syscall.Errno, error) {
	switch name {
	case "":
		return 0, nil
	case "EIO":
		return syscall.EIO, nil
	case "ENOSPC":
		return syscall.ENOSPC, nil
	}
	return 0, errors.New("disk: error " + name + " is unknown; use EIO or ENOSPC")
}

func (d *Disk) Counters() diskfault.Counters {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := d.counters
	c.Flips, c.Stops, c.Damages = slices.Clone(c.Flips), slices.Clone(c.Stops), slices.Clone(c.Damages)
	c.HeldNow, c.Unsynced, c.Room = uint64(len(d.holds)), 0, d.room()
	for h := range d.holds {
		c.HeldMost = max(c.HeldMost, int64(time.Since(h.since)))
	}
	for _, n := range d.inodes {
		c.Unsynced += uint64(len(n.dirty)+len(n.syncing)) * SectorSize
	}
	return c
}

// ballast is the name of the file that fill creates to use up all free space.
const ballast = "ballast"

// fill fills the file system to the last byte. The file system must be a tmpfs, because other programs may need the space of a
// real disk.
func (d *Disk) fill() error {
	var below unix.Statfs_t
	if err := unix.Statfs(d.back, &below); err != nil {
		return err
	}
	if below.Type != unix.TMPFS_MAGIC {
		return fmt.Errorf("disk: only a tmpfs can be filled, and %s is not one", d.back)
	}
	if err := d.occupyReserved(); err != nil {
		return err
	}
	f, err := os.OpenFile(d.path(ballast), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	for zeros := make([]byte, 1<<20); ; {
		if _, err := f.Write(zeros); errors.Is(err, syscall.ENOSPC) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

func (d *Disk) empty() error {
	if err := os.Remove(d.path(ballast)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// room returns the free space in bytes that users other than root can use.
func (d *Disk) room() uint64 {
	var below unix.Statfs_t
	if err := unix.Statfs(d.back, &below); err != nil {
		return 0
	}
	return below.Bavail * uint64(cmp.Or(below.Frsize, below.Bsize)) // Bsize is larger on virtiofs (statvfs(3))
}

// counted takes an error of the real file system, increments Refused if it is ENOSPC, and returns it unchanged. The caller must hold
// d.mu.
func (d *Disk) counted(err error) error {
	if errors.Is(err, syscall.ENOSPC) {
		d.counters.Refused++
	}
	return err
}
