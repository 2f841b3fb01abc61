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

// openArgs contains the arguments of openat, or those of an older call in the same form.
type openArgs struct {
	location
	flags, mode uint32
}

func argsOfOpen(a args) openArgs {
	return openArgs{location: location{currentDir, a[0].Pointer()}, flags: a[1].Uint(), mode: a[2].Uint()}
}

func argsOfOpenat(a args) openArgs {
	return openArgs{location: location{a[0].FD(), a[1].Pointer()}, flags: a[2].Uint(), mode: a[3].Uint()}
}

func isOpen(call uint64) bool { return call == unix.SYS_OPEN || call == unix.SYS_OPENAT }

func creat(t *thread, a args) outcome {
	file := location{currentDir, a[0].Pointer()}
	mode := a[1].Uint()

	return t.open(openArgs{file, unix.O_CREAT | unix.O_WRONLY | unix.O_TRUNC, mode})
}

func open(t *thread, a args) outcome   { return t.open(argsOfOpen(a)) }
func openat(t *thread, a args) outcome { return t.open(argsOfOpenat(a)) }

func (t *thread) open(o openArgs) outcome {
	k := t.k
	name := t.Text(o.path)
	old, missing := t.statPath(o.dir, name)

	switch kind := old.Mode & unix.S_IFMT; {
	case o.flags&unix.O_PATH != 0:
		return t.real()
	case kind == unix.S_IFIFO && o.flags&unix.O_EXCL == 0:
		return t.openPipe(o, &old)
	case o.flags&unix.O_TMPFILE == unix.O_TMPFILE: // as a file system without it; programs then remove a file that they have created
		return failure(unix.EOPNOTSUPP)
	case missing == unix.ENOENT && name == "/dev/ptmx":
		return t.refuse("a pseudo-terminal", unix.ENOENT)
	case missing == unix.ENOENT && o.flags&unix.O_CREAT != 0 && !namesDescriptor(name):
		return t.create(o, name)
	}

	result := t.real()
	if result < 0 {
		return result
	}
	f := t.file(descriptor(result))
	defer f.close()

	copiedByOverlay := missing == nil && inodeOf(&old) != inodeOf(&f.Stat_t)
	if copiedByOverlay && k.files.numbers[inodeOf(&old)] != 0 {
		k.files.numbers[inodeOf(&f.Stat_t)] = k.files.numbers[inodeOf(&old)]
	}
	k.noteAssertions(&f, name)

	if f.is(unix.S_IFREG) && o.flags&unix.O_TRUNC != 0 {
		k.touch(&f.Stat_t)
		k.changed(k.callOn(&f, protocol.FileCall{Kind: protocol.Truncate}))
	}
	return result
}

// namesDescriptor reports whether a path leads through /proc/self, which the supervisor cannot follow.
func namesDescriptor(name string) bool {
	return strings.HasPrefix(name, "/proc/") || strings.HasPrefix(name, "/dev/fd/") || strings.HasPrefix(name, "/dev/std")
}

func (t *thread) create(o openArgs, name string) outcome {
	k := t.k
	c := protocol.FileCall{Kind: protocol.Create, Path: t.resolve(o.dir, name, false), FD: -1, Mode: o.mode}
	if k.isRecorded(c.Path) {
		err := k.recorder.Before(&c)
		if err != 0 {
			return failure(err)
		}
	}

	result := t.real()
	if result < 0 {
		return result
	}
	f := t.file(descriptor(result))
	defer f.close()
	k.noteAssertions(&f, name)

	c.Path = pathOf(f.fd) // the name may have been a link
	c.FD = f.fd
	c.Inode = f.Ino
	k.changed(c)
	return result
}

func (k *kernel) noteAssertions(f *file, name string) {
	if name == k.spec.Assertions {
		k.files.assertions = inodeOf(&f.Stat_t)
	}
}

// watchFile is inotify_add_watch. The write of another service to a shared volume gives this one no turn, so it takes some from now on.
func watchFile(t *thread, a args) outcome {
	watched := location{currentDir, a[1].Pointer()}

	k := t.k
	name := t.locate(watched, true)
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
	return !t.inCall && isOpen(t.Regs.Orig_rax) && outcome(t.Regs.Rax) == restart
}

