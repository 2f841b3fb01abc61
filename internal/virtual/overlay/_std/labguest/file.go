package labguest

import (
	"io"
	"runtime"
	"slices"
	"syscall"
	"unsafe"

	"labguest/wire"
)

// file is an open file or directory. Each has a real descriptor, which is /dev/null unless the file is stored.
type file struct {
	fd     int
	kind   kind
	flags  uintptr // of open
	stream int     // of an output: see wire.Print
	inode  *inode  // of a stored file

	listed   bool     // all entries of the directory were read
	unlisted [][]byte // those that the program has not got
}

type kind int

const (
	stored kind = iota
	null
	zeros
	random
	input
	output
)

var files map[int]*file

var stdin struct {
	unread  []byte
	ended   bool
	arrived chan struct{}
}

// atPosition is the offset of a read or write that uses the position of the file, as in preadv2(2).
const atPosition = -1

func (f *file) call(c *request) (uintptr, errno) {
	switch c.Trap {
	case syscall.SYS_READ, syscall.SYS_READV, syscall.SYS_PREAD64, syscall.SYS_PREADV, sysPreadv2:
		return f.read(c)
	case syscall.SYS_WRITE, syscall.SYS_WRITEV, syscall.SYS_PWRITE64, syscall.SYS_PWRITEV, sysPwritev2:
		return f.write(c)
	case syscall.SYS_FSYNC, syscall.SYS_FDATASYNC, sysSyncfs:
		return 0, f.sync(c.Trap)
	case syscall.SYS_FTRUNCATE:
		return 0, f.truncate(c)
	case syscall.SYS_FALLOCATE:
		return f.allocate(c.Arg(1), int64(c.Arg(2)), int64(c.Arg(3)))
	case syscall.SYS_FADVISE64, syscall.SYS_READAHEAD, syscall.SYS_SYNC_FILE_RANGE:
		return 0, 0 // hints; sync_file_range(2) promises nothing either
	case syscall.SYS_FCHOWN:
		return 0, chown(c.Arg(1), c.Arg(2))
	case syscall.SYS_FCHMOD:
		if f.kind != stored { // the descriptor is the /dev/null of the real machine, or a log of the lab
			return 0, 0
		}
		return chmod(c, f.inode, wire.Message{ID: f.fd, A: int64(c.Arg(1))})
	case syscall.SYS_FGETXATTR, syscall.SYS_FSETXATTR, syscall.SYS_FLISTXATTR, syscall.SYS_FREMOVEXATTR:
		if f.kind != stored {
			return 0, syscall.EOPNOTSUPP
		}
		return attributeCall(c)
	case syscall.SYS_CLOSE:
		return f.close(c)
	case syscall.SYS_FSTAT:
		return stat(c, 1)
	case syscall.SYS_FSTATFS:
		return statfs(c)
	case syscall.SYS_GETDENTS64:
		return f.entries(bytesOf(c, 1))
	case syscall.SYS_LSEEK:
		f.listed, f.unlisted = false, nil
	case syscall.SYS_IOCTL:
		if request := c.Arg(1); request != syscall.TCGETS && request != syscall.TIOCGWINSZ { // no file is a terminal
			return refuseValue("the ioctl", request, syscall.ENOTTY)
		}
		return 0, syscall.ENOTTY
	case syscall.SYS_FLOCK:
		return flock(c)
	case syscall.SYS_FCNTL:
		return f.control(c)
	}
	return c.Do()
}

func (f *file) close(c *request) (uintptr, errno) {
	delete(files, int(c.Arg(0)))
	if f.kind == stored {
		tell(wire.Message{Op: wire.Close, ID: f.fd})
	} else if c.Arg(0) <= 2 { // the runtime prints a panic there
		return 0, 0
	}
	defer unlocked()
	return c.Do()
}

// simulated are the flags of a file that the real descriptor does not have, because the real disk need not store anything.
const simulated = syscall.O_SYNC | syscall.O_DIRECT

// control answers fcntl.
func (f *file) control(c *request) (uintptr, errno) {
	const changeable = syscall.O_APPEND | syscall.O_DIRECT
	switch c.Arg(1) {
	case syscall.F_GETFD, syscall.F_SETFD:
		return c.Do()
	case syscall.F_GETFL:
		flags, err := c.Do()
		return flags | f.flags&simulated, err
	case syscall.F_SETFL:
		f.flags = f.flags&^changeable | c.Arg(2)&changeable
		c.Set(2, c.Arg(2)&^(simulated|syscall.O_ASYNC))
		if f.kind == input { // the real descriptor ends the process with the lab
			return 0, 0
		}
		return c.Do()
	case syscall.F_GETLK, syscall.F_SETLK, syscall.F_SETLKW, getOwnLock, setOwnLock, awaitOwnLock:
		return lockRange(c)
	case syscall.F_DUPFD, syscall.F_DUPFD_CLOEXEC:
		return refuseDup()
	}
	return refuseValue("the fcntl", c.Arg(1), syscall.EINVAL)
}

