//go:build linux && amd64

package kernel

import (
	"fmt"

	"golang.org/x/sys/unix"

	"raftlab/internal/virtual/wire"
)

// handler answers a call. It may panic with an error number, which then is the result.
type handler func(*thread, args) outcome

// handlers contains the calls at which a thread stops. A call that is neither here nor in unhindered fails, and the lab learns its name.
var handlers [512]handler

// unhindered contains the calls that go straight to the kernel. They never wait, and their results repeat.
var unhindered = []uint32{
	// Memory.
	unix.SYS_BRK, unix.SYS_MPROTECT, unix.SYS_MUNMAP, unix.SYS_MREMAP, unix.SYS_MADVISE, unix.SYS_MLOCK, unix.SYS_MLOCK2, unix.SYS_MUNLOCK,
	unix.SYS_MLOCKALL, unix.SYS_MUNLOCKALL, unix.SYS_MEMBARRIER, unix.SYS_MEMFD_CREATE, unix.SYS_PKEY_ALLOC, unix.SYS_PKEY_FREE,
	unix.SYS_PKEY_MPROTECT, unix.SYS_SHMGET, unix.SYS_SHMCTL, unix.SYS_SHMDT, unix.SYS_SEMGET, unix.SYS_SEMCTL,
	// Descriptors.
	unix.SYS_CLOSE, unix.SYS_CLOSE_RANGE, unix.SYS_DUP, unix.SYS_DUP2, unix.SYS_DUP3, unix.SYS_PIPE, unix.SYS_PIPE2, unix.SYS_SOCKETPAIR,
	unix.SYS_EVENTFD, unix.SYS_EVENTFD2, unix.SYS_EPOLL_CREATE, unix.SYS_EPOLL_CREATE1, unix.SYS_EPOLL_CTL, unix.SYS_PIDFD_OPEN,
	unix.SYS_INOTIFY_INIT, unix.SYS_INOTIFY_INIT1, unix.SYS_INOTIFY_RM_WATCH,
	// Files.
	unix.SYS_LSEEK, unix.SYS_PREAD64, unix.SYS_PREADV, unix.SYS_GETCWD,
	unix.SYS_CHDIR, unix.SYS_FCHDIR, unix.SYS_UMASK, unix.SYS_FADVISE64, unix.SYS_READAHEAD, unix.SYS_GETXATTR, unix.SYS_LGETXATTR,
	unix.SYS_FGETXATTR, unix.SYS_LISTXATTR, unix.SYS_LLISTXATTR, unix.SYS_FLISTXATTR,
	// Processes.
	unix.SYS_FORK, unix.SYS_VFORK, unix.SYS_GETPID, unix.SYS_GETPPID, unix.SYS_GETTID, unix.SYS_GETPGRP, unix.SYS_GETPGID, unix.SYS_SETPGID,
	unix.SYS_GETSID, unix.SYS_SETSID, unix.SYS_ARCH_PRCTL, unix.SYS_SET_ROBUST_LIST, unix.SYS_GET_ROBUST_LIST, unix.SYS_GETRLIMIT,
	unix.SYS_CAPGET, unix.SYS_CAPSET, unix.SYS_UNAME, unix.SYS_CLOCK_GETRES,
	unix.SYS_SCHED_GETPARAM, unix.SYS_SCHED_GET_PRIORITY_MAX, unix.SYS_SCHED_GET_PRIORITY_MIN,
	// Signals.
	unix.SYS_RT_SIGACTION, unix.SYS_RT_SIGPROCMASK, unix.SYS_RT_SIGRETURN, unix.SYS_RT_SIGPENDING, unix.SYS_SIGALTSTACK,
}

// condition makes a call stop only if an argument has one of some bits, or is one of some values.
type condition struct {
	argument, test, value uint32
}

