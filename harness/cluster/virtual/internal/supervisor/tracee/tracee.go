//go:build linux && amd64

// Package tracee controls a thread with ptrace(2). All calls must come from the one thread of the supervisor that is the tracer.
//
// The functions panic instead of returning errors, because no caller could do more than pass them on: with a Fault if the supervisor
// cannot go on, and with unix.EFAULT if a program has passed a bad address.
package tracee

import (
	"bytes"
	"fmt"
	"strconv"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Fault is the reason for which a supervisor gives up.
type Fault struct{ error }

// Fail panics with a Fault.
func Fail(format string, args ...any) { panic(Fault{fmt.Errorf(format, args...)}) }

// Check panics with a Fault if something that has to work has not.
func Check(what string, err error) {
	if err != nil {
		Fail("%s: %w", what, err)
	}
}

// Thread is a traced thread that has stopped.
type Thread struct {
	TID    int // as the supervisor sees it
	Regs   unix.PtraceRegs
	Signal unix.Signal // that it gets when it resumes
	// Stopped says that it has got SIGSTOP during an Inject, which has swallowed the signal.
	Stopped bool

	loaded unix.PtraceRegs // what the kernel has
}

const options = unix.PTRACE_O_TRACESECCOMP | unix.PTRACE_O_TRACESYSGOOD | unix.PTRACE_O_TRACEEXEC | unix.PTRACE_O_EXITKILL |
	unix.PTRACE_O_TRACECLONE | unix.PTRACE_O_TRACEFORK | unix.PTRACE_O_TRACEVFORK

// AtCall is the stop signal at the entry and the exit of a call.
const AtCall = unix.SIGTRAP | 0x80

// Event returns the PTRACE_EVENT of a stop, or zero.
func Event(status unix.WaitStatus) int { return int(status) >> 16 }

func (t *Thread) request(request int, address uintptr, data unsafe.Pointer) {
	_, _, err := unix.RawSyscall6(unix.SYS_PTRACE, uintptr(request), uintptr(t.TID), address, uintptr(data), 0, 0)
	t.check(request, err)
}

func (t *Thread) command(request int, value uintptr) {
	_, _, err := unix.RawSyscall6(unix.SYS_PTRACE, uintptr(request), uintptr(t.TID), 0, value, 0, 0)
	t.check(request, err)
}

func (t *Thread) check(request int, err unix.Errno) {
	if err == unix.ESRCH {
		Fail("a process was killed from outside of the run, perhaps for lack of memory")
	} else if err != 0 {
		Fail("ptrace request %#x: %w", request, err)
	}
}

// Seize takes over a child that has stopped after PTRACE_TRACEME and an exec. It never runs its program: it only makes injected calls.
func Seize(pid int) *Thread {
	t := &Thread{TID: pid}
	WaitFor(pid)
	t.Load()

	// Only a seized thread can be interrupted, so it is released for a moment, in which it pauses.
	site := t.Regs.Rip
	t.Poke(Pointer(site), []byte{0x0f, 0x05, 0xb8, unix.SYS_PAUSE, 0, 0, 0, 0xeb, 0xf7}) // again: syscall; mov $pause, %eax; jmp again
	t.Regs.Rax = unix.SYS_PAUSE
	t.Resume(unix.PTRACE_DETACH)

	t.command(unix.PTRACE_SEIZE, options)
	t.Interrupt()
	WaitFor(pid)
	t.Load()
	t.Regs.Rip = site + CallSize
	return t
}

// Load reads the registers.
func (t *Thread) Load() {
	t.request(unix.PTRACE_GETREGS, 0, unsafe.Pointer(&t.loaded))
	t.Regs = t.loaded
}

// Resume lets the thread go on, with the changes to Regs.
func (t *Thread) Resume(request int) {
	if t.Regs != t.loaded {
		t.loaded = t.Regs
		t.request(unix.PTRACE_SETREGS, 0, unsafe.Pointer(&t.loaded))
	}
	t.command(request, uintptr(t.Signal))
	t.Signal = 0
}

// Interrupt makes a running thread stop with PTRACE_EVENT_STOP.
func (t *Thread) Interrupt() { t.command(unix.PTRACE_INTERRUPT, 0) }

// Killed reports whether SIGKILL has taken the thread out of its stop.
func (t *Thread) Killed() bool {
	var mask uint64
	_, _, err := unix.RawSyscall6(unix.SYS_PTRACE, unix.PTRACE_GETSIGMASK, uintptr(t.TID), 8, uintptr(unsafe.Pointer(&mask)), 0, 0)
	return err == unix.ESRCH
}

// Child returns the thread that a clone has made.
func (t *Thread) Child() int {
	var tid uint64
	t.request(unix.PTRACE_GETEVENTMSG, 0, unsafe.Pointer(&tid))
	return int(tid)
}

// Wait returns the next stop or end of a thread, or of any for -1. It returns no thread if a signal has interrupted the supervisor.
func Wait(tid int) (found int, status unix.WaitStatus) {
	id, _, err := unix.RawSyscall6(unix.SYS_WAIT4, uintptr(tid), uintptr(unsafe.Pointer(&status)), unix.WALL, 0, 0, 0)
	if err == unix.EINTR {
		return 0, 0
	} else if err != 0 {
		Fail("wait for a thread: %w", err)
	}
	return int(id), status
}

// WaitFor is Wait for something that is certain to come soon.
func WaitFor(tid int) unix.WaitStatus {
	for {
		found, status := Wait(tid)
		if found != 0 {
			return status
		}
	}
}

// CallSize is the size of the instruction syscall.
const CallSize = 2

// NoCall as Orig_rax makes the kernel skip a call, and keeps it from restarting one.
const NoCall = ^uint64(0)

// Inject makes a call that does not wait. The thread must be just behind an instruction syscall, outside of a call or at its exit, and
// block all signals. The registers stay as they were, except after an exec.
func (t *Thread) Inject(call uint64, args ...Argument) int64 {
	saved := t.Regs
	t.Regs.Rip -= CallSize
	t.Regs.Rax = call
	t.Regs.Orig_rax = NoCall
	t.SetArgs(args...)

	replaced := false
	for passed := 0; passed < 2; { // the entry and the exit
		t.Resume(unix.PTRACE_SYSCALL)
		switch status := WaitFor(t.TID); {
		case !status.Stopped():
			Fail("a process ended in the system call %d, which the supervisor made for it", call)
		case status.StopSignal() == AtCall:
			passed++
		case Event(status) == unix.PTRACE_EVENT_EXEC:
			replaced = true
		case Event(status) == 0 && status.StopSignal() == unix.SIGSTOP:
			t.Stopped = true
		case Event(status) == 0:
			Fail("a process got %v in the system call %d, which the supervisor made for it", status.StopSignal(), call)
		}
	}

	t.Load()
	result := int64(t.Regs.Rax)
	if !replaced {
		t.Regs = saved
	}

	const again = -513 // ERESTARTNOINTR, such as for a lock that another namespace has: see rtnl_trylock
	if result == again {
		return t.Inject(call, args...)
	}
	return result
}

// Proc returns the path of a file about the thread.
func (t *Thread) Proc(name string) string { return "/proc/" + strconv.Itoa(t.TID) + "/" + name }

// Status is the content of /proc/TID/status.
type Status []byte

// Status reads what the kernel says about the thread.
func (t *Thread) Status() Status {
	text, err := ReadFile(t.Proc("status"))
	Check("read the status of a thread", err)
	return text
}

// Field returns the last word of a line.
func (s Status) Field(name string) string {
	_, rest, _ := bytes.Cut(s, []byte("\n"+name+":"))
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	return string(line[bytes.LastIndexAny(line, " \t")+1:])
}

// Number returns a Field as a number.
func (s Status) Number(name string, base int) uint64 {
	n, err := strconv.ParseUint(s.Field(name), base, 64)
	Check("read "+name+" of a thread", err)
	return n
}

// ReadFile is os.ReadFile without the poller, which costs more calls than the file.
func ReadFile(path string) ([]byte, error) {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(fd)

	var text []byte
	var part [4096]byte
	for {
		n, err := unix.Read(fd, part[:])
		switch {
		case err == unix.EINTR:
		case err != nil || n == 0:
			return text, err
		default:
			text = append(text, part[:n]...)
		}
	}
}

// UserTime returns the time for which a process has computed outside of the kernel.
func UserTime(pid int) time.Duration { return readCPUClock(pid, userClock) }

// CPUTime also has the time in the kernel. The pid 0 is the supervisor.
func CPUTime(pid int) time.Duration { return readCPUClock(pid, wholeClock) }

// These are CPUCLOCK_VIRT and CPUCLOCK_SCHED in linux/posix-timers.h.
const userClock, wholeClock = 1, 2

func readCPUClock(pid int, clock int32) time.Duration {
	var used unix.Timespec
	_ = unix.ClockGettime(^int32(pid)<<3|clock, &used) // a process that has ended uses no time
	return time.Duration(used.Nano())
}

// Borrow returns a copy of a descriptor of the process with this pidfd, or -1 if it has no such descriptor.
func Borrow(pidfd int, fd FD) int {
	own, _, err := unix.RawSyscall(unix.SYS_PIDFD_GETFD, uintptr(pidfd), uintptr(fd), 0)
	if err == unix.EBADF {
		return -1
	}
	if err != 0 {
		Fail("copy a descriptor of a process (pidfd_getfd): %w", err)
	}
	return int(own)
}

// Close closes a descriptor that was only borrowed or read.
func Close(fd int) {
	if fd >= 0 {
		_, _, _ = unix.RawSyscall(unix.SYS_CLOSE, uintptr(fd), 0, 0)
	}
}
