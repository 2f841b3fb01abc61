//go:build linux && amd64

package kernel

import (
	"cmp"
	"strings"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
	"raftlab/internal/virtual/wire"
)

// changingFlags are those with which an open reaches its handler. Most opens only read: see isFreeLookup.
const changingFlags = unix.O_WRONLY | unix.O_RDWR | unix.O_CREAT | unix.O_TRUNC

func creat(t *thread, a args) outcome {
	return openat(t, args{currentDir, a[0], unix.O_CREAT | unix.O_WRONLY | unix.O_TRUNC, a[1]})
}

func openat(t *thread, a args) outcome {
	k, name, flags := t.k, t.Text(a[1]), int(int32(a[2]))
	old, missing := t.statPath(a[0], name)
	switch kind := old.Mode & unix.S_IFMT; {
	case flags&unix.O_PATH != 0:
		return t.real()
	case kind == unix.S_IFIFO && flags&unix.O_EXCL == 0:
		return t.openPipe(a, &old)
	case flags&unix.O_TMPFILE == unix.O_TMPFILE: // as a file system without it; programs then remove a file that they have created
		return failure(unix.EOPNOTSUPP)
	case missing == unix.ENOENT && flags&unix.O_CREAT != 0 && !namesDescriptor(name):
		return t.create(a, name)
	}
	result := t.real()
	if result < 0 {
		return result
	}
	f := t.file(uint64(result))
	defer f.close()
	if missing == nil && inodeOf(&old) != inodeOf(&f.Stat_t) && k.files.numbers[inodeOf(&old)] != 0 { // overlayfs has copied it
		k.files.numbers[inodeOf(&f.Stat_t)] = k.files.numbers[inodeOf(&old)]
	}
	k.noteAssertions(&f, name)
	if f.is(unix.S_IFREG) && flags&unix.O_TRUNC != 0 {
		k.touch(&f.Stat_t)
		c := k.callOn(&f, protocol.FileCall{Kind: protocol.Truncate})
		if k.isRecorded(c.Path) {
			_ = k.recorder.Before(&c) // no fault keeps a file from shrinking
		}
		k.changed(c)
	}
	return result
}

// namesDescriptor reports whether a path leads through /proc/self, which the supervisor cannot follow.
func namesDescriptor(name string) bool {
	return strings.HasPrefix(name, "/proc/") || strings.HasPrefix(name, "/dev/fd/") || strings.HasPrefix(name, "/dev/std")
}

func (t *thread) create(a args, name string) outcome {
	k := t.k
	c := protocol.FileCall{Kind: protocol.Create, Path: t.resolve(a[0], name, false), FD: -1, Mode: uint32(a[3])}
	if k.isRecorded(c.Path) {
		err := k.recorder.Before(&c)
		if err != 0 {
			return failure(err)
		}
	}
	result := t.real()
	if result >= 0 {
		f := t.file(uint64(result))
		defer f.close()
		k.noteAssertions(&f, name)
		c.Path, c.FD, c.Inode = pathOf(f.fd), f.fd, f.Ino // the name may have been a link
		k.changed(c)
	}
	return result
}

func (k *kernel) noteAssertions(f *file, name string) {
	if name == k.spec.Assertions {
		k.files.assertions = inodeOf(&f.Stat_t)
	}
}

// watchFile is inotify_add_watch. The write of another service to a shared volume gives this one no turn, so it takes some from now on.
func watchFile(t *thread, a args) outcome {
	k, name := t.k, t.resolve(currentDir, t.Text(a[1]), true)
	if !k.files.watchesShared && k.isShared(name) {
		k.files.watchesShared = true
		k.keepLooking()
	}
	return pass
}

func (k *kernel) keepLooking() { k.after(50*millisecond, k.keepLooking) }

// pipeWait is the open of a named pipe that waits for a writer.
type pipeWait struct {
	active  bool
	reader  int // stands in for the program
	writers int // so far
}

// waitsForPipe reports whether the watchdog has interrupted an open that only reads, and that waits. Nothing has happened in it yet.
func (t *thread) waitsForPipe() bool {
	isOpen := t.Regs.Orig_rax == unix.SYS_OPEN || t.Regs.Orig_rax == unix.SYS_OPENAT
	return !t.inCall && isOpen && outcome(t.Regs.Rax) == restart
}

