//go:build linux && amd64

package kernel

import (
	"path"
	"strings"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/internal/virtual/wire"
)

// syncWait is an fsync that the lab's disk executes, or that only takes its time. The real disk never executes one.
type syncWait struct {
	id  int
	err unix.Errno
}

func (t *thread) beginSync(c protocol.FileCall) outcome {
	id, err := t.k.startSync(c)
	if id == 0 {
		return failure(err)
	}

	t.sync.id = id
	return t.wait()
}

// startSync returns the id with which synced will be called, or zero if the fsync is already over.
func (k *kernel) startSync(c protocol.FileCall) (id int, _ unix.Errno) {
	k.files.syncs++
	id = k.files.syncs

	includesDisk := c.Kind == protocol.SyncAll && k.hasDisk
	if k.isRecorded(c.Path) || includesDisk {
		begun, err := k.recorder.Sync(id, &c)
		if !begun {
			return 0, err
		}
	} else {
		k.noteOutside(c)
		k.after(int64(protocol.SyncTime(k.random)), func() { k.synced(id, 0) })
	}
	return id, 0
}

// noteOutside names the first directory in which a service with a disk syncs a file of its layer. The lab knows about the other mounts.
// No program expects a file in /dev or /run after a boot (file-hierarchy(7)).
func (k *kernel) noteOutside(c protocol.FileCall) {
	volatile := strings.HasPrefix(c.Path, "/dev/") || strings.HasPrefix(c.Path, "/run/")
	isNews := k.hasDisk && !k.files.syncedOutside
	if !isNews || c.Unlinked || volatile || k.mountOf(c.Path) != nil {
		return
	}

	s, _ := k.lstat(c.Path) // a file that is missing has nothing to keep
	if s.Mode&unix.S_IFMT == unix.S_IFREG {
		k.files.syncedOutside = true
		k.Tell(wire.Message{Op: protocol.SyncedOutside, Data: []byte(path.Dir(c.Path))})
	}
}

func (t *thread) awaitSync() outcome {
	if !t.woken {
		return t.wait()
	}
	return failure(t.sync.err)
}

func (k *kernel) synced(id int, err unix.Errno) {
	if end, isAsynchronous := k.files.afterSync[id]; isAsynchronous {
		delete(k.files.afterSync, id)
		end(err)
		return
	}

	for _, p := range k.processes {
		for _, t := range p.threads {
			if t.sync.id == id {
				t.woken = true
				t.sync.err = err
				t.wake()
			}
		}
	}
}

// fsync is also fdatasync and syncfs.
func fsync(t *thread, a args) outcome {
	fd := a[0].FD()

	if t.sync.id != 0 {
		return t.awaitSync()
	}

	f := t.file(fd)
	defer f.close()
	switch {
	case f.fd < 0:
		return failure(unix.EBADF)
	case t.number == unix.SYS_SYNCFS:
		return syncAll(t, a)
	case !f.is(unix.S_IFREG) && !f.is(unix.S_IFDIR):
		return failure(unix.EINVAL)
	}
	return t.beginSync(t.k.callOn(&f, protocol.FileCall{Kind: protocol.Sync, IsFull: t.number == unix.SYS_FSYNC}))
}

func syncAll(t *thread, _ args) outcome {
	if t.sync.id != 0 {
		return t.awaitSync()
	}
	return t.beginSync(protocol.FileCall{Kind: protocol.SyncAll, FD: -1})
}

func msync(t *thread, a args) outcome {
	start := a[0].Pointer()
	size := a[1].Ulong()
	flags := a[2].Uint()

	if t.sync.id != 0 {
		return t.awaitSync()
	}
	result := t.real(argument(start), argument(size), argument(flags&^unix.MS_SYNC)) // only checks the arguments
	if result != 0 || flags&unix.MS_SYNC == 0 {
		return result
	}

	end := start + pointer(size)
	var covered []mapping
	for _, m := range t.mappings() {
		if m.isShared && m.from < end && start < m.to {
			covered = append(covered, m)
		}
	}
	if len(covered) == 0 {
		return 0
	}

	first := covered[0]
	last := covered[len(covered)-1]
	if first.object != last.object {
		return syncAll(t, a)
	}

	f, err := t.k.openPath(t.k.presentName(first.path, first.inode))
	if err != nil { // it has no name that a power cut could leave
		return 0
	}
	defer f.close()

	from := first.offsetOf(max(start, first.from))
	to := last.offsetOf(min(end, last.to))
	return t.beginSync(t.k.callOn(&f, protocol.FileCall{Kind: protocol.Sync, Offset: int64(from), Size: int64(to - from)}))
}
