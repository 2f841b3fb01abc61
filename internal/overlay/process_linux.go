package overlay

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"raftlab/internal/overlay/wire"
)

// Start starts a program that was built with the overlay. It calls prepare to fill in the Page for the first turn, which begins at once.
func Start(program string, args, env []string, prepare func(*wire.Page)) (_ *Process, err error) {
	size := int(unsafe.Sizeof(wire.Page{}))
	page, err := memoryFile(size)
	if err != nil {
		return nil, err
	}
	defer page.Close()
	p := &Process{bell: -1}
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
	// The process has its own group, so that an interrupt at the terminal reaches only the lab. It ends when the bell is closed.
	p.pid, err = syscall.ForkExec(program, args, &syscall.ProcAttr{
		Dir: "/", Env: environment(env), Files: []uintptr{p.crash.Fd(), p.crash.Fd(), p.crash.Fd(), uintptr(pair[1]), page.Fd()},
		Sys: &syscall.SysProcAttr{Setpgid: true},
	})
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", program, err)
	}
	return p, nil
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

// Await returns nil when the process has passed the turn to the lab, ErrEnded if it has ended, and ErrStuck if it does neither.
func (p *Process) Await() error {
	var bell [1]byte
	for waited := time.Duration(0); waited < patience; { // counts the timeouts, because the caller's clock is virtual
		switch n, err := syscall.Read(p.bell, bell[:]); {
		case n == 1:
			return nil
		case err == syscall.EAGAIN:
			waited += time.Second
		case err != syscall.EINTR && p.Version == wire.Version:
			return errors.New("the program was built for another version of raftlab, or could not start")
		case err != syscall.EINTR:
			return ErrEnded
		}
	}
	return ErrStuck
}

// Continue gives the process the turn, and then does the same as Await.
func (p *Process) Continue() error {
	_ = syscall.Sendto(p.bell, []byte{0}, syscall.MSG_NOSIGNAL, nil) // Await notices the end of the process
	return p.Await()
}

// End sends a signal that ends the process, unless it has ended. It returns the exit code, and what the runtime has printed: a panic, or after
// SIGQUIT the stacks of all goroutines. The Page is no longer valid.
func (p *Process) End(signal syscall.Signal) (exit int, printed []byte) {
	defer p.release()
	_ = syscall.Kill(p.pid, signal) // the process exists until Wait4
	var status syscall.WaitStatus
	for err := error(syscall.EINTR); err == syscall.EINTR; {
		_, err = syscall.Wait4(p.pid, &status, 0, nil)
	}
	if exit = status.ExitStatus(); status.Signaled() {
		exit = 128 + int(status.Signal())
	}
	printed, _ = io.ReadAll(io.NewSectionReader(p.crash, 0, 64<<20)) // a read of memory does not fail
	return exit, printed
}

func (p *Process) release() {
	// Nothing was written that a failure could lose.
	_, _, _ = p.crash.Close(), syscall.Close(p.bell), syscall.Munmap(p.memory)
	p.Page = nil
}

// File opens the file that the process has open with this descriptor.
func (p *Process) File(fd int) (*os.File, error) {
	return os.Open(fmt.Sprintf("/proc/%d/fd/%d", p.pid, fd))
}

// Executable returns the path at which the kernel shows the program of the process.
func (p *Process) Executable() string { return fmt.Sprintf("/proc/%d/exe", p.pid) }