// openPipe opens a named pipe. A reader and a writer wait for each other (fifo(7)).
func (t *thread) openPipe(a args, s *unix.Stat_t) outcome {
	k, name, flags := t.k, t.resolve(a[0], t.Text(a[1]), true), a[2]
	if m := k.mountOf(name); !k.isOwn(name) && (m == nil || m.ReadOnly) && !strings.HasPrefix(name, "/dev/") {
		return t.refuse("a named pipe of the real machine", unix.EACCES)
	}
	if k.isShared(name) {
		k.Ignore("a named pipe as a link to another service")
	}
	if flags&unix.O_ACCMODE == unix.O_RDONLY && flags&unix.O_NONBLOCK == 0 {
		return t.awaitWriter(name, s)
	}
	fd := t.instead(unix.SYS_OPENAT, a[0], a[1], flags|unix.O_NONBLOCK, a[3])
	if fd == failure(unix.ENXIO) && flags&unix.O_NONBLOCK == 0 {
		return t.tryLater()
	}
	if fd >= 0 {
		f := t.file(uint64(fd))
		defer f.close()
		f.control(unix.F_SETFL, int(flags))
		k.files.writers[inodeOf(s)]++
	}
	return fd
}

func (t *thread) awaitWriter(name string, s *unix.Stat_t) outcome {
	k := t.k
	if !t.pipe.active {
		reader, err := k.box.Open(name, unix.O_RDONLY|unix.O_NONBLOCK)
		if err != nil {
			return resultOf(0, err)
		}
		t.pipe = pipeWait{true, reader, k.files.writers[inodeOf(s)]}
	}
	if k.files.writers[inodeOf(s)] == t.pipe.writers {
		return t.tryLater()
	}
	writer, err := unix.Open(ownPath(t.pipe.reader), unix.O_WRONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0) // the real one may have gone again
	tracee.Check("open a named pipe", err)
	defer tracee.Close(writer)
	return t.real()
}

// writeFile writes in the supervisor if the lab needs the bytes. An offset of -1 is the present one.
func (t *thread) writeFile(f *file, offset int64, size int, gather func(size int) []byte) outcome {
	k := t.k
	if t.sync.id != 0 {
		return cmp.Or(t.awaitSync(), outcome(t.progress))
	}
	flags := f.flags()
	if flags&unix.O_ACCMODE == unix.O_RDONLY || size == 0 {
		return pass
	}
	t.busy = 0
	k.touch(&f.Stat_t)
	if inodeOf(&f.Stat_t) == k.files.assertions {
		k.Tell(wire.Message{Op: wire.Print, ID: wire.Assertions, Data: gather(min(size, wire.DataMax))})
	}
	c := k.callOn(f, protocol.FileCall{Kind: protocol.Write, Offset: offset})
	if !k.isRecorded(c.Path) && flags&unix.O_DSYNC == 0 {
		return pass
	} else if !k.isRecorded(c.Path) {
		return t.syncWritten(c, t.real())
	}
	if flags&unix.O_APPEND != 0 { // also for pwrite: see the bugs in its manual
		c.Offset = f.Size
	} else if offset < 0 {
		c.Offset, _ = unix.Seek(f.fd, 0, unix.SEEK_CUR) // cannot fail for a regular file
	}
	start := c.Offset
	result := k.record(c, gather(size), flags)
	if result > 0 && offset < 0 {
		_, _ = unix.Seek(f.fd, start+int64(result), unix.SEEK_SET)
	}
	if flags&unix.O_DSYNC == 0 {
		return result
	}
	return t.syncWritten(c, result)
}

// syncWritten ends a write with O_DSYNC. Only the written pages become durable (generic_write_sync in include/linux/fs.h).
func (t *thread) syncWritten(c protocol.FileCall, written outcome) outcome {
	if written <= 0 {
		return written
	}
	t.progress = int(written)
	c.Kind, c.Size = protocol.Sync, int64(written)
	return cmp.Or(t.beginSync(c), written)
}

