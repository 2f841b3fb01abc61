//go:build linux && amd64

// Package sandbox makes the namespaces of a service, and starts processes in them.
//
// No code of ours runs in there. The supervisor starts its own binary, stops it before the first instruction, and makes system calls
// in its name. This process, the spawner, has all namespaces of the service except that of the process ids, which only its children
// get. So the ids repeat, the first child is process 1, and a later one looks like that of `docker exec`.
package sandbox

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// Sandbox is the surroundings of a service. Its methods panic as those of package tracee do.
type Sandbox struct {
	// These descriptors belong to the supervisor.
	Root int // the root directory of the service
	Door int // a new Unix socket in its network
	Inet int // a UDP socket in its network, for questions about interfaces

	FilesMax uint64 // the hard limit for the descriptors of a process

	spawner *process
	first   *process // process 1, until it gets its command
	firstID int
}

// process is one that has not yet executed a program.
type process struct {
	*tracee.Thread
	pidfd   int
	scratch tracee.Pointer // memory for the arguments of calls
	used    uint64
}

// scratchSize is more than the arguments and variables that execve accepts with the stack of a service.
const scratchSize = 4 << 20

// Advice is what a user can do if the machine forbids namespaces or ptrace.
const Advice = "on Ubuntu, run `sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0`; in a container, set seccomp, apparmor and " +
	"systempaths to unconfined; or use containers as the backend"

// New sets up a service with an IPv4 address. Each process in it gets the filter.
func New(spec protocol.Spec, address uint32, filter []unix.SockFilter) *Sandbox {
	p := startSpawner()
	s := &Sandbox{spawner: p}
	p.must("set the host name", unix.SYS_SETHOSTNAME, spec.Hostname, len(spec.Hostname))
	s.connect(address)

	p.standardize()
	var files unix.Rlimit
	tracee.Check("read a limit", unix.Prlimit(p.TID, unix.RLIMIT_NOFILE, nil, &files))
	s.FilesMax = files.Max

	p.must("make a namespace for process ids", unix.SYS_UNSHARE, unix.CLONE_NEWPID)
	s.first = p.fork()
	s.firstID = s.first.TID
	s.first.mountAll(spec)

	p.confine(filter)
	s.first.confine(filter)

	root, err := unix.Open(s.first.Proc("root"), unix.O_PATH|unix.O_CLOEXEC, 0)
	tracee.Check("open the root of the service", err)
	s.Root = root
	return s
}

// startSpawner returns a process in new namespaces, whose mounts do not reach the machine.
func startSpawner() *process {
	pid, err := syscall.ForkExec("/proc/self/exe", []string{"raftlab-spawner"}, &syscall.ProcAttr{Dir: "/", Sys: &syscall.SysProcAttr{
		Ptrace: true, Setsid: true, Pdeathsig: unix.SIGKILL,
		Cloneflags:  unix.CLONE_NEWUSER | unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS,
		UidMappings: []syscall.SysProcIDMap{{HostID: unix.Geteuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: unix.Getegid(), Size: 1}},
	}})
	if err != nil {
		tracee.Fail("this machine forbids user namespaces or ptrace (%w): %s", err, Advice)
	}

	p := newProcess(tracee.Seize(pid))
	p.SetMask(tracee.All)
	scratch := p.must("map memory", unix.SYS_MMAP, 0, scratchSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON, -1, 0)
	p.scratch = tracee.Pointer(scratch)

	_, err = p.call(unix.SYS_MOUNT, 0, "/", 0, unix.MS_REC|unix.MS_PRIVATE, 0)
	if err != nil {
		tracee.Fail("this machine forbids mounts in a user namespace (%w): %s", err, Advice)
	}
	return p
}

func newProcess(t *tracee.Thread) *process {
	pidfd, err := unix.PidfdOpen(t.TID, 0)
	tracee.Check("pidfd_open, which needs Linux 5.12 or later", err)
	return &process{Thread: t, pidfd: pidfd}
}

// place copies bytes into the process, and returns their address. They stay until the end of the next call.
func (p *process) place(b []byte) tracee.Pointer {
	address := p.scratch + tracee.Pointer(p.used)
	p.used += uint64(len(b)+7) &^ 7
	if p.used > scratchSize {
		tracee.Fail("the arguments and variables of a command have more than %d bytes", scratchSize)
	}

	p.Write(address, b)
	return address
}

