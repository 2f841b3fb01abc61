// This file runs the program in a synctest bubble whose clock only the lab moves. It contains no more than what needs the inside of package
// runtime, because each change compiles everything again. The rest is in package labguest.

package runtime

import (
	"internal/runtime/atomic"
	"internal/runtime/maps"
	_ "unsafe"
)

const labCPUs = 4 // what programs see

// GOMAXPROCS is 1, so no field needs a lock.
var lab struct {
	bubble *synctestBubble // nil during the start of the runtime
	idle   func(next int64)
	skew   int64
	stats  LabStats

	order, program labStream // for the scheduler, and for everything else
	logs           labStream // in place of program, for a goroutine that logs
	preempt        uint32    // one of this number of calls of LabPreempt has an effect; 0: none

	holder guintptr
	n      int

	// Serial numbers.
	goroutines, timers uint32
	channels           atomic.Uint64
	pointers           uint64
}

// labQueue is no field of lab, because the runtime describes each word of a variable with pointers at its start, and then scans them all.
var labQueue [1 << 20]guintptr

// A server starts goroutines for each request, and each would copy its stack until it has this size. Go's own choice is the average of the
// waiting goroutines, which need less: see gcComputeStartingStackSize.
const labStackSize = 8 << 10

// LabStats describes what the program has done so far.
type LabStats struct {
	Hash       uint64 // over the goroutine and the number of random draws of each step
	ClockReads uint64
}

// What package labguest shares with packages that it must not import, or that must not import it.
var (
	LabSignal  func(number int) (handled bool)  // set by package os/signal
	LabStall   func(random uint32) (slept bool) // may let the caller of LabPreempt sleep
	LabExit    func()                           // is called by os.Exit for a code other than 0
	LabAddress uint32                           // IPv4 address of the machine
)

// labGuest calls LabRun, or ends the process.
//
//go:linkname labGuest labguest.start
func labGuest()

// LabRun calls program in the bubble, and never returns. It calls idle whenever all goroutines wait, with the time of the next timer or zero.
// The function idle must not wait for a goroutine.
func LabRun(seed uint64, program func(), idle func(next int64)) {
	if gomaxprocs != 1 {
		throw("virtual time needs GOMAXPROCS=1")
	}
	maps.LabHash = labHash
	lab.order, lab.program = labStream(labMix(seed)), labStream(labMix(^seed))
	lab.logs = labStream(labMix(uint64(lab.program)))
	lab.idle = idle
	debug.adaptivestackstart = 0
	startingStackSize = labStackSize
	synctestRun(program)
}

func labBegin(root *g) {
	lab.bubble = root.bubble
	lab.holder.set(root)
}

// LabMain does the rest of runtime.main, apart from what only cgo needs.
func LabMain() {
	doInit(firstmoduledata.inittasks)
	fn := main_main
	fn()
	runExitHooks(0)
	exit(0)
}

func labIdle() {
	b := lab.bubble
	systemstack(func() { // a timer that was stopped or moved must not cost a turn
		b.timers.lock()
		b.timers.adjust(b.now, true)
		b.timers.unlock()
	})
	if next := b.timers.wakeTime(); next == 0 || next > b.now {
		lab.idle(next)
	}
}

//go:nosplit
func labInside() bool { return getg().bubble != nil }

// LabSetClock sets the monotonic clock, unless readings have moved it further, and the difference of the wall clock from it.
func LabSetClock(now, skew int64) { lab.bubble.now, lab.skew = max(now, lab.bubble.now), skew }

// LabSetPreempt lets one of n calls of LabPreempt have an effect, or none if n is zero.
func LabSetPreempt(n uint32) { lab.preempt = n }

// LabNow returns the monotonic clock.
func LabNow() int64 { return lab.bubble.now }

// labWallClock moves the clock by a nanosecond, because two readings differ on a real machine. Programs use them as unique names, divide by
// their difference, or pass it to Ticker.Reset, as syncWatchersLoop of etcd 3.7 does.
func labWallClock() (sec int64, nsec int32, mono int64) {
	if getg().labLogs == 0 {
		lab.stats.ClockReads++
		lab.bubble.now++
	}
	wall := lab.bubble.now + lab.skew
	return wall / 1e9, int32(wall % 1e9), lab.bubble.now
}

// LabBeginLog hides the caller from the run until LabEndLog: its locks let no other goroutine run, its readings do not move the clock, and
// its random numbers, which each loop over a map needs, come from a stream of their own.
func LabBeginLog() { getg().labLogs++ }

func LabEndLog() { getg().labLogs-- }

func LabStatistics() LabStats { return lab.stats }

// LabCounters returns the addresses of the counters that go build -cover adds.
func LabCounters() (from, to uintptr) { return firstmoduledata.covctrs, firstmoduledata.ecovctrs }

// LabStack returns the bounds of the caller's stack.
//
//go:nosplit
func LabStack() (lo, hi uintptr) { return getg().stack.lo, getg().stack.hi }
