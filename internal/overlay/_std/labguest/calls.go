package labguest

import (
	"internal/strconv"
	"runtime"
	"syscall"
	"unsafe"

	"labguest/wire"
)

// System calls of amd64 that package syscall does not name.
const (
	sysRenameat2     = 316
	sysSeccomp       = 317
	sysGetrandom     = 318
	sysExecveat      = 322
	sysCopyFileRange = 326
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

func call(c *request) (uintptr, errno) {
	switch c.Trap {
	case syscall.SYS_READ, syscall.SYS_WRITE, syscall.SYS_WRITEV, syscall.SYS_PREAD64, syscall.SYS_PWRITE64, syscall.SYS_CLOSE, syscall.SYS_LSEEK,
		syscall.SYS_FSTAT, syscall.SYS_FSTATFS, syscall.SYS_FCNTL, syscall.SYS_FLOCK, syscall.SYS_FCHMOD, syscall.SYS_FCHOWN, syscall.SYS_FCHDIR,
		syscall.SYS_FSYNC, syscall.SYS_FDATASYNC, syscall.SYS_FTRUNCATE, syscall.SYS_FALLOCATE, syscall.SYS_GETDENTS64, syscall.SYS_IOCTL,
		syscall.SYS_BIND, syscall.SYS_LISTEN, syscall.SYS_ACCEPT4, syscall.SYS_CONNECT, syscall.SYS_SHUTDOWN,
		syscall.SYS_GETSOCKNAME, syscall.SYS_GETPEERNAME, syscall.SYS_GETSOCKOPT, syscall.SYS_SETSOCKOPT,
		syscall.SYS_SENDTO, syscall.SYS_RECVFROM, syscall.SYS_SENDMSG, syscall.SYS_RECVMSG:
		if s := sockets[int(c.Arg(0))]; s != nil {
			return s.call(c)
		}
		if f := files[int(c.Arg(0))]; f != nil {
			return f.call(c)
		}
		return 0, syscall.EBADF
	case syscall.SYS_SOCKET:
		return newSocket(c.Arg(0), c.Arg(1), c.Arg(2))
	case syscall.SYS_MMAP, syscall.SYS_MREMAP, syscall.SYS_MUNMAP, syscall.SYS_MSYNC:
		return memoryCall(c)
	case syscall.SYS_MADVISE, syscall.SYS_MPROTECT, syscall.SYS_MLOCK, syscall.SYS_MUNLOCK, syscall.SYS_UMASK,
		syscall.SYS_GETRLIMIT, syscall.SYS_SETRLIMIT, syscall.SYS_PRLIMIT64, syscall.SYS_GETGROUPS:
		return c.Do()
	case syscall.SYS_FADVISE64, syscall.SYS_READAHEAD, syscall.SYS_SYNC_FILE_RANGE, syscall.SYS_SCHED_YIELD, syscall.SYS_MLOCKALL:
		return 0, 0 // hints; sync_file_range(2) promises nothing either
	case syscall.SYS_SENDFILE, sysCopyFileRange:
		return 0, syscall.EINVAL // package os then reads and writes
	case sysPidfdOpen, syscall.SYS_SCHED_GETAFFINITY:
		return 0, syscall.ENOSYS // questions whose callers expect old kernels
	}
	if result, err, known := pathCall(c); known {
		return result, err
	}
	return machineCall(c)
}

// machineCall answers questions about the process and the machine in the same way in each run.
func machineCall(c *request) (uintptr, errno) {
	switch c.Trap {
	case syscall.SYS_UNAME:
		u := (*[6][65]byte)(c.Pointer(0))
		*u = [6][65]byte{}
		for i, text := range [...]string{"Linux", hostname, "6.1.0", "raftlab", "x86_64"} {
			copy(u[i][:64], text)
		}
	case syscall.SYS_KILL:
		if int(c.Arg(0)) != syscall.LabPID {
			return 0, syscall.ESRCH
		}
		if c.Arg(1) != 0 {
			raise(syscall.Signal(c.Arg(1)))
		}
	case sysGetrandom:
		runtime.LabRandom(bytesOf(c, 0))
		return c.Arg(1), 0
	case syscall.SYS_CLOCK_GETTIME:
		const realtime, coarse = 0, 5
		now := runtime.LabNow()
		if c.Arg(0) == realtime || c.Arg(0) == coarse {
			now += page.Skew
		}
		*(*syscall.Timespec)(c.Pointer(1)) = syscall.NsecToTimespec(now)
	case syscall.SYS_GETRUSAGE:
		*(*syscall.Rusage)(c.Pointer(1)) = syscall.Rusage{}
	case syscall.SYS_SYSINFO:
		*(*syscall.Sysinfo_t)(c.Pointer(0)) = syscall.Sysinfo_t{Totalram: 8 << 30, Freeram: 4 << 30, Unit: 1}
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
	default:
		return refuseCall(c)
	}
	return 0, 0
}

// refuse names something that Linux has, and virtual time does not.
func refuse(what string, err errno) (uintptr, errno) {
	tell(wire.Message{Op: wire.Refused, Data: []byte(what)})
	return 0, err
}

func refuseCall(c *request) (uintptr, errno) {
	return refuse("the system call "+strconv.Itoa(int(c.Trap)), syscall.ENOSYS)
}

func refuseDup() (uintptr, errno) { return refuse("a copy of a file descriptor", syscall.ENOSYS) }

// bytesOf returns the buffer whose address and length are the arguments i and i+1.
func bytesOf(c *request, i int) []byte { return unsafe.Slice((*byte)(c.Pointer(i)), c.Arg(i+1)) }

// gather joins the buffers of writev or sendmsg.
func gather(first unsafe.Pointer, count uintptr) (all []byte) {
	for _, v := range unsafe.Slice((*syscall.Iovec)(first), count) {
		all = append(all, unsafe.Slice(v.Base, v.Len)...)
	}
	return all
}
