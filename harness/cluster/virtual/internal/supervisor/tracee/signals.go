//go:build linux && amd64

package tracee

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// Signals is a set, in the form of the kernel.
type Signals uint64

// All contains each signal.
const All = ^Signals(0)

// SetOf returns the set of some signals.
func SetOf(signals ...unix.Signal) (set Signals) {
	for _, s := range signals {
		set |= 1 << (s - 1)
	}
	return set
}

// Has reports whether the set contains a signal.
func (s Signals) Has(signal unix.Signal) bool { return s&SetOf(signal) != 0 }

// Info is a siginfo_t.
type Info struct {
	Signal, Errno, Code, _ int32
	// The comments name the meanings for SIGCHLD and for a timer.
	Sender, User int32     // timer: its number, and its overrun
	Value        uint64    // child: its status
	Times        [2]uint64 // child: its CPU time
	_            [80]byte
}

// Mask returns the signals that the thread blocks.
func (t *Thread) Mask() (mask Signals) {
	t.request(unix.PTRACE_GETSIGMASK, 8, unsafe.Pointer(&mask))
	return mask
}

// SetMask changes the signals that the thread blocks.
func (t *Thread) SetMask(mask Signals) { t.request(unix.PTRACE_SETSIGMASK, 8, unsafe.Pointer(&mask)) }

// Info describes the signal for which the thread has stopped.
func (t *Thread) Info() (info Info) {
	t.request(unix.PTRACE_GETSIGINFO, 0, unsafe.Pointer(&info))
	return info
}

// SetInfo changes what the handler learns about that signal.
func (t *Thread) SetInfo(info Info) { t.request(unix.PTRACE_SETSIGINFO, 0, unsafe.Pointer(&info)) }

// Pending returns the signals that wait for this thread, or for any thread of its process.
func (t *Thread) Pending(ofProcess bool) (set Signals) {
	var found [8]Info
	query := struct {
		offset       uint64
		flags, count uint32
	}{count: uint32(len(found))}
	if ofProcess {
		query.flags = unix.PTRACE_PEEKSIGINFO_SHARED
	}

	for {
		n, _, err := unix.RawSyscall6(unix.SYS_PTRACE, unix.PTRACE_PEEKSIGINFO, uintptr(t.TID),
			uintptr(unsafe.Pointer(&query)), uintptr(unsafe.Pointer(&found)), 0, 0)
		t.check(unix.PTRACE_PEEKSIGINFO, err)
		for _, info := range found[:n] {
			set |= SetOf(unix.Signal(info.Signal))
		}

		if int(n) < len(found) {
			return set
		}
		query.offset += uint64(n)
	}
}

// action is the struct sigaction of the kernel. Its zero value is SIG_DFL.
type action struct{ handler, flags, restorer, mask uint64 }

// MuteStops keeps the kernel from sending SIGCHLD at each stop, for which Go would run a handler: SA_NOCLDSTOP in sigaction(2).
func MuteStops() {
	const noStops = 1
	_, _, err := unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(unix.SIGCHLD), uintptr(unsafe.Pointer(&action{flags: noStops})), 0, 8, 0, 0)
	if err != 0 {
		Fail("switch off SIGCHLD: %w", err)
	}
}

// Ticker interrupts the waits of the thread that has made it.
type Ticker int32

func checkTicker(_, _ uintptr, err unix.Errno) {
	if err != 0 {
		Fail("set a timer: %w", err)
	}
}

// Every sets the nanoseconds between two ticks. Zero stops them.
func (t Ticker) Every(interval int64) {
	period := [2]unix.Timespec{unix.NsecToTimespec(interval), unix.NsecToTimespec(interval)}
	checkTicker(unix.RawSyscall6(unix.SYS_TIMER_SETTIME, uintptr(t), 0, uintptr(unsafe.Pointer(&period)), 0, 0, 0))
}

// NewTicker returns a Ticker that is stopped.
func NewTicker() (timer Ticker) {
	const restart, toThread = 0x10000000, 4 // SA_RESTART, SIGEV_THREAD_ID

	// The handler of Go does nothing for this signal. It only must not restart the wait.
	var action action
	checkTicker(unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(unix.SIGALRM), 0, uintptr(unsafe.Pointer(&action)), 8, 0, 0))
	action.flags &^= restart
	checkTicker(unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(unix.SIGALRM), uintptr(unsafe.Pointer(&action)), 0, 8, 0, 0))

	event := [16]int32{2: int32(unix.SIGALRM), 3: toThread, 4: int32(unix.Gettid())} // a struct sigevent
	checkTicker(unix.RawSyscall(unix.SYS_TIMER_CREATE, unix.CLOCK_MONOTONIC, uintptr(unsafe.Pointer(&event)),
		uintptr(unsafe.Pointer(&timer))))
	return timer
}
