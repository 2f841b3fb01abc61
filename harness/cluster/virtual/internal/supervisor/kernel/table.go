//go:build linux && amd64

package kernel

import "golang.org/x/sys/unix"

// callsMax is more than the number of each call.
const callsMax = 512

// table contains the system calls by their numbers. A call that is not in it fails with ENOSYS, and the verdict names it.
var table [callsMax]systemCall

// The gaps that several calls have.
var (
	pretendedUsers  = silent("users are pretended: each may do what root may, and owns each file")
	noPriorities    = silent("the seed alone orders the threads, so priorities and affinities have no effect")
	inventedUsage   = silent("computing takes no time, and the machine is idle, so the use of CPU and memory is invented")
	lowLimits       = silent("a process gets at most 65,536 descriptors and no core; most other limits are those of the lab")
	realIPC         = silent("IPC_STAT shows real times and the real user")
	generatedCode   = silent("code that a program generates is not searched for rdtsc, rdrand and cpuid")
	realContent     = silent("a file of /proc or a random device has its real content, which does not repeat")
	shortSleep      = silent("a sleep takes at least 1 ms, and one of 20 µs takes 10 ms")
	oneFileTime     = silent("a file has one time, that of its last change")
	inventedStatus  = silent("numbers of inodes, counts of blocks and the links of a directory are invented; a timerfd seems a socket")
	inventedSpace   = silent("each file system has 100 GiB, of which 90 are free unless a fault has filled it")
	noSetuid        = silent("the bits setuid and setgid of a program have no effect")
	noTmpfile       = silent("O_TMPFILE fails as on a file system without it")
	polledSemaphore = silent("waiters try again and again, so they have no order, and can miss a value that does not last")
	realChildTimes  = silent("SIGCHLD from a signalfd has the real CPU time of the child")

	narrowCode     = named("a program of 32 bits ends the run")
	stoppedChild   = named("a parent does not learn that its child has stopped or continued")
	idleCPUTimer   = named("a timer of CPU time never expires")
	signalfdCount  = named("a signalfd does not show the overrun of a timer")
	missingInProc  = named("/proc lacks rare files")
	foreignPipe    = named("a named pipe reaches neither another service nor the real machine")
	foreignSocket  = named("a Unix socket reaches neither another service nor the real machine")
	onlyIPv4       = named("there is no IPv6, multicast or broadcast, and no address outside of the cluster")
	rareFlags      = named("rare flags, such as MSG_OOB, fail for TCP and UDP")
	noControl      = named("TCP and UDP neither take nor give control messages")
	singleOnUnix   = named("it fails for a Unix socket")
	onlyPipes      = named("it makes only named pipes and sockets")
	mixedNoWait    = named("IPC_NOWAIT in one operation counts for all")
	sharedSignal   = named("a signal below SIGRTMIN is lost while that of another timer is pending")
	shortReceive   = named("MSG_PEEK does not wait with MSG_WAITALL, and MSG_ERRQUEUE finds nothing")
	noTerminal     = named("there are no pseudo-terminals")
	groupPriority  = named("a process group and a user have no priority")
	realTimePolicy = named("SCHED_FIFO and SCHED_RR are accepted and forgotten")
)