var conditions = []struct {
	call uint32
	any  []condition
}{
	{unix.SYS_MMAP, []condition{{2, unix.BPF_JSET, unix.PROT_EXEC}, {3, unix.BPF_JSET, unix.MAP_SHARED}}},
	{unix.SYS_FCNTL, []condition{{1, unix.BPF_JEQ, unix.F_SETLKW}, {1, unix.BPF_JEQ, unix.F_OFD_SETLKW}}},
	{unix.SYS_SETRLIMIT, []condition{{0, unix.BPF_JEQ, unix.RLIMIT_CORE}, {0, unix.BPF_JEQ, unix.RLIMIT_NOFILE}}},
	{unix.SYS_PRLIMIT64, []condition{{1, unix.BPF_JEQ, unix.RLIMIT_CORE}, {1, unix.BPF_JEQ, unix.RLIMIT_NOFILE}}},
}

// filter returns the program for seccomp(2).
func filter() []unix.SockFilter {
	const number, architecture, arguments = 0, 4, 16 // in a struct seccomp_data
	load := func(offset uint32) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset}
	}
	unless := func(test, value uint32, skip int) unix.SockFilter {
		return unix.SockFilter{Code: uint16(unix.BPF_JMP | test), K: value, Jf: uint8(skip)}
	}
	allow, trace := unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW}, unix.SockFilter{Code: unix.BPF_RET,
		K: unix.SECCOMP_RET_TRACE}
	program := []unix.SockFilter{
		load(architecture), {Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.AUDIT_ARCH_X86_64, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)}, load(number),
	}
	for _, c := range conditions {
		program = append(program, unless(unix.BPF_JEQ, c.call, 3*len(c.any)+1))
		for _, one := range c.any {
			program = append(program, load(arguments+8*one.argument), unless(one.test, one.value, 1), trace)
		}
		program = append(program, allow)
	}
	for _, call := range unhindered {
		program = append(program, unless(unix.BPF_JEQ, call, 1), allow)
	}
	return append(program, trace)
}