// openPipe opens a named pipe. A reader and a writer wait for each other (fifo(7)).
func (t *thread) openPipe(o openArgs, s *unix.Stat_t) outcome {
	k := t.k
	name := t.locate(o.location, true)

	m := k.mountOf(name)
	inWritableMount := m != nil && !m.ReadOnly
	belongsToProject := k.isOwn(name) || inWritableMount || strings.HasPrefix(name, "/dev/")
	if !belongsToProject {
		return t.refuse("a named pipe of the real machine", unix.EACCES)
	}
	if k.isShared(name) {
		k.Ignore("a named pipe as a link to another service")
	}

	blocks := o.flags&unix.O_NONBLOCK == 0
	if blocks && o.flags&unix.O_ACCMODE == unix.O_RDONLY {
		return t.awaitWriter(name, s)
	}

	fd := t.instead(unix.SYS_OPENAT, argument(o.dir), argument(o.path), argument(o.flags|unix.O_NONBLOCK), argument(o.mode))
	lacksReader := fd == failure(unix.ENXIO)
	if lacksReader && blocks {
		return t.tryLater()
	}

	if fd >= 0 {
		f := t.file(descriptor(fd))
		defer f.close()
		f.control(unix.F_SETFL, int(o.flags))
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

// writeFile writes in the supervisor if the lab needs the bytes.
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
	c.IsFull = flags&unix.O_SYNC == unix.O_SYNC
	syncs := flags&unix.O_DSYNC != 0
	if !k.isRecorded(c.Path) {
		if !syncs {
			return pass
		}
		return t.syncWritten(c, t.real())
	}

	if flags&unix.O_APPEND != 0 { // also for pwrite: see the bugs in its manual
		c.Offset = f.Size
	} else if offset == presentOffset {
		c.Offset, _ = unix.Seek(f.fd, 0, unix.SEEK_CUR) // cannot fail for a regular file
	}
	written := k.record(c, gather(size), flags)
	if written > 0 && offset == presentOffset {
		_, _ = unix.Seek(f.fd, c.Offset+int64(written), unix.SEEK_SET)
	}

	if !syncs {
		return written
	}
	return t.syncWritten(c, written)
}

// syncWritten ends a write with O_DSYNC. Only the written pages become durable (generic_write_sync in include/linux/fs.h).
func (t *thread) syncWritten(c protocol.FileCall, written outcome) outcome {
	if written <= 0 {
		return written
	}

	t.progress = int(written)
	c.Kind = protocol.Sync
	c.Size = int64(written)
	return cmp.Or(t.beginSync(c), written)
}

// record executes a Write. If the file is on the lab's disk, it tells that disk, in parts that fit into a message.
func (k *kernel) record(c protocol.FileCall, data []byte, flags int) (written outcome) {
	fd := c.FD
	if flags&(unix.O_DSYNC|unix.O_DIRECT) != 0 { // the real disk need not wait, and the buffer is not aligned
		plain, err := unix.Open(ownPath(fd), unix.O_WRONLY|unix.O_CLOEXEC, 0)
		tracee.Check("open "+c.Path, err)
		defer tracee.Close(plain)
		fd = plain
	}

	if !k.isRecorded(c.Path) {
		return resultOf(unix.Pwrite(fd, data, c.Offset))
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

		written += outcome(n)
		data = data[n:]
		c.Offset += int64(n)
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
	fd := a[0].FD()
	size := a[1].Long()

	f := t.file(fd)
	defer f.close()
	return t.resize(&f, protocol.FileCall{Kind: protocol.Truncate, Size: size})
}

func truncate(t *thread, a args) outcome {
	pathAt := a[0].Pointer()
	size := a[1].Long()

	f, err := t.k.openPath(t.absolute(currentDir, t.Text(pathAt)))
	if err != nil {
		return pass
	}
	defer f.close()
	return t.resize(&f, protocol.FileCall{Kind: protocol.Truncate, Size: size})
}

func (k *kernel) openPath(name string) (f file, err error) {
	f.fd, err = k.box.Open(name, unix.O_PATH)
	if err == nil {
		tracee.Check("look at "+name, unix.Fstat(f.fd, &f.Stat_t))
	}
	return f, err
}

func fallocate(t *thread, a args) outcome {
	fd := a[0].FD()
	mode := a[1].Uint()
	offset := a[2].Long()
	size := a[3].Long()

	f := t.file(fd)
	defer f.close()
	return t.resize(&f, protocol.FileCall{Kind: protocol.Allocate, Mode: mode, Offset: offset, Size: size})
}