// place returns the offset of a read or write, and the flags of the file with those of the call.
func (f *file) place(c *request) (offset int64, flags uintptr, err errno) {
	const dataSync, fullSync, atEnd = 2, 4, 16 // RWF_DSYNC, RWF_SYNC, RWF_APPEND
	offset, flags = int64(c.Arg(3)), f.flags
	switch c.Trap {
	case syscall.SYS_READ, syscall.SYS_READV, syscall.SYS_WRITE, syscall.SYS_WRITEV:
		return atPosition, flags, 0
	case sysPreadv2, sysPwritev2:
		if unknown := c.Arg(5) &^ (dataSync | fullSync | atEnd); unknown != 0 {
			_, err = refuseValue("preadv2 or pwritev2 with the flag", unknown, syscall.EOPNOTSUPP)
		}
		if c.Arg(5)&dataSync != 0 {
			flags |= syscall.O_DSYNC
		}
		if c.Arg(5)&fullSync != 0 {
			flags |= syscall.O_SYNC
		}
		if c.Arg(5)&atEnd != 0 {
			flags |= syscall.O_APPEND
		}
		if offset == atPosition {
			return offset, flags, err
		}
	}
	if offset < 0 {
		err = syscall.EINVAL
	}
	return offset, flags, err
}

// aligned reports whether a transfer is possible with O_DIRECT, on a disk with sectors of 512 bytes (open(2)).
func aligned(v vector, offset int64) bool {
	bits := uintptr(offset)
	for _, part := range v {
		bits |= uintptr(unsafe.Pointer(part.Base)) | uintptr(part.Len)
	}
	return bits%512 == 0
}

func (f *file) read(c *request) (uintptr, errno) {
	offset, flags, err := f.place(c)
	if err != 0 {
		return 0, err
	}
	v, n := vectorOf(c), 0
	switch f.kind {
	case random, zeros:
		for i := range v {
			clear(v.part(i))
			if f.kind == random {
				runtime.LabRandom(v.part(i))
			}
			n += len(v.part(i))
		}
		return uintptr(n), 0
	case input:
		for len(stdin.unread) == 0 && !stdin.ended {
			<-stdin.arrived
		}
		n = v.scatter(stdin.unread)
		stdin.unread = stdin.unread[n:]
		return uintptr(n), 0
	}
	if flags&syscall.O_DIRECT != 0 {
		if offset == atPosition {
			offset = f.position()
		}
		if offset < f.size() && !aligned(v, offset) {
			return 0, syscall.EINVAL
		}
	}
	return c.Do()
}

func (f *file) writable() bool { return f.flags&syscall.O_ACCMODE != syscall.O_RDONLY }

func (f *file) write(c *request) (uintptr, errno) {
	offset, flags, err := f.place(c)
	v := vectorOf(c)
	b := v.gather()
	switch {
	case err != 0:
		return 0, err
	case f.kind == output:
		for part := range slices.Chunk(b, wire.DataMax) {
			tell(wire.Message{Op: wire.Print, ID: f.stream, Data: part})
		}
		return uintptr(len(b)), 0
	case !f.writable():
		return 0, syscall.EBADF
	case f.kind != stored || len(b) == 0:
		return uintptr(len(b)), 0
	}
	moves := offset == atPosition
	if flags&syscall.O_APPEND != 0 {
		offset = f.size()
	} else if moves {
		offset = f.position()
	}
	if flags&syscall.O_DIRECT != 0 && !aligned(v, offset) {
		return 0, syscall.EINVAL
	}
	end, err := f.writeAt(b, offset)
	if end == offset {
		return 0, err
	}
	if moves {
		kernel(syscall.SYS_LSEEK, uintptr(f.fd), uintptr(end), io.SeekStart)
	}
	if flags&syscall.O_DSYNC == 0 { // also a part of O_SYNC
		return uintptr(end - offset), 0
	}
	// Only the written pages become durable (generic_write_sync in include/linux/fs.h).
	m := wire.Message{Op: wire.Sync, A: int64(f.fd), Data: wire.Span(offset, end)}
	if flags&syscall.O_SYNC == syscall.O_SYNC {
		m.B = wire.FullSync
	}
	return uintptr(end - offset), sync(m)
}

// writeAt returns the offset after the bytes that it has written, and why it has not written more.
func (f *file) writeAt(b []byte, offset int64) (int64, errno) {
	for part := range slices.Chunk(b, wire.DataMax) {
		unwritten, err := try(wire.Message{Op: wire.Write, ID: f.fd, A: offset, Data: part})
		if err != 0 {
			return offset, err
		}

		written := int64(len(part)) - unwritten
		f.store(part[:written], offset)
		offset += written
		if unwritten > 0 {
			break
		}
	}
	return offset, 0
}

