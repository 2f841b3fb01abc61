//go:build linux

package disk

import (
	"bytes"
	"errors"
	"io"
	"os"
	"sync"
	"syscall"
	"time"

	"raftlab/internal/disk/blocks"
)

// inode is a file with unsynced data. For each sector with an unsynced change, dirty contains the durable content. A power cut
// restores this content.
type inode struct {
	file      *os.File // a separate file handle, because the program may close or rename the file
	size      int64    // durable size of the file
	truncated bool     // whether the file was shortened since the last fsync
	dirty     map[int64]sector
	// During an fsync, syncing contains the sectors that the fsync writes. sizeBefore and truncatedBefore are the values of size
	// and truncated before the fsync.
	syncing         map[int64]sector
	sizeBefore      int64
	truncatedBefore bool
	syncLock        sync.Mutex // locked by the current fsync
	wanting         int        // number of fsyncs that run or wait
}

// sector describes a sector with a change that is not durable.
type sector struct {
	durable    []byte // the content after a power cut; shorter than SectorSize at the end of a file
	syncFailed bool   // an fsync has failed, so only writing the sector again can make it durable
}

func stat(f *os.File) (syscall.Stat_t, error) {
	var st syscall.Stat_t
	err := syscall.Fstat(int(f.Fd()), &st)
	return st, err
}

// inodeOf returns the inode of an open file. The caller must hold d.mu.
func (d *Disk) inodeOf(f *os.File) (*inode, syscall.Stat_t, error) {
	st, err := stat(f)
	if err != nil {
		return nil, st, err
	}
	if n := d.inodes[st.Ino]; n != nil {
		return n, st, nil
	}
	fd, err := syscall.Dup(int(f.Fd()))
	if err != nil {
		return nil, st, err
	}
	n := &inode{file: os.NewFile(uintptr(fd), f.Name()), size: st.Size, dirty: map[int64]sector{}}
	d.inodes[st.Ino] = n
	return n, st, nil
}

// saveDurable saves the durable content of sectors before a write or a truncation changes them. The change covers the bytes from
// the offset `from` to the offset `to`. size is the current size of the file.
func (n *inode) saveDurable(from, to, size int64) error {
	for s := from / SectorSize; s*SectorSize < to; s++ {
		if old, known := n.dirty[s]; known {
			n.dirty[s] = sector{durable: old.durable}
			continue
		}
		durable := make([]byte, max(0, min(SectorSize, size-s*SectorSize)))
		if k, err := n.file.ReadAt(durable, s*SectorSize); err != nil && !(errors.Is(err, io.EOF) && k == len(durable)) {
			return err
		}
		n.dirty[s] = sector{durable: durable}
	}
	return nil
}

// Write implements pwrite(2).
func (d *Disk) Write(f *os.File, data []byte, off int64) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.admit(); err != nil {
		return 0, err
	}
	if len(data) == 0 {
		return 0, nil
	}
	n, st, err := d.inodeOf(f)
	if err != nil {
		return 0, err
	}
	if d.faults.Full {
		room, err := d.fitting(n.file, st.Ino, data, off)
		if err != nil {
			return 0, err
		}
		if room < len(data) {
			d.counters.Refused++
		}
		if data = data[:room]; len(data) == 0 {
			return 0, syscall.ENOSPC
		}
	}
	if err := n.saveDurable(min(off, st.Size), off+int64(len(data)), st.Size); err != nil {
		return 0, err
	}

	touched := blocks.Touched(off, off+int64(len(data)))
	fillsHole := len(d.names) > 0 && d.filled[st.Ino].FillsHole(n.file, touched)
	d.filled[st.Ino] = d.filled[st.Ino].With(touched)

	written, err := n.file.WriteAt(data, off)
	d.counters.Written += uint64(written)
	d.noteContent(st.Ino, fillsHole || off+int64(written) > st.Size)
	d.overwritten(st.Ino, off, off+int64(written))
	return written, d.counted(err)
}

// admit returns an error if an active fault makes writes fail.
func (d *Disk) admit() error {
	if d.released {
		return syscall.EIO
	}
	if e, _ := errno(d.faults.WriteError); e != 0 {
		d.counters.Failed++
		return e
	}
	return nil
}

// Truncate implements ftruncate(2).
func (d *Disk) Truncate(f *os.File, size int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.admit(); err != nil {
		return err
	}
	n, st, err := d.inodeOf(f)
	if err != nil {
		return err
	}
	if size < st.Size { // a longer file has no new data, and n.size is enough to revert it
		if err := n.saveDurable(size, st.Size, st.Size); err != nil {
			return err
		}
	}
	if size <= st.Size { // the file also loses what is reserved after its end (ext4_setattr in fs/ext4/inode.c)
		if err := d.unreserve(st.Ino, size); err != nil {
			return err
		}
	}
	n.truncated = n.truncated || size < st.Size
	d.noteContent(st.Ino, size != st.Size)
	delete(d.used, st.Ino)
	d.overwritten(st.Ino, size, st.Size)
	return d.counted(n.file.Truncate(size))
}

// fitting returns how many bytes of a write fit on a full disk. The write stops at the first block that would need new disk
// space.
func (d *Disk) fitting(f *os.File, ino uint64, data []byte, off int64) (int, error) {
	for at := 0; at < len(data); {
		block := (off + int64(at)) / blocks.Size
		next := min(len(data), int((block+1)*blocks.Size-off))

		has, err := d.hasBlock(f, ino, block)
		if err != nil {
			return 0, err
		}
		if !has && !zero(data[at:next]) {
			return at, nil
		}
		at = next
	}
	return len(data), nil
}

