// Package labguest is the kernel that a program sees in virtual time. It answers system calls from what the lab has sent, and tells the lab
// what the program does. Each call, flag and option behaves as on Linux, or the lab learns that it does not: see limits.go.
//
// The package works before the first init function, so no variable may need one. Only one goroutine runs at a time, and the package takes
// no lock, so no other goroutine runs in the middle of a call unless the call waits.
package labguest

import (
	"internal/poll"
	"internal/runtime/exithook"
	"math"
	"runtime"
	"strings"
	"syscall"
	"time/tzdata"
	"unsafe"

	"labguest/wire"
)

var (
	page     *wire.Page
	hostname string
	realUser uintptr // the program takes itself for root
)

// start is called by runtime.main instead of the first init function.
//
//go:linkname start
func start() {
	var s syscall.Stat_t
	_, err := syscall.LabReal(syscall.SYS_FSTAT, wire.PageFD, uintptr(unsafe.Pointer(&s)), 0, 0, 0, 0)
	if err != 0 || s.Size != int64(unsafe.Sizeof(*page)) {
		refuseToStart()
	}
	address, err := kernel(syscall.SYS_MMAP, 0, unsafe.Sizeof(*page), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED, wire.PageFD)
	page = (*wire.Page)(unsafe.Pointer(address))
	if err != 0 || page.Version != wire.Version {
		refuseToStart()
	}
	kernel(syscall.SYS_CLOSE, wire.PageFD)
	from, to := runtime.LabCounters()
	page.Version, page.Counters, page.CountersSize = ^wire.Version, uint64(from), uint64(to-from)
	runtime.LabAddress, runtime.LabStall = uint32(page.Address), stall
	runtime.LabExit = printCaller
	if page.CountersSize > 0 {
		exithook.Add(exithook.Hook{F: showCounters, RunOnFailure: true})
	}
	syscall.LabHook, poll.Lab = call, poller{}
	realUser, _ = kernel(syscall.SYS_GETEUID)
	kernel(syscall.SYS_UMASK, 0o022)
	confine()
	runtime.LabSetPreempt(uint32(page.Preempt))
	runtime.LabRun(uint64(page.Seed), program, idle)
}

// printCaller writes where the runtime writes a panic.
func printCaller() {
	stack := make([]byte, 16<<10)
	length := runtime.Stack(stack, false)
	print(wire.ExitMark, string(stack[:length]))
}

// showCounters waits until the lab has read which code has run. The turn goes on.
func showCounters() {
	bell = wire.ExitBell
	ring()
}

func refuseToStart() {
	print(wire.Mark)
	exit(1)
}

func exit(code int) { kernel(syscall.SYS_EXIT_GROUP, uintptr(code)) }

// kernel makes a real system call whose arguments are no pointers.
func kernel(trap uintptr, args ...uintptr) (uintptr, syscall.Errno) {
	var a [6]uintptr
	copy(a[:], args)
	return syscall.LabReal(trap, a[0], a[1], a[2], a[3], a[4], a[5])
}

func program() {
	sockets, syncs = map[int]*socket{}, map[int]chan syscall.Errno{}
	files = map[int]*file{0: {kind: input}, 1: {kind: output, stream: 1}, 2: {kind: output, stream: 2}}
	inodes, named = map[uint64]*inode{}, map[string]bool{}
	stdin.arrived = make(chan struct{}, 1)
	tzdata.LabRegister()
	advance(page.From)
	runtime.LabMain()
}

// timerSlack is how late a timer fires. Timers that are due within this time fire together, so the seed decides the order of their
// goroutines.
const timerSlack = 1000

// idle goes on to the next message or timer of the turn. If there is none, it ends the turn, and begins the next one.
func idle(next int64) {
	if next != 0 {
		next = min(next, math.MaxInt64-timerSlack) + timerSlack
	}
	if at, found := page.In.First(); found && (next == 0 || at < next) {
		next = at
	}
	if next != 0 && next <= page.Now {
		advance(next)
		return
	}
	stats := runtime.LabStatistics()
	page.Next, page.Hash, page.ClockReads = next, stats.Hash, stats.ClockReads
	ring()
	advance(page.From)
}

var bell byte

// ring gives the lab the turn, and returns when the program has it again.
func ring() {
	syscall.LabReal(syscall.SYS_WRITE, wire.LabBellFD, uintptr(unsafe.Pointer(&bell)), 1, 0, 0, 0)
	for {
		if n, err := syscall.LabReal(syscall.SYS_READ, wire.OwnBellFD, uintptr(unsafe.Pointer(&bell)), 1, 0, 0, 0); n == 1 {
			return
		} else if err != syscall.EINTR {
			exit(1) // the lab has ended
		}
	}
}

// advance sets the clock, and applies the messages that have arrived by then.
func advance(now int64) {
	runtime.LabSetClock(now, page.Skew)
	for at, found := page.In.First(); found && at <= now; at, found = page.In.First() {
		switch m := page.In.Pop(); m.Op {
		case wire.Setup:
			parts := strings.Split(string(m.Data), "\x00")
			root, hostname, executable, assertions = parts[0], parts[2], parts[3], parts[4]
			syscall.LabReal(syscall.SYS_CHDIR, uintptr(realPath(parts[1])), 0, 0, 0, 0, 0) // the lab has made the directory
		case wire.Times:
			n := inodeAt(string(m.Data))
			n.born, n.accessed, n.modified, n.changed = m.A, m.B, m.B, m.B
		case wire.Signal:
			raise(syscall.Signal(m.A))
		case wire.Input:
			stdin.unread, stdin.ended = append(stdin.unread, m.Data...), len(m.Data) == 0
			notify(stdin.arrived)
		case wire.Synced:
			syncs[m.ID] <- syscall.Errno(m.A)
		default:
			deliver(m)
		}
	}
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// tell adds a message to those that the lab reads at the end of the turn.
func tell(m wire.Message) {
	if !page.Out.Fits(len(m.Data)) {
		await()
	}
	m.At = runtime.LabNow()
	page.Out.Put(m)
}

// ask sends a message, and returns the answer. No time passes.
func ask(m wire.Message) (int64, syscall.Errno) {
	tell(m)
	await()
	if page.Answer < 0 {
		return 0, syscall.Errno(-page.Answer)
	}
	return page.Answer, 0
}

func await() {
	page.Asks = true
	ring()
	page.Asks = false
}

// raise delivers a signal. Without a handler, the program does what the documentation of package os/signal says.
func raise(s syscall.Signal) {
	if s != syscall.SIGKILL && runtime.LabSignal != nil && runtime.LabSignal(int(s)) {
		return
	}
	switch s {
	case syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM, syscall.SIGKILL:
		exit(128 + int(s))
	case syscall.SIGQUIT, syscall.SIGILL, syscall.SIGTRAP, syscall.SIGABRT, syscall.SIGSTKFLT, syscall.SIGSYS:
		exit(2)
	case syscall.SIGSTOP, syscall.SIGTSTP:
		ignore("a signal that stops the process")
	}
}