// store writes to the real file what the lab has accepted.
func (f *file) store(b []byte, offset int64) {
	n, err := syscall.LabReal(syscall.SYS_PWRITE64, uintptr(f.fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), uintptr(offset), 0, 0)
	if err != 0 || int(n) != len(b) {
		giveUp("the real disk did not accept a write; it may be full")
	}
	f.inode.touch()
}

func giveUp(why string) {
	tell(wire.Message{Op: wire.Broken, Data: []byte(why)})
	await()
}

func (f *file) position() int64 {
	offset, _ := kernel(syscall.SYS_LSEEK, uintptr(f.fd), 0, io.SeekCurrent)
	return int64(offset)
}

func (f *file) size() int64 { return statOf(f.fd).Size }

// try tells the lab about a call that a fault of the disk can refuse.
func try(m wire.Message) (int64, errno) {
	if page.Careful {
		return ask(m)
	}
	tell(m)
	return 0, 0
}

// intend lets a fault refuse a call before the real kernel executes it.
func intend(m wire.Message) (err errno) {
	if page.Fallible {
		_, err = ask(m.Intent())
	}
	return err
}

func (f *file) truncate(c *request) errno {
	if f.stream == wire.Assertions { // the SDK empties its file at each start, and the lab keeps all lines
		return 0
	}
	if f.kind != stored {
		return syscall.EINVAL
	}
	if err := intend(wire.Message{Op: wire.Truncate, ID: f.fd}); err != 0 {
		return err
	}
	_, err := c.Do()
	if err == 0 {
		f.inode.touch()
		tell(wire.Message{Op: wire.Truncate, ID: f.fd, A: int64(c.Arg(1))})
	}
	return err
}

// allocate answers fallocate. It leaves a hole in the real file.
func (f *file) allocate(mode uintptr, offset, length int64) (uintptr, errno) {
	const keepSize, punchHole, zeroRange = 1, 2, 16
	switch {
	case offset < 0 || length <= 0:
		return 0, syscall.EINVAL
	case mode == punchHole: // is valid only with keepSize
		return 0, syscall.EOPNOTSUPP
	case f.kind != stored || !f.writable():
		return 0, syscall.EBADF
	case mode&^keepSize != 0 && mode&^keepSize != punchHole && mode&^keepSize != zeroRange:
		return refuseValue("fallocate with the mode", mode, syscall.EOPNOTSUPP)
	}

	size := f.size()
	end := offset + length
	zero := wire.Message{Op: wire.Zero, ID: f.fd, A: offset, B: min(end, size)}
	if mode&punchHole != 0 {
		zero.Data = wire.Span(offset, end)
	} else {
		grown := size
		if mode&keepSize == 0 {
			grown = max(size, end)
		}
		if _, err := try(wire.Message{Op: wire.Allocate, ID: f.fd, A: grown, Data: wire.Span(offset, end)}); err != 0 {
			return 0, err
		}
		if _, err := kernel(syscall.SYS_FTRUNCATE, uintptr(f.fd), uintptr(grown)); err != 0 {
			return 0, err
		}
		f.inode.touch()
	}
	if mode&^keepSize == 0 {
		return 0, 0
	}

	if _, err := try(zero); err != 0 {
		return 0, err
	}
	if offset < size {
		if _, err := kernel(syscall.SYS_FALLOCATE, uintptr(f.fd), punchHole|keepSize, uintptr(offset), uintptr(zero.B-offset)); err != 0 {
			giveUp("the real file system cannot punch a hole into a file")
		}
	}
	f.inode.touch()
	return 0, 0
}

func (f *file) sync(trap uintptr) errno {
	switch {
	case f.stream == wire.Assertions:
		return 0
	case f.kind != stored:
		return syscall.EINVAL
	case f.flags&openPath != 0:
		return syscall.EBADF
	case trap == sysSyncfs:
		return sync(wire.Message{Op: wire.SyncAll})
	case trap == syscall.SYS_FSYNC:
		return sync(wire.Message{Op: wire.Sync, A: int64(f.fd), B: wire.FullSync})
	}
	return sync(wire.Message{Op: wire.Sync, A: int64(f.fd)})
}

var (
	syncs    map[int]chan errno // the fsyncs that wait for the lab
	lastSync int
)

// sync takes virtual time, in which other goroutines run.
func sync(m wire.Message) errno {
	lastSync++
	done := make(chan errno, 1)
	m.ID = lastSync
	syncs[m.ID] = done
	defer delete(syncs, m.ID)
	try(m)
	return <-done
}