// hasBlock reports whether a block of a file on a full disk is reserved or contains data.
func (d *Disk) hasBlock(f *os.File, ino uint64, block int64) (bool, error) {
	if d.used[ino][block] || d.reserved[ino].HasAll(blocks.Run{First: block, After: block + 1}) {
		return true, nil
	}

	old := make([]byte, blocks.Size) // only this block: a log can be so large that the fault would end first
	if _, err := f.ReadAt(old, block*blocks.Size); err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	if d.used[ino] == nil {
		d.used[ino] = map[int64]bool{}
	}
	d.used[ino][block] = !zero(old)
	return d.used[ino][block], nil
}

func zero(b []byte) bool { return len(bytes.TrimLeft(b, "\x00")) == 0 }

// Sync implements fsync(2) for a file.
func (d *Disk) Sync(f *os.File) error { return d.sync(f, fullSync) }

func (d *Disk) sync(f *os.File, kind syncKind) error {
	d.mu.Lock()
	n, st, err := d.inodeOf(f)
	if err != nil {
		d.mu.Unlock()
		return err
	}
	n.wanting++
	d.mu.Unlock()
	n.syncLock.Lock()
	defer n.syncLock.Unlock()

	d.mu.Lock()
	if st, err = stat(f); err != nil {
		n.wanting--
		d.mu.Unlock()
		return err
	}
	n.syncing, n.dirty = n.dirty, map[int64]sector{}
	n.sizeBefore, n.size = n.size, st.Size
	n.truncatedBefore, n.truncated = n.truncated, false
	d.mu.Unlock()

	err = d.hold(func() bool { return len(n.syncing) == 0 })
	if err == nil {
		err = syscall.Fdatasync(int(n.file.Fd()))
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	n.wanting--
	if d.released { // the power was cut during this fsync, so its data is not durable
		return syscall.EIO
	}
	if err != nil {
		n.syncFailed()
		return err
	}
	for s, old := range n.syncing {
		if _, again := n.dirty[s]; old.syncFailed && !again {
			n.dirty[s] = old
		}
	}
	n.syncing = nil
	d.counters.Syncs++
	d.journal(f, st.Ino, kind)
	if len(n.dirty) == 0 && n.wanting == 0 {
		n.file.Close()
		delete(d.inodes, st.Ino)
	}
	return nil
}

// The method syncFailed sets the field sector.syncFailed for the sectors of a failed fsync, except for those that the program has
// written again during the fsync.
func (n *inode) syncFailed() {
	for s, old := range n.syncing {
		_, again := n.dirty[s]
		n.dirty[s] = sector{old.durable, !again}
	}
	n.size, n.truncated, n.syncing = n.sizeBefore, n.truncated || n.truncatedBefore, nil
}

// hold delays an fsync as the active faults require, and returns the error that the fsync must return. The function `clean` reports
// whether the fsync has nothing to write. hold calls this function while d.mu is locked.
func (d *Disk) hold(clean func() bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.delay(clean)
	if d.released {
		return syscall.EIO
	}
	if e, _ := errno(d.faults.SyncError); e != 0 {
		d.counters.Failed++
		return e
	}
	return nil
}

// delay waits as long as the active faults delay an fsync. The caller must hold d.mu.
func (d *Disk) delay(clean func() bool) {
	if hung := func() bool { return d.faults.SyncHang || d.stalled && !clean() }; d.faults.SyncDelay > 0 || hung() {
		h := &hold{time.Now()}
		d.holds[h] = true
		d.counters.Held++
		until := h.since.Add(d.faults.SyncDelay)
		for !d.released && (hung() || time.Now().Before(until)) {
			changed, wait := d.changed, time.Until(until)
			if hung() {
				wait = time.Hour
			}
			d.mu.Unlock()
			timer := time.NewTimer(wait)
			select {
			case <-changed:
			case <-timer.C:
			}
			timer.Stop()
			d.mu.Lock()
		}
		delete(d.holds, h)
		d.counters.HeldMost = max(d.counters.HeldMost, int64(time.Since(h.since)))
	}
}

// Stall blocks each fsync of new data until the power cut. If writeBack is true, Stall first makes all earlier data durable, as if
// the kernel had written it back.
func (d *Disk) Stall(writeBack bool) error {
	d.mu.Lock()
	d.stalled = true
	d.wake()
	d.mu.Unlock()
	if writeBack {
		return d.writeBackNow()
	}
	return nil
}

func (d *Disk) writeBackNow() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	sectors, err := d.writeBackAll()
	d.counters.WrittenBack += sectors
	d.wake()
	return err
}

// writeBackAll makes all data and names durable, and returns the number of sectors. The caller must hold d.mu.
func (d *Disk) writeBackAll() (sectors uint64, err error) {
	for _, n := range d.inodes {
		written, failed := n.writeBack()
		sectors, err = sectors+written, errors.Join(err, failed)
	}
	for _, s := range d.names {
		err = errors.Join(err, s.makeDurable())
	}
	d.names = nil
	return sectors, err
}

func (d *Disk) Slow(delay time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.faults.SyncDelay = delay
}

// writeBack makes the current content of a file durable, except for the sectors of a failed fsync. It returns the number of sectors.
func (n *inode) writeBack() (sectors uint64, err error) {
	st, err := stat(n.file)
	if err != nil {
		return 0, err
	}
	for s, old := range n.syncing {
		if _, again := n.dirty[s]; !again {
			n.dirty[s] = old
		}
	}
	for s, old := range n.dirty {
		if !old.syncFailed {
			delete(n.dirty, s)
			sectors++
		}
	}
	clear(n.syncing)
	n.size, n.sizeBefore, n.truncated, n.truncatedBefore = st.Size, st.Size, false, false
	return sectors, nil
}