// init fills the table, which as the value of the variable would refer to itself through the handlers.
func init() {
	table = [callsMax]systemCall{
		// Memory.
		unix.SYS_BRK:           whole("brk", unhindered),
		unix.SYS_MMAP:          partial("mmap", mmap, generatedCode, silent("a write to a mapping does not change the time of its file")),
		unix.SYS_MPROTECT:      partial("mprotect", unhindered, generatedCode),
		unix.SYS_PKEY_MPROTECT: partial("pkey_mprotect", unhindered, generatedCode),
		unix.SYS_PKEY_ALLOC:    whole("pkey_alloc", unhindered),
		unix.SYS_PKEY_FREE:     whole("pkey_free", unhindered),
		unix.SYS_MUNMAP:        whole("munmap", unhindered),
		unix.SYS_MREMAP:        partial("mremap", unhindered, silent("a futex in a shared mapping that has moved may miss other processes")),
		unix.SYS_MADVISE:       whole("madvise", unhindered),
		unix.SYS_MLOCK:         whole("mlock", unhindered),
		unix.SYS_MLOCK2:        whole("mlock2", unhindered),
		unix.SYS_MUNLOCK:       whole("munlock", unhindered),
		unix.SYS_MLOCKALL:      whole("mlockall", unhindered),
		unix.SYS_MUNLOCKALL:    whole("munlockall", unhindered),
		unix.SYS_MEMBARRIER:    whole("membarrier", unhindered),
		unix.SYS_MEMFD_CREATE:  whole("memfd_create", unhindered),
		unix.SYS_MINCORE:       partial("mincore", mincore, inventedUsage),
		unix.SYS_GET_MEMPOLICY: optional("get_mempolicy", unix.ENOSYS),
		unix.SYS_SET_MEMPOLICY: optional("set_mempolicy", unix.ENOSYS),
		unix.SYS_MBIND:         optional("mbind", unix.ENOSYS),

		// Shared memory, semaphores and futexes.
		unix.SYS_SHMGET:          whole("shmget", unhindered),
		unix.SYS_SHMCTL:          partial("shmctl", unhindered, realIPC),
		unix.SYS_SHMAT:           whole("shmat", shmat),
		unix.SYS_SHMDT:           whole("shmdt", unhindered),
		unix.SYS_SEMGET:          whole("semget", unhindered),
		unix.SYS_SEMCTL:          partial("semctl", unhindered, realIPC, silent("GETNCNT and GETZCNT count no waiter")),
		unix.SYS_SEMOP:           partial("semop", semop, polledSemaphore, mixedNoWait),
		unix.SYS_SEMTIMEDOP:      partial("semtimedop", semtimedop, polledSemaphore, mixedNoWait),
		unix.SYS_FUTEX:           partial("futex", futex, named("the operations with inheritance of priority fail")),
		unix.SYS_SET_ROBUST_LIST: whole("set_robust_list", unhindered),
		unix.SYS_GET_ROBUST_LIST: whole("get_robust_list", unhindered),

		// Processes.
		unix.SYS_FORK:            whole("fork", unhindered),
		unix.SYS_VFORK:           whole("vfork", unhindered),
		unix.SYS_CLONE:           partial("clone", clone, named("new namespaces and CLONE_UNTRACED fail")),
		unix.SYS_CLONE3:          optional("clone3", unix.ENOSYS),
		unix.SYS_RSEQ:            optional("rseq", unix.ENOSYS),
		unix.SYS_EXECVE:          partial("execve", always(pass), narrowCode, noSetuid),
		unix.SYS_EXECVEAT:        partial("execveat", always(pass), narrowCode, noSetuid),
		unix.SYS_EXIT:            partial("exit", exitThread, silent("the first thread keeps its robust locks until its process ends")),
		unix.SYS_EXIT_GROUP:      whole("exit_group", exitProcess),
		unix.SYS_SET_TID_ADDRESS: whole("set_tid_address", setIDWord),
		unix.SYS_WAIT4:           partial("wait4", wait4, stoppedChild, inventedUsage),
		unix.SYS_WAITID:          partial("waitid", waitid, stoppedChild, inventedUsage),
		unix.SYS_PIDFD_OPEN:      whole("pidfd_open", unhindered),
		unix.SYS_GETPID:          whole("getpid", unhindered),
		unix.SYS_GETPPID:         whole("getppid", unhindered),
		unix.SYS_GETTID:          whole("gettid", unhindered),
		unix.SYS_GETPGRP:         whole("getpgrp", unhindered),
		unix.SYS_GETPGID:         whole("getpgid", unhindered),
		unix.SYS_SETPGID:         whole("setpgid", unhindered),
		unix.SYS_GETSID:          whole("getsid", unhindered),
		unix.SYS_SETSID:          whole("setsid", unhindered),
		unix.SYS_ARCH_PRCTL:      whole("arch_prctl", unhindered),
		unix.SYS_PERSONALITY:     partial("personality", personality, named("a change has no effect")),
		unix.SYS_PRCTL: partial("prctl", prctl,
			named("rare options fail, and a filter of seccomp has no effect"),
			silent("PR_GET_AUXV fails as before Linux 6.4, and the slack of timers stays at 50 µs")),

		// Signals.
		unix.SYS_RT_SIGACTION:      whole("rt_sigaction", unhindered),
		unix.SYS_RT_SIGPROCMASK:    whole("rt_sigprocmask", unhindered),
		unix.SYS_RT_SIGRETURN:      whole("rt_sigreturn", unhindered),
		unix.SYS_RT_SIGPENDING:     whole("rt_sigpending", unhindered),
		unix.SYS_SIGALTSTACK:       whole("sigaltstack", unhindered),
		unix.SYS_KILL:              partial("kill", kill, stoppedChild, pretendedUsers),
		unix.SYS_TKILL:             partial("tkill", tkill, stoppedChild, pretendedUsers),
		unix.SYS_TGKILL:            partial("tgkill", tgkill, stoppedChild, pretendedUsers),
		unix.SYS_RT_SIGQUEUEINFO:   partial("rt_sigqueueinfo", kill, stoppedChild, pretendedUsers),
		unix.SYS_RT_TGSIGQUEUEINFO: partial("rt_tgsigqueueinfo", tgkill, stoppedChild, pretendedUsers),
		unix.SYS_PIDFD_SEND_SIGNAL: partial("pidfd_send_signal", kill, stoppedChild, pretendedUsers),
		unix.SYS_PAUSE:             whole("pause", pause),
		unix.SYS_RT_SIGSUSPEND:     whole("rt_sigsuspend", sigsuspend),
		unix.SYS_RT_SIGTIMEDWAIT:   whole("rt_sigtimedwait", sigtimedwait),
		unix.SYS_SIGNALFD:          partial("signalfd", signalfd, signalfdCount, realChildTimes),
		unix.SYS_SIGNALFD4:         partial("signalfd4", signalfd, signalfdCount, realChildTimes),

		// Users.
		unix.SYS_GETUID:    whole("getuid", realID(ofUser)),
		unix.SYS_GETGID:    whole("getgid", realID(ofGroup)),
		unix.SYS_GETEUID:   whole("geteuid", effectiveID(ofUser)),
		unix.SYS_GETEGID:   whole("getegid", effectiveID(ofGroup)),
		unix.SYS_GETRESUID: whole("getresuid", threeIDs(ofUser)),
		unix.SYS_GETRESGID: whole("getresgid", threeIDs(ofGroup)),
		unix.SYS_GETGROUPS: whole("getgroups", getgroups),
		unix.SYS_SETUID:    partial("setuid", setID(ofUser), pretendedUsers),
		unix.SYS_SETGID:    partial("setgid", setID(ofGroup), pretendedUsers),
		unix.SYS_SETREUID:  partial("setreuid", setTwoIDs(ofUser), pretendedUsers),
		unix.SYS_SETREGID:  partial("setregid", setTwoIDs(ofGroup), pretendedUsers),
		unix.SYS_SETRESUID: partial("setresuid", setThreeIDs(ofUser), pretendedUsers),
		unix.SYS_SETRESGID: partial("setresgid", setThreeIDs(ofGroup), pretendedUsers),
		unix.SYS_SETFSUID:  partial("setfsuid", setFileID(ofUser), pretendedUsers),
		unix.SYS_SETFSGID:  partial("setfsgid", setFileID(ofGroup), pretendedUsers),
		unix.SYS_SETGROUPS: partial("setgroups", setgroups, pretendedUsers),
		unix.SYS_CAPGET:    partial("capget", unhindered, pretendedUsers),
		unix.SYS_CAPSET:    partial("capset", unhindered, pretendedUsers),

		// Priorities.
		unix.SYS_SCHED_YIELD:            whole("sched_yield", yield),
		unix.SYS_GETPRIORITY:            partial("getpriority", getpriority, groupPriority),
		unix.SYS_SETPRIORITY:            partial("setpriority", setpriority, noPriorities, groupPriority),
		unix.SYS_SCHED_GETAFFINITY:      whole("sched_getaffinity", getaffinity),
		unix.SYS_SCHED_SETAFFINITY:      partial("sched_setaffinity", setaffinity, noPriorities),
		unix.SYS_SCHED_GETSCHEDULER:     partial("sched_getscheduler", getscheduler, realTimePolicy),
		unix.SYS_SCHED_SETSCHEDULER:     partial("sched_setscheduler", setscheduler, noPriorities, realTimePolicy),
		unix.SYS_SCHED_GETPARAM:         partial("sched_getparam", unhindered, realTimePolicy),
		unix.SYS_SCHED_SETPARAM:         partial("sched_setparam", always(0), realTimePolicy),
		unix.SYS_SCHED_GET_PRIORITY_MAX: whole("sched_get_priority_max", unhindered),
		unix.SYS_SCHED_GET_PRIORITY_MIN: whole("sched_get_priority_min", unhindered),
		unix.SYS_IOPRIO_GET:             partial("ioprio_get", ioprioGet, groupPriority),
		unix.SYS_IOPRIO_SET:             partial("ioprio_set", ioprioSet, noPriorities, groupPriority),
		unix.SYS_GETCPU:                 partial("getcpu", getcpu, noPriorities),

		// The machine.
		unix.SYS_UNAME:     whole("uname", unhindered),
		unix.SYS_GETRANDOM: whole("getrandom", getrandom),
		unix.SYS_SYSINFO:   partial("sysinfo", sysinfo, inventedUsage),
		unix.SYS_GETRUSAGE: partial("getrusage", getrusage, inventedUsage),
		unix.SYS_TIMES:     partial("times", times, inventedUsage),
		unix.SYS_GETRLIMIT: partial("getrlimit", unhindered, lowLimits),
		unix.SYS_SETRLIMIT: partial("setrlimit", setrlimit, lowLimits),
		unix.SYS_PRLIMIT64: partial("prlimit64", prlimit, lowLimits),

		// Clocks and timers.
		unix.SYS_CLOCK_GETTIME:    partial("clock_gettime", clockGettime, inventedUsage),
		unix.SYS_CLOCK_GETRES:     whole("clock_getres", unhindered),
		unix.SYS_GETTIMEOFDAY:     whole("gettimeofday", gettimeofday),
		unix.SYS_TIME:             whole("time", timeOfDay),
		unix.SYS_ADJTIMEX:         whole("adjtimex", adjtimex),
		unix.SYS_CLOCK_ADJTIME:    whole("clock_adjtime", clockAdjtime),
		unix.SYS_NANOSLEEP:        partial("nanosleep", nanosleep, shortSleep),
		unix.SYS_CLOCK_NANOSLEEP:  partial("clock_nanosleep", clockNanosleep, shortSleep, named("a sleep by CPU time fails")),
		unix.SYS_ALARM:            whole("alarm", alarm),
		unix.SYS_SETITIMER:        partial("setitimer", setitimer, idleCPUTimer),
		unix.SYS_GETITIMER:        partial("getitimer", getitimer, idleCPUTimer),
		unix.SYS_TIMER_CREATE:     partial("timer_create", timerCreate, idleCPUTimer),
		unix.SYS_TIMER_SETTIME:    partial("timer_settime", timerSettime, idleCPUTimer, sharedSignal),
		unix.SYS_TIMER_GETTIME:    partial("timer_gettime", timerGettime, idleCPUTimer),
		unix.SYS_TIMER_GETOVERRUN: partial("timer_getoverrun", timerOverrun, idleCPUTimer, sharedSignal),
		unix.SYS_TIMER_DELETE:     whole("timer_delete", timerDelete),
		unix.SYS_TIMERFD_CREATE:   whole("timerfd_create", timerfdCreate),
		unix.SYS_TIMERFD_SETTIME:  partial("timerfd_settime", timerfdSettime, named("TFD_TIMER_CANCEL_ON_SET has no effect")),
		unix.SYS_TIMERFD_GETTIME:  whole("timerfd_gettime", timerfdGettime),

		// Descriptors, and waits for them.
		unix.SYS_CLOSE:          partial("close", unhindered, named("it does not wait for SO_LINGER")),
		unix.SYS_CLOSE_RANGE:    whole("close_range", unhindered),
		unix.SYS_DUP:            whole("dup", unhindered),
		unix.SYS_DUP2:           whole("dup2", unhindered),
		unix.SYS_DUP3:           whole("dup3", unhindered),
		unix.SYS_PIPE:           whole("pipe", unhindered),
		unix.SYS_PIPE2:          whole("pipe2", unhindered),
		unix.SYS_EVENTFD:        whole("eventfd", unhindered),
		unix.SYS_EVENTFD2:       whole("eventfd2", unhindered),
		unix.SYS_POLL:           whole("poll", poll),
		unix.SYS_PPOLL:          whole("ppoll", ppoll),
		unix.SYS_SELECT:         whole("select", plainSelect),
		unix.SYS_PSELECT6:       whole("pselect6", pselect),
		unix.SYS_EPOLL_CREATE:   whole("epoll_create", unhindered),
		unix.SYS_EPOLL_CREATE1:  whole("epoll_create1", unhindered),
		unix.SYS_EPOLL_CTL:      whole("epoll_ctl", unhindered),
		unix.SYS_EPOLL_WAIT:     whole("epoll_wait", epollWait),
		unix.SYS_EPOLL_PWAIT:    whole("epoll_pwait", epollPwait),
		unix.SYS_EPOLL_PWAIT2:   whole("epoll_pwait2", epollPwait2),
		unix.SYS_IO_URING_SETUP: partial("io_uring_setup", ioUringSetup, named("it fails, as in Docker")),
		unix.SYS_FCNTL:          partial("fcntl", fcntl, named("the signals of O_ASYNC, F_NOTIFY and F_SETLEASE may never come")),
		unix.SYS_IOCTL: partial("ioctl", ioctl,
			named("rare requests fail, and FIOASYNC has no effect"),
			named("SIOCOUTQ is zero also while data is under way"),
			silent("the requests for attributes, extents and clones fail as on a file system without them")),

		// Reads and writes.
		unix.SYS_READ:            partial("read", read, missingInProc, inventedUsage),
		unix.SYS_READV:           partial("readv", readv, missingInProc, inventedUsage),
		unix.SYS_PREAD64:         partial("pread64", unhindered, realContent),
		unix.SYS_PREADV:          partial("preadv", unhindered, realContent),
		unix.SYS_PREADV2:         optional("preadv2", unix.ENOSYS),
		unix.SYS_WRITE:           whole("write", write),
		unix.SYS_WRITEV:          whole("writev", writev),
		unix.SYS_PWRITE64:        whole("pwrite64", pwrite),
		unix.SYS_PWRITEV:         whole("pwritev", pwritev),
		unix.SYS_PWRITEV2:        optional("pwritev2", unix.ENOSYS),
		unix.SYS_LSEEK:           whole("lseek", unhindered),
		unix.SYS_FADVISE64:       whole("fadvise64", unhindered),
		unix.SYS_READAHEAD:       whole("readahead", unhindered),
		unix.SYS_SENDFILE:        partial("sendfile", sendfile, silent("it fails with EINVAL unless it sends a file over TCP")),
		unix.SYS_SPLICE:          optional("splice", unix.EINVAL),
		unix.SYS_COPY_FILE_RANGE: optional("copy_file_range", unix.ENOSYS),

		// Linux AIO.
		unix.SYS_IO_SETUP: partial("io_setup", ioSetup, silent("the ring of events in memory stays empty, and fs.aio-max-nr is no limit of the sum")),
		unix.SYS_IO_SUBMIT: partial("io_submit", ioSubmit,
			named("a poll fails, and so does a transfer with something that is no regular file"),
			silent("O_DIRECT needs no alignment, and RWF_NOWAIT never fails")),
		unix.SYS_IO_GETEVENTS:  whole("io_getevents", ioGetevents),
		unix.SYS_IO_PGETEVENTS: optional("io_pgetevents", unix.ENOSYS),
		unix.SYS_IO_CANCEL:     whole("io_cancel", ioCancel),
		unix.SYS_IO_DESTROY:    whole("io_destroy", ioDestroy),

		// Sockets.
		unix.SYS_SOCKETPAIR: whole("socketpair", unhindered),
		unix.SYS_SOCKET: partial("socket", socket,
			named("it makes only sockets of TCP, UDP, Unix and routing"),
			silent("MPTCP, and netlink for diagnosis and audit, fail as on a kernel without them")),
		unix.SYS_BIND:    partial("bind", bind, onlyIPv4, silent("there is no TIME_WAIT")),
		unix.SYS_LISTEN:  partial("listen", listen, silent("the backlog of TCP has no limit")),
		unix.SYS_ACCEPT:  whole("accept", accept),
		unix.SYS_ACCEPT4: whole("accept4", accept4),
		unix.SYS_CONNECT: partial("connect", connect, onlyIPv4, foreignSocket,
			named("the name server has no TCP"),
			silent("a new try after a failure does not reach the copies of the descriptor")),
		unix.SYS_SHUTDOWN:    partial("shutdown", shutdown, named("a listener cannot listen again after it")),
		unix.SYS_GETSOCKNAME: whole("getsockname", getsockname),
		unix.SYS_GETPEERNAME: whole("getpeername", getpeername),
		unix.SYS_SETSOCKOPT: partial("setsockopt", setsockopt,
			named("rare options have no effect"),
			silent("the network has no packets, so options such as TCP_NODELAY and TCP_DEFER_ACCEPT are only stored")),
		unix.SYS_GETSOCKOPT: partial("getsockopt", getsockopt, named("rare options fail"), silent("TCP_INFO contains only the state")),
		unix.SYS_SENDTO:     partial("sendto", sendto, rareFlags, onlyIPv4, foreignSocket),
		unix.SYS_SENDMSG:    partial("sendmsg", sendmsg, rareFlags, onlyIPv4, foreignSocket, noControl),
		unix.SYS_SENDMMSG:   partial("sendmmsg", several, rareFlags, onlyIPv4, singleOnUnix, noControl),
		unix.SYS_RECVFROM:   partial("recvfrom", recvfrom, rareFlags, shortReceive),
		unix.SYS_RECVMSG:    partial("recvmsg", recvmsg, rareFlags, shortReceive, noControl, pretendedUsers),
		unix.SYS_RECVMMSG: partial("recvmmsg", several, rareFlags, shortReceive, noControl, singleOnUnix,
			named("it waits only for the first message")),

		// The content of files.
		unix.SYS_OPEN:            partial("open", open, missingInProc, foreignPipe, noTerminal, noTmpfile, pretendedUsers),
		unix.SYS_OPENAT:          partial("openat", openat, missingInProc, foreignPipe, noTerminal, noTmpfile, pretendedUsers),
		unix.SYS_OPENAT2:         optional("openat2", unix.ENOSYS),
		unix.SYS_CREAT:           partial("creat", creat, foreignPipe, pretendedUsers),
		unix.SYS_TRUNCATE:        whole("truncate", truncate),
		unix.SYS_FTRUNCATE:       whole("ftruncate", ftruncate),
		unix.SYS_FALLOCATE:       partial("fallocate", fallocate, named("a move of a part of a file on the simulated disk ends the run")),
		unix.SYS_FLOCK:           whole("flock", flock),
		unix.SYS_FSYNC:           whole("fsync", fsync),
		unix.SYS_FDATASYNC:       whole("fdatasync", fsync),
		unix.SYS_SYNCFS:          whole("syncfs", fsync),
		unix.SYS_SYNC:            whole("sync", syncAll),
		unix.SYS_MSYNC:           whole("msync", msync),
		unix.SYS_SYNC_FILE_RANGE: whole("sync_file_range", always(0)), // it makes nothing durable: see the warning in its manual

		// The names of files.
		unix.SYS_GETCWD:            whole("getcwd", unhindered),
		unix.SYS_CHDIR:             whole("chdir", unhindered),
		unix.SYS_FCHDIR:            whole("fchdir", unhindered),
		unix.SYS_CHROOT:            partial("chroot", chroot, named("it fails for another directory than /")),
		unix.SYS_GETDENTS64:        partial("getdents64", getdents, silent("the numbers of inodes are not those of stat")),
		unix.SYS_MKDIR:             whole("mkdir", mkdir),
		unix.SYS_MKDIRAT:           whole("mkdirat", mkdirat),
		unix.SYS_MKNOD:             partial("mknod", mknod, onlyPipes),
		unix.SYS_MKNODAT:           partial("mknodat", mknodat, onlyPipes),
		unix.SYS_RMDIR:             whole("rmdir", unlink),
		unix.SYS_UNLINK:            whole("unlink", unlink),
		unix.SYS_UNLINKAT:          whole("unlinkat", unlinkat),
		unix.SYS_RENAME:            whole("rename", rename),
		unix.SYS_RENAMEAT:          whole("renameat", renameat),
		unix.SYS_RENAMEAT2:         partial("renameat2", renameat2, named("each flag but RENAME_NOREPLACE fails")),
		unix.SYS_LINK:              whole("link", link),
		unix.SYS_LINKAT:            partial("linkat", linkat, named("a link through /proc fails on the simulated disk")),
		unix.SYS_SYMLINK:           whole("symlink", symlink),
		unix.SYS_SYMLINKAT:         whole("symlinkat", symlinkat),
		unix.SYS_READLINK:          whole("readlink", readlink),
		unix.SYS_READLINKAT:        whole("readlinkat", readlinkat),
		unix.SYS_INOTIFY_INIT:      whole("inotify_init", unhindered),
		unix.SYS_INOTIFY_INIT1:     whole("inotify_init1", unhindered),
		unix.SYS_INOTIFY_ADD_WATCH: partial("inotify_add_watch", watchFile, silent("the change of another service comes up to 50 ms late")),
		unix.SYS_INOTIFY_RM_WATCH:  whole("inotify_rm_watch", unhindered),

		// The attributes of files. The three forms of access stop only for missingFile.
		unix.SYS_ACCESS:       partial("access", always(pass), missingInProc, pretendedUsers),
		unix.SYS_FACCESSAT:    partial("faccessat", always(pass), missingInProc, pretendedUsers),
		unix.SYS_FACCESSAT2:   partial("faccessat2", always(pass), missingInProc, pretendedUsers),
		unix.SYS_STAT:         partial("stat", stat, missingInProc, pretendedUsers, oneFileTime, inventedStatus),
		unix.SYS_LSTAT:        partial("lstat", stat, missingInProc, pretendedUsers, oneFileTime, inventedStatus),
		unix.SYS_FSTAT:        partial("fstat", fstat, pretendedUsers, oneFileTime, inventedStatus),
		unix.SYS_NEWFSTATAT:   partial("newfstatat", fstatat, missingInProc, pretendedUsers, oneFileTime, inventedStatus),
		unix.SYS_STATX:        optional("statx", unix.ENOSYS),
		unix.SYS_STATFS:       partial("statfs", statfs, inventedSpace),
		unix.SYS_FSTATFS:      partial("fstatfs", fstatfs, inventedSpace),
		unix.SYS_UMASK:        whole("umask", unhindered),
		unix.SYS_CHMOD:        partial("chmod", chmod, pretendedUsers),
		unix.SYS_FCHMOD:       partial("fchmod", fchmod, pretendedUsers),
		unix.SYS_FCHMODAT:     partial("fchmodat", fchmodat, pretendedUsers),
		unix.SYS_FCHMODAT2:    optional("fchmodat2", unix.ENOSYS),
		unix.SYS_CHOWN:        partial("chown", chown, pretendedUsers),
		unix.SYS_LCHOWN:       partial("lchown", chown, pretendedUsers),
		unix.SYS_FCHOWN:       partial("fchown", fchown, pretendedUsers),
		unix.SYS_FCHOWNAT:     partial("fchownat", fchownat, pretendedUsers),
		unix.SYS_UTIME:        partial("utime", utime, oneFileTime),
		unix.SYS_UTIMES:       partial("utimes", utimes, oneFileTime),
		unix.SYS_FUTIMESAT:    partial("futimesat", futimesat, oneFileTime),
		unix.SYS_UTIMENSAT:    partial("utimensat", utimensat, oneFileTime),
		unix.SYS_GETXATTR:     whole("getxattr", unhindered),
		unix.SYS_LGETXATTR:    whole("lgetxattr", unhindered),
		unix.SYS_FGETXATTR:    whole("fgetxattr", unhindered),
		unix.SYS_LISTXATTR:    whole("listxattr", unhindered),
		unix.SYS_LLISTXATTR:   whole("llistxattr", unhindered),
		unix.SYS_FLISTXATTR:   whole("flistxattr", unhindered),
		unix.SYS_SETXATTR:     optional("setxattr", unix.EOPNOTSUPP),
		unix.SYS_LSETXATTR:    optional("lsetxattr", unix.EOPNOTSUPP),
		unix.SYS_FSETXATTR:    optional("fsetxattr", unix.EOPNOTSUPP),
		unix.SYS_REMOVEXATTR:  optional("removexattr", unix.EOPNOTSUPP),
		unix.SYS_LREMOVEXATTR: optional("lremovexattr", unix.EOPNOTSUPP),
		unix.SYS_FREMOVEXATTR: optional("fremovexattr", unix.EOPNOTSUPP),
	}
}