// record executes a Write, in parts that fit into a message.
func (k *kernel) record(c protocol.FileCall, data []byte, flags int) (written outcome) {
	fd := c.FD
	if flags&(unix.O_DSYNC|unix.O_DIRECT) != 0 { // the real disk need not wait, and the buffer is not aligned
		plain, err := unix.Open(ownPath(fd), unix.O_WRONLY|unix.O_CLOEXEC, 0)
		tracee.Check("open "+c.Path, err)
		defer tracee.Close(plain)
		fd = plain
	}
	for len(data) > 0 {
		size := min(len(data), wire.DataMax)
		c.Data = data[:size]
		refusal := k.recorder.Before(&c)
		if refusal != 0 {
			return cmp.Or(written, failure(refusal))
		}
		n, err := unix.Pwrite(fd, c.Data, c.Offset)
		if err == unix.ENOSPC || err == unix.EDQUOT || err == unix.EIO {
			tracee.Fail("the real disk has failed for %s: %w", c.Path, err)
		} else if err != nil {
			return cmp.Or(written, resultOf(0, err))
		}
		c.Data = c.Data[:n]
		k.recorder.After(&c)
		written, data, c.Offset = written+outcome(n), data[n:], c.Offset+int64(n)
		if n < size {
			break
		}
	}
	return written
}

func (t *thread) resize(f *file, c protocol.FileCall) outcome {
	if !f.is(unix.S_IFREG) {
		return pass
	}
	t.k.touch(&f.Stat_t)
	return t.change(t.k.callOn(f, c))
}

func ftruncate(t *thread, a args) outcome {
	f := t.file(a[0])
	defer f.close()
	return t.resize(&f, protocol.FileCall{Kind: protocol.Truncate, Size: int64(a[1])})
}

func truncate(t *thread, a args) outcome {
	f, err := t.k.openPath(t.absolute(currentDir, t.Text(a[0])))
	if err != nil {
		return pass
	}
	defer f.close()
	return t.resize(&f, protocol.FileCall{Kind: protocol.Truncate, Size: int64(a[1])})
}

func (k *kernel) openPath(name string) (f file, err error) {
	f.fd, err = k.box.Open(name, unix.O_PATH)
	if err == nil {
		tracee.Check("look at "+name, unix.Fstat(f.fd, &f.Stat_t))
	}
	return f, err
}

func fallocate(t *thread, a args) outcome {
	f := t.file(a[0])
	defer f.close()
	return t.resize(&f, protocol.FileCall{Kind: protocol.Allocate, Mode: uint32(a[1]), Offset: int64(a[2]), Size: int64(a[3])})
}

// Locks are real. A call that would wait for one is tried again and again.

func flock(t *thread, a args) outcome {
	result := t.real(a[0], a[1]|unix.LOCK_NB)
	if result == failure(unix.EWOULDBLOCK) && a[1]&unix.LOCK_NB == 0 {
		return t.tryLater()
	}
	return result
}

// lockWaiting is fcntl, which stops only for F_SETLKW and F_OFD_SETLKW. Each is one more than the command that does not wait.
func lockWaiting(t *thread, a args) outcome {
	result := t.real(a[0], a[1]-1)
	if result == failure(unix.EAGAIN) || result == failure(unix.EACCES) {
		return t.tryLater()
	}
	return result
}

// semop is also semtimedop.
func semop(t *thread, a args) outcome {
	d := forever
	if t.number == unix.SYS_SEMTIMEDOP {
		d = t.timespec(a[3])
	}
	tracee.Put(t, t.scratch(), unix.Timespec{})
	result := t.instead(unix.SYS_SEMTIMEDOP, a[0], a[1], a[2], t.scratch())
	if result != failure(unix.EAGAIN) || t.expired(d) {
		return result
	}
	for _, op := range tracee.GetAll[[3]uint16](t, a[1], int(uint32(a[2]))) { // struct sembuf
		if op[2]&unix.IPC_NOWAIT != 0 {
			return result
		}
	}
	if t.interrupted() {
		return failure(unix.EINTR)
	}
	return t.tryLater()
}
