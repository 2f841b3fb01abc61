package labguest

import (
	"internal/strconv"
	"math"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"labguest/wire"
)

// System calls of amd64 that package syscall does not name.
const (
	sysSyncfs        = 306
	sysSendmmsg      = 307
	sysRenameat2     = 316
	sysSeccomp       = 317
	sysGetrandom     = 318
	sysExecveat      = 322
	sysCopyFileRange = 326
	sysPreadv2       = 327
	sysPwritev2      = 328
	sysStatx         = 332
	sysUringSetup    = 425
	sysPidfdOpen     = 434
	sysFaccessat2    = 439
	sysFchmodat2     = 452
)

type (
	request = syscall.LabCall
	errno   = syscall.Errno
)

// callNoError is for golang.org/x/sys/unix: see unixFlags in package overlay.
//
//go:linkname callNoError
//go:nosplit
func callNoError(trap, a1, a2, a3 uintptr) (r1, r2 uintptr) {
	r1, r2, _ = syscall.RawSyscall(trap, a1, a2, a3)
	return r1, r2
}

func call(c *request) (uintptr, errno) {
	switch c.Trap {
	case syscall.SYS_READ, syscall.SYS_READV, syscall.SYS_PREAD64, syscall.SYS_PREADV, sysPreadv2,
		syscall.SYS_WRITE, syscall.SYS_WRITEV, syscall.SYS_PWRITE64, syscall.SYS_PWRITEV, sysPwritev2,
		syscall.SYS_CLOSE, syscall.SYS_LSEEK, syscall.SYS_FSTAT, syscall.SYS_FSTATFS, syscall.SYS_FCNTL, syscall.SYS_FLOCK,
		syscall.SYS_FCHMOD, syscall.SYS_FCHOWN, syscall.SYS_FCHDIR, syscall.SYS_FSYNC, syscall.SYS_FDATASYNC, sysSyncfs,
		syscall.SYS_FTRUNCATE, syscall.SYS_FALLOCATE, syscall.SYS_GETDENTS64, syscall.SYS_IOCTL,
		syscall.SYS_FADVISE64, syscall.SYS_READAHEAD, syscall.SYS_SYNC_FILE_RANGE,
		syscall.SYS_FGETXATTR, syscall.SYS_FSETXATTR, syscall.SYS_FLISTXATTR, syscall.SYS_FREMOVEXATTR,
		syscall.SYS_BIND, syscall.SYS_LISTEN, syscall.SYS_ACCEPT4, syscall.SYS_CONNECT, syscall.SYS_SHUTDOWN,
		syscall.SYS_GETSOCKNAME, syscall.SYS_GETPEERNAME, syscall.SYS_GETSOCKOPT, syscall.SYS_SETSOCKOPT,
		syscall.SYS_SENDTO, syscall.SYS_RECVFROM, syscall.SYS_SENDMSG, syscall.SYS_RECVMSG, sysSendmmsg, syscall.SYS_RECVMMSG:
		if s := sockets[int(c.Arg(0))]; s != nil {
			return s.call(c)
		}
		if f := files[int(c.Arg(0))]; f != nil {
			return f.call(c)
		}
		return 0, syscall.EBADF
	case syscall.SYS_SOCKET:
		return newSocket(c.Arg(0), c.Arg(1), c.Arg(2))
	case syscall.SYS_SYNC:
		sync(wire.Message{Op: wire.SyncAll}) // reports no error: see sync(2)
		return 0, 0
	case syscall.SYS_MMAP, syscall.SYS_MREMAP, syscall.SYS_MUNMAP, syscall.SYS_MPROTECT, syscall.SYS_MSYNC, syscall.SYS_MADVISE:
		return memoryCall(c)
	case syscall.SYS_SENDFILE, sysCopyFileRange:
		return refuseUnlessProbe("internal/poll.", "a copy in the kernel, such as sendfile", syscall.EINVAL)
	case sysPidfdOpen:
		return refuseUnlessProbe("os.", "pidfd_open", syscall.ENOSYS)
	case syscall.SYS_EXECVE, sysExecveat, syscall.SYS_FORK, syscall.SYS_VFORK, syscall.SYS_CLONE:
		return refuse("a child process", syscall.ENOSYS)
	case syscall.SYS_PIPE, syscall.SYS_PIPE2, syscall.SYS_SOCKETPAIR:
		return refuse("a pipe", syscall.ENOSYS)
	case syscall.SYS_SYMLINK, syscall.SYS_SYMLINKAT:
		return refuse("a symbolic link", syscall.EPERM)
	case syscall.SYS_DUP, syscall.SYS_DUP2, syscall.SYS_DUP3:
		return refuseDup()
	case syscall.SYS_INOTIFY_INIT, syscall.SYS_INOTIFY_INIT1:
		return refuse("inotify", syscall.ENOSYS)
	case syscall.SYS_CLOCK_GETTIME, syscall.SYS_GETTIMEOFDAY, syscall.SYS_NANOSLEEP, syscall.SYS_CLOCK_NANOSLEEP:
		return clockCall(c)
	}
	if result, err, known := pathCall(c); known {
		return result, err
	}
	return machineCall(c)
}