// Emulated returns the numbers of the calls that have a handler.
func Emulated() (numbers []int) {
	for number, handle := range handlers {
		if handle != nil {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

func on(handle handler, numbers ...int) {
	for _, number := range numbers {
		handlers[number] = handle
	}
}

func always(result outcome) handler { return func(*thread, args) outcome { return result } }

// Calls that programs try, and do without: each of them is missing from some kernel or file system that is in use.
func init() {
	on(always(failure(unix.ENOSYS)), unix.SYS_RSEQ, unix.SYS_CLONE3, unix.SYS_STATX, unix.SYS_OPENAT2, unix.SYS_COPY_FILE_RANGE,
		unix.SYS_PREADV2, unix.SYS_PWRITEV2, unix.SYS_FCHMODAT2, unix.SYS_GET_MEMPOLICY, unix.SYS_SET_MEMPOLICY, unix.SYS_MBIND)
	on(always(failure(unix.EINVAL)), unix.SYS_SPLICE)
	on(always(failure(unix.EOPNOTSUPP)), unix.SYS_SETXATTR, unix.SYS_LSETXATTR, unix.SYS_FSETXATTR, unix.SYS_REMOVEXATTR,
		unix.SYS_LREMOVEXATTR, unix.SYS_FREMOVEXATTR)
	on(func(t *thread, _ args) outcome { // Docker refuses it too
		t.k.name(wire.Message{Op: wire.Refused, A: 1}, "io_uring")
		return failure(unix.ENOSYS)
	}, unix.SYS_IO_URING_SETUP)
}

// Processes and signals.
func init() {
	on(clone, unix.SYS_CLONE)
	on(always(pass), unix.SYS_EXECVE, unix.SYS_EXECVEAT)
	on(exitThread, unix.SYS_EXIT)
	on(exitProcess, unix.SYS_EXIT_GROUP)
	on(setIDWord, unix.SYS_SET_TID_ADDRESS)
	on(wait4, unix.SYS_WAIT4)
	on(waitid, unix.SYS_WAITID)
	on(mmap, unix.SYS_MMAP)
	on(shmat, unix.SYS_SHMAT)
	on(futex, unix.SYS_FUTEX)
	on(semop, unix.SYS_SEMOP, unix.SYS_SEMTIMEDOP)
	on(kill(1, -1), unix.SYS_KILL, unix.SYS_RT_SIGQUEUEINFO, unix.SYS_PIDFD_SEND_SIGNAL)
	on(kill(1, 0), unix.SYS_TKILL)
	on(kill(2, 1), unix.SYS_TGKILL, unix.SYS_RT_TGSIGQUEUEINFO)
	on(func(t *thread, _ args) outcome { return t.untilSignal(0) }, unix.SYS_PAUSE)
	on(func(t *thread, a args) outcome { return t.untilSignal(a[0]) }, unix.SYS_RT_SIGSUSPEND)
	on(sigtimedwait, unix.SYS_RT_SIGTIMEDWAIT)
	on(signalfd, unix.SYS_SIGNALFD, unix.SYS_SIGNALFD4)
}

// The user and the machine. The seed alone orders the threads, so priorities are accepted and forgotten.
func init() {
	for of, n := range [2][7]int{
		{unix.SYS_GETUID, unix.SYS_GETEUID, unix.SYS_GETRESUID, unix.SYS_SETUID, unix.SYS_SETREUID, unix.SYS_SETRESUID, unix.SYS_SETFSUID},
		{unix.SYS_GETGID, unix.SYS_GETEGID, unix.SYS_GETRESGID, unix.SYS_SETGID, unix.SYS_SETREGID, unix.SYS_SETRESGID, unix.SYS_SETFSGID},
	} {
		for i, handle := range []handler{realID(of), effectiveID(of), threeIDs(of), setID(of), setTwoIDs(of),
			setThreeIDs(of), effectiveID(of)} {
			on(handle, n[i])
		}
	}
	on(getgroups, unix.SYS_GETGROUPS)
	on(setgroups, unix.SYS_SETGROUPS)
	on(func(t *thread, a args) outcome { return t.fillRandom(message{parts: []part{{a[0], a[1]}}}) }, unix.SYS_GETRANDOM)
	on(getaffinity, unix.SYS_SCHED_GETAFFINITY)
	on(always(0), unix.SYS_SCHED_SETAFFINITY, unix.SYS_SETPRIORITY, unix.SYS_SCHED_SETSCHEDULER, unix.SYS_SCHED_GETSCHEDULER,
		unix.SYS_SCHED_SETPARAM, unix.SYS_IOPRIO_SET, unix.SYS_IOPRIO_GET)
	on(always(20), unix.SYS_GETPRIORITY) // the kernel returns 20 minus the niceness
	on(getcpu, unix.SYS_GETCPU)
	on(sysinfo, unix.SYS_SYSINFO)
	on(getrusage, unix.SYS_GETRUSAGE)
	on(times, unix.SYS_TIMES)
	on(mincore, unix.SYS_MINCORE)
	on(prlimit, unix.SYS_PRLIMIT64)
	on(func(t *thread, a args) outcome { return prlimit(t, args{0, a[0], a[1]}) }, unix.SYS_SETRLIMIT)
	on(prctl, unix.SYS_PRCTL)
	on(personality, unix.SYS_PERSONALITY)
}

// Time, and waits for descriptors.
func init() {
	on(clockGettime, unix.SYS_CLOCK_GETTIME)
	on(gettimeofday, unix.SYS_GETTIMEOFDAY)
	on(timeOfDay, unix.SYS_TIME)
	on(adjtimex, unix.SYS_ADJTIMEX, unix.SYS_CLOCK_ADJTIME)
	on(yield, unix.SYS_SCHED_YIELD)
	on(nanosleep, unix.SYS_NANOSLEEP)
	on(clockNanosleep, unix.SYS_CLOCK_NANOSLEEP)
	on(alarm, unix.SYS_ALARM)
	on(setitimer, unix.SYS_SETITIMER)
	on(getitimer, unix.SYS_GETITIMER)
	on(timerCreate, unix.SYS_TIMER_CREATE)
	on(timerSettime, unix.SYS_TIMER_SETTIME)
	on(timerGettime, unix.SYS_TIMER_GETTIME)
	on(timerOverrun, unix.SYS_TIMER_GETOVERRUN)
	on(timerDelete, unix.SYS_TIMER_DELETE)
	on(timerfdCreate, unix.SYS_TIMERFD_CREATE)
	on(timerfdSettime, unix.SYS_TIMERFD_SETTIME)
	on(timerfdGettime, unix.SYS_TIMERFD_GETTIME)
	on(func(t *thread, a args) outcome { return t.poll(a, milliseconds(a[2]), 0) }, unix.SYS_POLL)
	on(ppoll, unix.SYS_PPOLL)
	on(func(t *thread, a args) outcome { return t.choose(a, microsecond, 0) }, unix.SYS_SELECT)
	on(pselect, unix.SYS_PSELECT6)
	on(func(t *thread, a args) outcome { return t.epoll(a, milliseconds(a[3]), 0) }, unix.SYS_EPOLL_WAIT)
	on(func(t *thread, a args) outcome { return t.epoll(a, milliseconds(a[3]), a[4]) }, unix.SYS_EPOLL_PWAIT)
	on(func(t *thread, a args) outcome { return t.epoll(a, t.timespec(a[3]), a[4]) }, unix.SYS_EPOLL_PWAIT2)
}

// Data and sockets.
func init() {
	on(input, unix.SYS_READ, unix.SYS_READV, unix.SYS_RECVFROM, unix.SYS_RECVMSG)
	on(output, unix.SYS_WRITE, unix.SYS_WRITEV, unix.SYS_PWRITE64, unix.SYS_PWRITEV, unix.SYS_SENDTO, unix.SYS_SENDMSG)
	on(sendfile, unix.SYS_SENDFILE)
	on(ioctl, unix.SYS_IOCTL)
	on(socket, unix.SYS_SOCKET)
	on(onSocket(bind, bindUnix), unix.SYS_BIND)
	on(onSocket(listen, nil), unix.SYS_LISTEN)
	on(onSocket(accept, acceptUnix), unix.SYS_ACCEPT, unix.SYS_ACCEPT4)
	on(onSocket(connect, connectUnix), unix.SYS_CONNECT)
	on(onSocket(shutdown, nil), unix.SYS_SHUTDOWN)
	on(onSocket(getsockname, nil), unix.SYS_GETSOCKNAME)
	on(onSocket(getpeername, nil), unix.SYS_GETPEERNAME)
	on(onSocket(setsockopt, nil), unix.SYS_SETSOCKOPT)
	on(onSocket(getsockopt, getsockoptUnix), unix.SYS_GETSOCKOPT)
	on(onSocket(several, severalOnUnix), unix.SYS_SENDMMSG, unix.SYS_RECVMMSG)
}

// Files.
func init() {
	both := func(handle handler, number, older, count int, dirs ...int) {
		on(handle, number)
		on(inCurrentDir(handle, count, dirs...), older)
	}
	both(openat, unix.SYS_OPENAT, unix.SYS_OPEN, 3, 0)
	both(mkdirat, unix.SYS_MKDIRAT, unix.SYS_MKDIR, 2, 0)
	both(mknodat, unix.SYS_MKNODAT, unix.SYS_MKNOD, 3, 0)
	both(unlinkat, unix.SYS_UNLINKAT, unix.SYS_UNLINK, 1, 0)
	both(unlinkat, unix.SYS_UNLINKAT, unix.SYS_RMDIR, 1, 0)
	both(renameat, unix.SYS_RENAMEAT, unix.SYS_RENAME, 2, 0, 2)
	both(linkat, unix.SYS_LINKAT, unix.SYS_LINK, 2, 0, 2)
	both(symlinkat, unix.SYS_SYMLINKAT, unix.SYS_SYMLINK, 2, 1)
	both(fchmodat, unix.SYS_FCHMODAT, unix.SYS_CHMOD, 2, 0)
	both(setTimes(microsecond), unix.SYS_FUTIMESAT, unix.SYS_UTIMES, 2, 0)
	on(inCurrentDir(setTimes(second), 2, 0), unix.SYS_UTIME)
	on(setTimes(1), unix.SYS_UTIMENSAT)
	on(creat, unix.SYS_CREAT)
	on(renameat, unix.SYS_RENAMEAT2)
	on(fchmod, unix.SYS_FCHMOD)
	on(chown(1), unix.SYS_CHOWN, unix.SYS_LCHOWN, unix.SYS_FCHOWN)
	on(chown(2), unix.SYS_FCHOWNAT)
	on(truncate, unix.SYS_TRUNCATE)
	on(ftruncate, unix.SYS_FTRUNCATE)
	on(fallocate, unix.SYS_FALLOCATE)
	on(fsync, unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_SYNCFS)
	on(syncAll, unix.SYS_SYNC)
	on(msync, unix.SYS_MSYNC)
	on(always(0), unix.SYS_SYNC_FILE_RANGE) // it makes nothing durable: see the warning in its manual
	on(flock, unix.SYS_FLOCK)
	on(lockWaiting, unix.SYS_FCNTL)
	on(always(pass), unix.SYS_ACCESS, unix.SYS_FACCESSAT, unix.SYS_FACCESSAT2) // they stop for missingFile
	on(chroot, unix.SYS_CHROOT)
	on(stat(1), unix.SYS_STAT, unix.SYS_LSTAT, unix.SYS_FSTAT)
	on(stat(2), unix.SYS_NEWFSTATAT)
	on(statfs, unix.SYS_STATFS, unix.SYS_FSTATFS)
	on(watchFile, unix.SYS_INOTIFY_ADD_WATCH)
	on(getdents, unix.SYS_GETDENTS64)
	on(readlink(1), unix.SYS_READLINK)
	on(readlink(2), unix.SYS_READLINKAT)
}

// callNames contains the calls that programs are likely to miss, or to wait in.
var callNames = map[uint64]string{
	unix.SYS_MOUNT: "mount", unix.SYS_UMOUNT2: "umount2", unix.SYS_UNSHARE: "unshare", unix.SYS_SETNS: "setns",
	unix.SYS_PTRACE: "ptrace", unix.SYS_SECCOMP: "seccomp", unix.SYS_BPF: "bpf", unix.SYS_IO_SETUP: "io_setup", unix.SYS_TEE: "tee",
	unix.SYS_MSGGET: "msgget", unix.SYS_MQ_OPEN: "mq_open", unix.SYS_KEYCTL: "keyctl", unix.SYS_PERF_EVENT_OPEN: "perf_event_open",
	unix.SYS_USERFAULTFD: "userfaultfd", unix.SYS_CLOCK_SETTIME: "clock_settime", unix.SYS_SETHOSTNAME: "sethostname",
	unix.SYS_READ: "read", unix.SYS_WRITE: "write", unix.SYS_FUTEX: "futex", unix.SYS_POLL: "poll", unix.SYS_SELECT: "select",
	unix.SYS_PSELECT6: "pselect6", unix.SYS_EPOLL_WAIT: "epoll_wait", unix.SYS_EPOLL_PWAIT: "epoll_pwait", unix.SYS_WAIT4: "wait4",
	unix.SYS_ACCEPT: "accept", unix.SYS_RECVFROM: "recvfrom", unix.SYS_CLOCK_NANOSLEEP: "clock_nanosleep", unix.SYS_OPENAT: "openat",
}

func describeCall(number uint64) string {
	if name, known := callNames[number]; known {
		return "the system call " + name
	}
	return fmt.Sprint("the system call ", number)
}