// call makes a system call. Texts and bytes become their addresses.
func (p *process) call(number uint64, args ...any) (int, error) {
	var values tracee.Args
	for i, arg := range args {
		switch v := arg.(type) {
		case int:
			values[i] = tracee.Argument(v)
		case uint64:
			values[i] = tracee.Argument(v)
		case tracee.Pointer:
			values[i] = tracee.Argument(v)
		case string:
			values[i] = tracee.Argument(p.place(append([]byte(v), 0)))
		case []byte:
			values[i] = tracee.Argument(p.place(v))
		default:
			panic(fmt.Sprintf("sandbox: an argument of the type %T", arg))
		}
	}

	result := p.Inject(number, values[:]...)
	p.used = 0
	if result < 0 {
		return -1, unix.Errno(-result)
	}
	return int(result), nil
}

func (p *process) must(what string, number uint64, args ...any) int {
	result, err := p.call(number, args...)
	tracee.Check(what, err)
	return result
}

// take moves a descriptor from the process to the supervisor.
func (p *process) take(fd int) int {
	own := tracee.Borrow(p.pidfd, tracee.FD(fd))
	p.must("close a descriptor", unix.SYS_CLOSE, fd)
	return own
}

// standardize replaces what the process has inherited from the user's shell.
func (p *process) standardize() {
	const noRandomAddresses = 0x40000 // ADDR_NO_RANDOMIZE
	p.must("switch off random addresses", unix.SYS_PERSONALITY, noRandomAddresses)
	p.must("set the umask", unix.SYS_UMASK, 0o022)

	ignored := tracee.Signals(p.Status().Number("SigIgn", 16))
	for signal := unix.Signal(1); signal <= 64; signal++ {
		if ignored.Has(signal) {
			p.must("reset a signal", unix.SYS_RT_SIGACTION, int(signal), make([]byte, 32), 0, 8)
		}
	}

	// With a limit of one byte, the kernel does not even pipe a core to a program of the machine (do_coredump in fs/coredump.c).
	for resource, wanted := range map[int]uint64{unix.RLIMIT_NOFILE: 65536, unix.RLIMIT_STACK: 8 << 20, unix.RLIMIT_CORE: 1} {
		var limit unix.Rlimit
		tracee.Check("read a limit", unix.Prlimit(p.TID, resource, nil, &limit))
		limit.Cur = min(wanted, limit.Max)
		if resource != unix.RLIMIT_STACK {
			limit.Max = limit.Cur
		}
		tracee.Check("set a limit", unix.Prlimit(p.TID, resource, &limit, nil))
	}

	// The programs keep the capabilities of Docker's default that the list of calls has a use for.
	const kept = 1<<unix.CAP_CHOWN | 1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_FOWNER | 1<<unix.CAP_FSETID | 1<<unix.CAP_KILL |
		1<<unix.CAP_SETGID | 1<<unix.CAP_SETUID | 1<<unix.CAP_SETPCAP | 1<<unix.CAP_NET_BIND_SERVICE
	for capability := range 64 {
		if uint64(kept)>>capability&1 != 0 {
			continue
		}
		_, err := p.call(unix.SYS_PRCTL, unix.PR_CAPBSET_DROP, capability)
		if err == unix.EINVAL { // this kernel has no further ones
			break
		}
		tracee.Check("drop a capability", err)
	}
}

func (p *process) confine(filter []unix.SockFilter) {
	p.must("forbid new privileges", unix.SYS_PRCTL, unix.PR_SET_NO_NEW_PRIVS, 1)

	instructions := p.place(tracee.Bytes(filter...))
	program := tracee.Bytes(uint64(len(filter)), uint64(instructions)) // a struct sock_fprog

	// Without the flag, kernels before 5.16 slow the process down to protect it from others.
	p.must("install a seccomp filter", unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_SPEC_ALLOW, program)
}

// fork makes a child of the supervisor.
func (p *process) fork() *process {
	pid := p.must("start a process", unix.SYS_CLONE, unix.CLONE_PARENT|int(unix.SIGCHLD))
	tracee.WaitFor(pid)
	child := newProcess(&tracee.Thread{TID: pid})
	child.Load()
	child.scratch = p.scratch
	return child
}

// Started is a process at the first instruction of its program.
type Started struct {
	*tracee.Thread
	Stdin, Stdout, Stderr int // the ends of its pipes, which do not block; Stdin is -1 if it has none
}

// Idle makes process 1 one that never runs. The kernel disposes of the orphans that it inherits.
func (s *Sandbox) Idle() {
	const ignore = 1 // SIG_IGN
	s.first.must("ignore orphans", unix.SYS_RT_SIGACTION, int(unix.SIGCHLD), tracee.Bytes[uint64](ignore, 0, 0, 0), 0, 8)
	s.first = nil
}