// machineCall answers questions about the process and the machine in the same way in each run.
func machineCall(c *request) (uintptr, errno) {
	switch c.Trap {
	case syscall.SYS_GETPID, syscall.SYS_GETTID:
		return syscall.LabPID, 0
	case syscall.SYS_GETPPID, syscall.SYS_GETUID, syscall.SYS_GETEUID, syscall.SYS_GETGID, syscall.SYS_GETEGID, syscall.SYS_GETGROUPS:
		return 0, 0 // as for root in a container
	case syscall.SYS_GETRESUID, syscall.SYS_GETRESGID:
		for i := range 3 {
			*(*uint32)(c.Pointer(i)) = 0
		}
	case syscall.SYS_MLOCK, syscall.SYS_MUNLOCK, syscall.SYS_MLOCKALL, syscall.SYS_MUNLOCKALL:
		return 0, 0 // no access to memory takes virtual time
	case syscall.SYS_UMASK, syscall.SYS_GETRLIMIT, syscall.SYS_EXIT_GROUP:
		return c.Do()
	case syscall.SYS_SETRLIMIT, syscall.SYS_PRLIMIT64:
		return limitCall(c)
	case syscall.SYS_SCHED_YIELD:
		runtime.Gosched()
	case syscall.SYS_SCHED_GETAFFINITY:
		set := unsafe.Slice((*byte)(c.Pointer(2)), c.Arg(1))
		if len(set) < 8 {
			return 0, syscall.EINVAL
		}
		clear(set)
		set[0] = 1<<runtime.NumCPU() - 1
		return 8, 0
	case syscall.SYS_UNAME:
		u := (*[6][65]byte)(c.Pointer(0))
		*u = [6][65]byte{}
		for i, text := range [...]string{"Linux", hostname, "6.1.0", "raftlab", "x86_64"} {
			copy(u[i][:64], text)
		}
	case syscall.SYS_KILL:
		if pid := int(c.Arg(0)); pid != syscall.LabPID && pid != -syscall.LabPID && pid != 0 {
			return 0, syscall.ESRCH
		}
		if c.Arg(1) != 0 {
			raise(syscall.Signal(c.Arg(1)))
		}
	case sysGetrandom:
		runtime.LabRandom(bytesOf(c, 0))
		return c.Arg(1), 0
	case syscall.SYS_GETRUSAGE:
		*(*syscall.Rusage)(c.Pointer(1)) = syscall.Rusage{} // computing takes no time
	case syscall.SYS_SYSINFO:
		*(*syscall.Sysinfo_t)(c.Pointer(0)) = syscall.Sysinfo_t{Totalram: 8 << 30, Freeram: 4 << 30, Unit: 1}
	default:
		return refuseCall(c)
	}
	return 0, 0
}

