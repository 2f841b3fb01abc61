package overlay

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"raftlab/internal/virtual/wire"
)

// Start starts a program that was built with the overlay. It calls prepare to fill in the Page for the first turn, which begins at once.
func Start(program string, args, env []string, prepare func(*wire.Page)) (_ *Process, err error) {
	size := int(unsafe.Sizeof(wire.Page{}))
	page, err := memoryFile(size)
	if err != nil {
		return nil, err
	}
	defer page.Close()

	p := &Process{bell: -1, ring: -1, lifeline: -1}
	defer func() {
		if err != nil {
			p.release()
		}
	}()

	if p.crash, err = memoryFile(0); err != nil {
		return nil, err
	}
	if p.memory, err = syscall.Mmap(int(page.Fd()), 0, size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED); err != nil {
		return nil, os.NewSyscallError("mmap", err)
	}
	p.Page = (*wire.Page)(unsafe.Pointer(&p.memory[0]))
	p.Version = wire.Version
	prepare(p.Page)

	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("socketpair", err)
	}
	defer syscall.Close(pair[1])
	p.bell = pair[0]
	if err := syscall.SetsockoptTimeval(p.bell, syscall.SOL_SOCKET, syscall.SO_RCVTIMEO, &syscall.Timeval{Sec: 1}); err != nil {
		return nil, os.NewSyscallError("setsockopt", err)
	}

	var pipe [2]int
	if err := syscall.Pipe2(pipe[:], syscall.O_CLOEXEC); err != nil {
		return nil, os.NewSyscallError("pipe2", err)
	}
	defer syscall.Close(pipe[0])
	p.ring = pipe[1]

	var life [2]int
	if err := syscall.Pipe2(life[:], syscall.O_CLOEXEC); err != nil {
		return nil, os.NewSyscallError("pipe2", err)
	}
	defer syscall.Close(life[0])
	p.lifeline = life[1]

	keepInherited()
	// The process has its own group, so that an interrupt at the terminal reaches only the lab. It never reads its real standard input.
	p.pid, err = syscall.ForkExec(program, args, &syscall.ProcAttr{
		Dir:   "/",
		Env:   environment(env),
		Files: []uintptr{uintptr(life[0]), p.crash.Fd(), p.crash.Fd(), uintptr(pipe[0]), page.Fd(), uintptr(pair[1])},
		Sys:   &syscall.SysProcAttr{Setpgid: true},
	})
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", program, err)
	}
	killAtClose(life[0], p.pid)
	return p, nil
}

// keepInherited withholds from child processes the descriptors that the lab has got from its parent. They would shift the numbers of the
// program's own files, and with them the fingerprint.
func keepInherited() {
	open, _ := os.ReadDir("/proc/self/fd") // a program cannot use its files without /proc either
	for _, entry := range open {
		if fd, _ := strconv.Atoi(entry.Name()); fd > 2 {
			syscall.CloseOnExec(fd)
		}
	}
}

// killAtClose lets the kernel kill a process when the other end of a pipe is closed (fcntl(2), F_SETSIG). A process in an endless loop would
// otherwise survive a killed lab. Pdeathsig cannot do this, because it also kills when the thread ends that has started the process.
func killAtClose(pipe, pid int) {
	for _, call := range [][2]int{{unix.F_SETOWN, pid}, {unix.F_SETSIG, int(syscall.SIGKILL)}, {unix.F_SETFL, unix.O_ASYNC}} {
		if _, err := unix.FcntlInt(uintptr(pipe), call[0], call[1]); err != nil {
			return // a process that waits for its turn still notices the end of the lab
		}
	}
}