// Start starts a command. The first one becomes process 1. It returns an error if the command cannot be executed.
func (s *Sandbox) Start(c protocol.Command) (Started, error) {
	p := s.first
	s.first = nil
	if p == nil {
		p = s.spawner.fork()
	}
	defer tracee.Close(p.pidfd)

	p.must("begin a session", unix.SYS_SETSID)
	p.must("close descriptors", unix.SYS_CLOSE_RANGE, 0, 1<<30)
	for range 3 {
		p.must("open /dev/null", unix.SYS_OPEN, "/dev/null", unix.O_RDWR)
	}

	started := Started{Thread: p.Thread, Stdin: -1, Stdout: p.pipe(unix.Stdout), Stderr: p.pipe(unix.Stderr)}
	if c.Stdin {
		started.Stdin = p.pipe(unix.Stdin)
	}

	err := p.execute(c)
	if err != nil {
		for _, fd := range []int{started.Stdin, started.Stdout, started.Stderr} {
			tracee.Close(fd)
		}
		tracee.Check("kill a process", unix.Kill(p.TID, unix.SIGKILL))
		tracee.WaitFor(p.TID)
		return Started{}, err
	}

	p.SetMask(0)
	return started, nil
}

// pipe makes a standard stream a pipe, and returns the other end.
func (p *process) pipe(stream int) int {
	p.must("make a pipe", unix.SYS_PIPE2, p.scratch, unix.O_CLOEXEC)
	ends := tracee.Get[struct{ reader, writer tracee.FD }](p, p.scratch)
	inner, outer := ends.writer, ends.reader
	if stream == unix.Stdin {
		inner, outer = outer, inner
	}

	p.must("connect a pipe", unix.SYS_DUP2, int(inner), stream)
	own := tracee.Borrow(p.pidfd, outer)
	tracee.Check("set up a pipe", unix.SetNonblock(own, true))
	return own
}

func (p *process) execute(c protocol.Command) error {
	if len(c.Args) == 0 {
		return errors.New("the command is empty")
	}

	dir := path.Join("/", c.Dir)
	_, err := p.call(unix.SYS_CHDIR, dir)
	if err == unix.ENOENT {
		p.makeDirs(dir)
		_, err = p.call(unix.SYS_CHDIR, dir)
	}
	if err != nil {
		return fmt.Errorf("enter %s: %w", dir, err)
	}

	err = unix.ENOENT
	for _, program := range candidates(c) {
		_, failure := p.call(unix.SYS_EXECVE, program, p.placeTexts(c.Args), p.placeTexts(c.Env))
		if failure == nil {
			return nil
		}
		if failure != unix.ENOENT && failure != unix.ENOTDIR {
			err = failure
		}
	}
	return fmt.Errorf("execute %s: %w", c.Args[0], err)
}

// candidates returns the paths at which the program may be.
func candidates(c protocol.Command) (paths []string) {
	if strings.Contains(c.Args[0], "/") {
		return c.Args[:1]
	}

	dirs := "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin" // the default of Docker
	for _, variable := range c.Env {
		if value, found := strings.CutPrefix(variable, "PATH="); found {
			dirs = value
			break
		}
	}

	for dir := range strings.SplitSeq(dirs, ":") {
		paths = append(paths, path.Join(dir, c.Args[0]))
	}
	return paths
}

func (p *process) placeTexts(texts []string) tracee.Pointer {
	next := p.place([]byte(strings.Join(texts, "\x00") + "\x00"))

	addresses := make([]tracee.Pointer, len(texts)+1)
	for i, text := range texts {
		addresses[i] = next
		next += tracee.Pointer(len(text)) + 1
	}
	return p.place(tracee.Bytes(addresses...))
}

// Open opens a path as the service sees it. It does not follow the links of /proc.
func (s *Sandbox) Open(name string, flags int) (int, error) {
	how := unix.OpenHow{Flags: uint64(flags | unix.O_CLOEXEC), Resolve: unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_MAGICLINKS}
	if flags&unix.O_CREAT != 0 {
		how.Mode = 0o644
	}
	for {
		fd, err := unix.Openat2(s.Root, name, &how)
		if err != unix.EAGAIN && err != unix.EINTR { // EAGAIN follows a rename or a mount anywhere on the machine (openat2(2))
			return fd, err
		}
	}
}

// Close kills all processes, and waits for them. The end of process 1 is that of all others (pid_namespaces(7)).
func (s *Sandbox) Close() {
	for _, pid := range []int{s.firstID, s.spawner.TID} {
		if unix.Waitid(unix.P_PID, pid, nil, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT|unix.WALL, nil) == nil { // the id is still ours
			_ = unix.Kill(pid, unix.SIGKILL) // fails only if it has ended
		}
	}
	for err := error(nil); err == nil || err == unix.EINTR; {
		_, err = unix.Wait4(-1, nil, unix.WALL, nil)
	}
}