// limitCall sets a limit of the real process only if that has the same effect as on Linux. Sockets have no real descriptors.
func limitCall(c *request) (uintptr, errno) {
	const usualFiles = 1024
	resource, wanted := c.Arg(0), (*syscall.Rlimit)(c.Pointer(1))
	if c.Trap == syscall.SYS_PRLIMIT64 {
		if c.Arg(0) != 0 && c.Arg(0) != syscall.LabPID {
			return 0, syscall.ESRCH
		}
		c.Set(0, 0)
		resource, wanted = c.Arg(1), (*syscall.Rlimit)(c.Pointer(2))
	}
	harmless := wanted == nil || resource == syscall.RLIMIT_CORE || wanted.Cur == math.MaxUint64
	if !harmless && (resource != syscall.RLIMIT_NOFILE || wanted.Cur < usualFiles-1) {
		return refuse("a lower limit of the resource "+strconv.Itoa(int(resource)), syscall.EPERM)
	}
	return c.Do()
}

// wallClock reads the clock as time.Now does, so the lab counts the reading.
func wallClock() int64 { return time.Now().UnixNano() }

// readClock returns the time of a clock of clock_gettime(2).
func readClock(id uintptr) (now int64, known bool) {
	const realtime, monotonic, raw, realtimeCoarse, monotonicCoarse, boot, tai = 0, 1, 4, 5, 6, 7, 11
	now = wallClock()
	switch id {
	case realtime, realtimeCoarse, tai:
		return now, true
	case monotonic, raw, monotonicCoarse, boot:
		return runtime.LabNow(), true
	}
	return 0, false
}

func clockCall(c *request) (uintptr, errno) {
	const absolute = 1
	switch c.Trap {
	case syscall.SYS_GETTIMEOFDAY:
		if c.Pointer(0) != nil {
			now := wallClock()
			*(*syscall.Timeval)(c.Pointer(0)) = syscall.Timeval{Sec: now / 1e9, Usec: now % 1e9 / 1e3}
		}
		return 0, 0
	case syscall.SYS_NANOSLEEP:
		return 0, sleep((*syscall.Timespec)(c.Pointer(0)), 0)
	}
	now, known := readClock(c.Arg(0))
	switch {
	case !known:
		return refuseValue("the clock", c.Arg(0), syscall.EINVAL)
	case c.Trap == syscall.SYS_CLOCK_GETTIME:
		*(*syscall.Timespec)(c.Pointer(1)) = syscall.NsecToTimespec(now)
		return 0, 0
	case c.Arg(1)&absolute == 0:
		now = 0
	}
	return 0, sleep((*syscall.Timespec)(c.Pointer(2)), now)
}

// sleep waits for a time, less the part that has passed.
func sleep(t *syscall.Timespec, passed int64) errno {
	if t.Sec < 0 || t.Nsec < 0 || t.Nsec >= 1e9 {
		return syscall.EINVAL
	}
	time.Sleep(time.Duration(t.Nano() - passed))
	return 0
}

// bytesOf returns the buffer whose address and length are the arguments i and i+1.
func bytesOf(c *request, i int) []byte { return unsafe.Slice((*byte)(c.Pointer(i)), c.Arg(i+1)) }

// vectorOf returns the buffers of a call that has one, such as read, or several, such as readv.
func vectorOf(c *request) vector {
	switch c.Trap {
	case syscall.SYS_READV, syscall.SYS_WRITEV, syscall.SYS_PREADV, syscall.SYS_PWRITEV, sysPreadv2, sysPwritev2:
		return unsafe.Slice((*syscall.Iovec)(c.Pointer(1)), c.Arg(2))
	}
	return vector{{Base: (*byte)(c.Pointer(1)), Len: uint64(c.Arg(2))}}
}

type vector []syscall.Iovec

func (v vector) part(i int) []byte { return unsafe.Slice(v[i].Base, v[i].Len) }

// gather joins the buffers.
func (v vector) gather() (all []byte) {
	if len(v) == 1 {
		return v.part(0)
	}
	for i := range v {
		all = append(all, v.part(i)...)
	}
	return all
}

// scatter copies to the buffers what fits.
func (v vector) scatter(b []byte) (n int) {
	for i := range v {
		n += copy(v.part(i), b[n:])
	}
	return n
}