func memoryFile(size int) (*os.File, error) {
	fd, err := unix.MemfdCreate("raftlab", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	f := os.NewFile(uintptr(fd), "memory")
	if err := f.Truncate(int64(size)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Await returns nil when the process has passed the turn to the lab, ErrEnded if it has ended, and another error if it does neither.
func (p *Process) Await() error {
	var last, now syscall.Timeval // real, while package time is virtual for the caller
	for waited := time.Duration(0); waited < patience; {
		switch n, bell, err := pass(syscall.SYS_READ, p.bell); {
		case n == 1 && bell == wire.ExitBell:
			if p.BeforeExit != nil {
				p.BeforeExit()
			}
			pass(syscall.SYS_WRITE, p.ring)
		case n == 1:
			return nil
		case err == syscall.EAGAIN || err == syscall.EINTR:
			_ = syscall.Gettimeofday(&now) // fails only for an invalid address
			if last.Sec != 0 {
				waited += min(time.Duration(now.Nano()-last.Nano()), time.Second) // more means that the lab was suspended
			}
			last = now

			before := p.Computing
			p.look()
			switch {
			case p.loops():
				return ErrLoops
			case p.Computing >= time.Second && p.Halted != nil && p.Halted():
				return ErrHalted
			case p.LoopAfter > 0 && p.Computing > before: // its CPU time decides, however busy the machine is
				waited = 0
			}
		case p.Version == wire.Version:
			return errors.New("the program was built for another version of raftlab, or could not start")
		default:
			return ErrEnded
		}
	}
	return ErrStuck
}

// Continue gives the process the turn, and then does the same as Await. It may also return ErrLoops or ErrCrawls without passing the turn.
func (p *Process) Continue() error {
	p.turns++
	if p.Now != p.instant {
		p.instant = p.Now
		p.atInstant = 0
		p.Computing = 0
	}
	if p.turns%turnsPerLook == 0 {
		p.look()
		switch {
		case p.loops():
			return ErrLoops
		case p.InSecond > patience:
			return ErrCrawls
		}
	}

	pass(syscall.SYS_WRITE, p.ring) // Await notices the end of the process
	return p.Await()
}

// turnsPerLook keeps the cost of asking for the CPU time small.
const turnsPerLook = 16

// look updates Computing and InSecond.
func (p *Process) look() {
	var spec unix.Timespec
	if unix.ClockGettime(^int32(p.pid)<<3|2, &spec) != nil { // the clock of clock_getcpuclockid(3), as glibc computes it
		return // Await notices the end of the process
	}
	used := time.Duration(spec.Nano())

	second := p.instant / int64(time.Second)
	if second != p.second {
		p.second = second
		p.used = used
	}
	p.InSecond = used - p.used

	p.atInstant = cmp.Or(p.atInstant, used)
	p.Computing = used - p.atInstant
}

func (p *Process) loops() bool { return p.LoopAfter > 0 && p.Computing >= p.LoopAfter }

// pass reads or writes one byte. It does not tell the scheduler, which would start another thread during most turns. No other goroutine of
// the run may use that time anyway, and the signal with which Go preempts a goroutine interrupts a long wait.
func pass(trap uintptr, fd int) (n uintptr, b byte, err syscall.Errno) {
	n, _, err = syscall.RawSyscall(trap, uintptr(fd), uintptr(unsafe.Pointer(&b)), 1)
	return n, b, err
}

// End sends a signal that ends the process, unless it has ended. It returns the exit code, and what the runtime has printed: a panic, or after
// SIGQUIT the stacks of all goroutines. The Page is no longer valid.
func (p *Process) End(signal syscall.Signal) (exit int, printed []byte) {
	defer p.release()
	_ = syscall.Kill(p.pid, signal) // the process exists until Wait4

	var status syscall.WaitStatus
	var usage syscall.Rusage
	for err := error(syscall.EINTR); err == syscall.EINTR; {
		_, err = syscall.Wait4(p.pid, &status, 0, &usage)
	}

	p.CPU = time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	exit = status.ExitStatus()
	p.Signaled = status.Signaled()
	if p.Signaled {
		exit = 128 + int(status.Signal())
	}
	printed, _ = io.ReadAll(io.NewSectionReader(p.crash, 0, 64<<20)) // a read of memory does not fail
	return exit, printed
}

func (p *Process) release() {
	// Nothing was written that a failure could lose.
	_ = p.crash.Close()
	_ = syscall.Close(p.lifeline)
	_ = syscall.Close(p.bell)
	_ = syscall.Close(p.ring)
	_ = syscall.Munmap(p.memory)
	p.Page = nil
}

// File opens the file that the process has open with this descriptor.
func (p *Process) File(fd int) (*os.File, error) {
	return os.Open(fmt.Sprintf("/proc/%d/fd/%d", p.pid, fd))
}

// Executable returns the path at which the kernel shows the program of the process.
func (p *Process) Executable() string { return fmt.Sprintf("/proc/%d/exe", p.pid) }
