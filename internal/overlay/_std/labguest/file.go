package labguest

import (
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
	stream int     // of an output: 1 or 2

	listed   bool     // all entries of the directory were read
	unlisted [][]byte // those that the program has not got
}

type kind int

const (
	stored kind = iota
	null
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

const seekCurrent, seekEnd = 1, 2

func (f *file) call(c *request) (uintptr, errno) {
	switch c.Trap {
	case syscall.SYS_READ, syscall.SYS_PREAD64:
		return f.read(c)
	case syscall.SYS_WRITE:
		return f.write(bytesOf(c, 1), -1)
	case syscall.SYS_WRITEV:
		return f.write(gather(c.Pointer(1), c.Arg(2)), -1)
	case syscall.SYS_PWRITE64:
		return f.write(bytesOf(c, 1), int64(c.Arg(3)))
	case syscall.SYS_FSYNC, syscall.SYS_FDATASYNC:
		if f.kind != stored {
			return 0, syscall.EINVAL
		}
		return 0, sync(f.fd)
	case syscall.SYS_FTRUNCATE:
		if _, err := c.Do(); err != 0 || f.kind != stored {
			return 0, err
		}
		tell(wire.Message{Op: wire.Truncate, ID: f.fd, A: int64(c.Arg(1))})
		return 0, 0
	case syscall.SYS_FCHMOD, syscall.SYS_FCHOWN:
		if f.kind != stored { // the descriptor is the /dev/null of the real machine, or a log of the lab
			return 0, 0
		}
	case syscall.SYS_FALLOCATE:
		return 0, f.allocate(c.Arg(1), int64(c.Arg(2)+c.Arg(3)))
	case syscall.SYS_CLOSE:
		if delete(files, int(c.Arg(0))); f.kind == stored {
			tell(wire.Message{Op: wire.Close, ID: f.fd})
		} else if c.Arg(0) <= 2 { // the runtime prints a panic there
			return 0, 0
		}
	case syscall.SYS_FSTAT:
		return stat(c, 1)
	case syscall.SYS_FSTATFS:
		return statfs(c)
	case syscall.SYS_GETDENTS64:
		return f.entries(bytesOf(c, 1))
	case syscall.SYS_LSEEK:
		f.listed, f.unlisted = false, nil
	case syscall.SYS_FCHDIR:
		workDir = pathOf(f.fd)
	case syscall.SYS_IOCTL:
		return 0, syscall.ENOTTY
	case syscall.SYS_FCNTL:
		if c.Arg(1) == syscall.F_DUPFD || c.Arg(1) == syscall.F_DUPFD_CLOEXEC {
			return refuseDup()
		}
	}
	return c.Do()
}

func (f *file) read(c *request) (uintptr, errno) {
	switch f.kind {
	case random:
		runtime.LabRandom(bytesOf(c, 1))
		return c.Arg(2), 0
	case input:
		for len(stdin.unread) == 0 && !stdin.ended {
			<-stdin.arrived
		}
		n := copy(bytesOf(c, 1), stdin.unread)
		stdin.unread = stdin.unread[n:]
		return uintptr(n), 0
	}
	return c.Do()
}

func (f *file) writable() bool { return f.flags&syscall.O_ACCMODE != syscall.O_RDONLY }

// write writes at an offset, or at the position of the file if the offset is negative.
func (f *file) write(b []byte, offset int64) (uintptr, errno) {
	b = b[:min(len(b), wire.DataMax)]
	switch {
	case f.kind == output:
		tell(wire.Message{Op: wire.Print, ID: f.stream, Data: b})
		return uintptr(len(b)), 0
	case !f.writable():
		return 0, syscall.EBADF
	case f.kind != stored || len(b) == 0:
		return uintptr(len(b)), 0
	}
	trap := uintptr(syscall.SYS_PWRITE64)
	if f.flags&syscall.O_APPEND != 0 {
		trap, offset = syscall.SYS_WRITE, f.seek(seekEnd)
	} else if offset < 0 {
		trap, offset = syscall.SYS_WRITE, f.seek(seekCurrent)
	}
	if err := try(wire.Message{Op: wire.Write, ID: f.fd, A: offset, Data: b}); err != 0 {
		return 0, err
	}
	n, err := syscall.LabReal(trap, uintptr(f.fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), uintptr(offset), 0, 0)
	if err != 0 || int(n) != len(b) {
		tell(wire.Message{Op: wire.Broken, Data: []byte("the real disk did not accept a write; it may be full")})
		await()
	}
	if f.flags&syscall.O_DSYNC != 0 { // also a part of O_SYNC
		err = sync(f.fd)
	}
	return n, err
}

func (f *file) seek(whence uintptr) int64 {
	offset, _ := kernel(syscall.SYS_LSEEK, uintptr(f.fd), 0, whence)
	return int64(offset)
}

// try tells the lab about a call that a fault of the disk can refuse.
func try(m wire.Message) (err errno) {
	if page.Careful {
		_, err = ask(m)
	} else {
		tell(m)
	}
	return err
}

// allocate answers fallocate. It leaves a hole in the real file.
func (f *file) allocate(mode uintptr, size int64) errno {
	const keepSize = 1
	var s syscall.Stat_t
	syscall.LabReal(syscall.SYS_FSTAT, uintptr(f.fd), uintptr(unsafe.Pointer(&s)), 0, 0, 0, 0)
	switch {
	case f.kind != stored || !f.writable():
		return syscall.EBADF
	case mode&^keepSize != 0:
		return syscall.EOPNOTSUPP
	case size <= s.Size:
		return 0
	case mode == keepSize:
		size = s.Size
	}
	err := try(wire.Message{Op: wire.Allocate, ID: f.fd, A: size})
	if err == 0 {
		_, err = kernel(syscall.SYS_FTRUNCATE, uintptr(f.fd), uintptr(size))
	}
	return err
}

var (
	syncs    map[int]chan errno // the fsyncs that wait for the lab
	lastSync int
)

// sync takes virtual time, in which other goroutines run.
func sync(file int) errno {
	lastSync++
	id, done := lastSync, make(chan errno, 1)
	syncs[id] = done
	defer delete(syncs, id)
	try(wire.Message{Op: wire.Sync, ID: id, A: int64(file)})
	return <-done
}

// mapping is memory through which the program can change a file.
type mapping struct {
	from, to uintptr
	number   int
}

var (
	mappings    []mapping
	lastMapping int
)

func memoryCall(c *request) (uintptr, errno) {
	overlaps := func(m mapping) bool { return c.Arg(0) < m.to && m.from < c.Arg(0)+c.Arg(1) }
	if c.Trap == syscall.SYS_MSYNC {
		if i := slices.IndexFunc(mappings, overlaps); i >= 0 && c.Arg(2)&syscall.MS_SYNC != 0 {
			return 0, sync(-mappings[i].number)
		}
		return 0, 0
	}
	address, err := c.Do()
	switch f := files[int(int32(c.Arg(4)))]; {
	case err != 0:
	case c.Trap == syscall.SYS_MUNMAP:
		mappings = slices.DeleteFunc(mappings, overlaps)
	case c.Trap == syscall.SYS_MREMAP:
		if i := slices.IndexFunc(mappings, overlaps); i >= 0 {
			mappings[i].from, mappings[i].to = address, address+c.Arg(2)
		}
	case f != nil && f.kind == stored && c.Arg(2)&syscall.PROT_WRITE != 0 && c.Arg(3)&(syscall.MAP_SHARED|syscall.MAP_ANON) == syscall.MAP_SHARED:
		lastMapping++
		mappings = append(mappings, mapping{address, address + c.Arg(1), lastMapping})
		ask(wire.Message{Op: wire.Map, ID: f.fd, A: int64(lastMapping)})
	}
	return address, err
}
