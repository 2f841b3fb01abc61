//go:build linux && amd64

package kernel

import (
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// stop says where a thread is after it has run.
type stop int

const (
	atCall    stop = iota // at the entry or the exit of a call; see call.atEntry
	elsewhere             // it has ended, or something will make it ready
)

// clockBudget is how often a thread may read the clock between two stops.
const clockBudget = 200

// trapsMax is how often a thread may execute rdtsc between two calls before it naps.
const trapsMax = 20

// run continues the thread until its next call, or with PTRACE_SYSCALL until the end of this one.
func (t *thread) run(request int) stop {
	k := t.k
	dog := watchdog{t: t}
	stamps := 0

	for {
		k.clock.Monotonic = k.now - k.spec.Boot
		k.clock.Wall = k.spec.Boot + k.skew
		k.clock.Budget = clockBudget

		status := t.proceed(request, &dog)
		for t.isFreeLookup(status) {
			status = t.proceed(request, &dog)
		}

		advanced := k.clock.Monotonic + k.spec.Boot - k.now
		k.now += min(max(advanced, 0), millisecond) // a program can write to the page

		switch event := tracee.Event(status); {
		case t.spins:
			t.rounds++
			t.nap()
			return elsewhere

		case !status.Stopped():
			t.ended(status)
			return elsewhere

		case event == unix.PTRACE_EVENT_SECCOMP: // isFreeLookup has loaded the registers
			t.atEntry = true
			return atCall

		case event == unix.PTRACE_EVENT_STOP || status.StopSignal() == tracee.AtCall:
			t.Load()
			t.atEntry = false
			return atCall

		case event == unix.PTRACE_EVENT_EXEC:
			t.executed()

		case event != 0:
			t.cloned(event == unix.PTRACE_EVENT_VFORK)
			return elsewhere

		case t.emulate(status.StopSignal(), &stamps):
			if stamps > trapsMax {
				t.rounds++
				t.nap()
				return elsewhere
			}

		default:
			t.deliver(status.StopSignal())
			if t.p.stopped {
				t.waiting = true
				return elsewhere
			}
		}
	}
}

// proceed returns the next stop, or sets t.spins. PTRACE_EVENT_STOP means a call that has begun to wait, and that has a handler.
func (t *thread) proceed(request int, dog *watchdog) unix.WaitStatus {
	if t.spins { // the loop may go on, which a few steps show sooner than the watchdog
		t.spins = false
		if !t.interrupted() {
			status := t.park()
			if t.spins || status != 0 {
				return status
			}
		}
	}

	// The end of the first thread of a process is reported only after that of all others, and so is an exec.
	const anyThread = -1
	whom := t.TID
	mayEndOthers := t.Signal != 0 || mayEndProcess(t.number)
	if len(t.p.threads) > 1 && mayEndOthers {
		whom = anyThread
	}

	t.k.setTicking(true)
	t.Resume(request)
	for {
		id, status := tracee.Wait(whom)
		switch event := tracee.Event(status); {
		case id == 0:
			whom = anyThread
			dog.tick()
			t.k.setTicking(true) // its sign of life may have stopped the ticks

		case event == unix.PTRACE_EVENT_EXEC && id != t.TID:
			t.becomeFirst()
			return status

		case id != t.TID:
			t.k.noteOther(id, status)

		case event != unix.PTRACE_EVENT_STOP:
			return status

		default: // the watchdog has interrupted the thread
			t.Load()
			if t.waitsForPipe() {
				return status
			}

			computes := request == unix.PTRACE_CONT && t.Regs.Orig_rax == tracee.NoCall
			if computes {
				status = t.park()
				if t.spins || status != 0 {
					return status
				}
			}
			t.Resume(request)
		}
	}
}

func (t *thread) park() (other unix.WaitStatus) {
	t.spins, other = t.Park()
	return other
}

func mayEndProcess(call uint64) bool {
	switch call {
	case unix.SYS_EXIT_GROUP, unix.SYS_EXECVE, unix.SYS_EXECVEAT, unix.SYS_KILL, unix.SYS_TGKILL, unix.SYS_TKILL:
		return true
	}
	return false
}

// The watchdog uses real time, but only to look: what it finds does not depend on when it looks.
var (
	tick = 10 * time.Millisecond
	// firstLook is the CPU time after which it looks whether a thread spins.
	firstLook = 20 * time.Millisecond
)

// LookOften makes the watchdog interrupt a thread thousands of times in a second, for a test.
func LookOften() {
	tick = 300 * time.Microsecond
	firstLook = 0
	tracee.StepsMax = 1 // on a busy machine, each step waits for the scheduler twice
}

// signOfLife is how long the lab hears nothing. It would take a supervisor on a busy machine for stuck.
const signOfLife = 15 * time.Second

// Patience is the real time for which a thread may wait in the real kernel. Tests shorten it.
var Patience = 10 * time.Second

func (k *kernel) setTicking(on bool) {
	if on && !k.ticking {
		k.ticker.Every(int64(tick))
	} else if !on {
		k.ticker.Every(0)
	}
	k.ticking = on
}

// watchdog looks after a thread that does not come back.
type watchdog struct {
	t           *thread
	ticks       int
	began, look time.Duration // CPU time
	asleep      time.Duration
}

func (d *watchdog) tick() {
	t := d.t
	t.k.measureBusyPeriod()

	d.ticks++
	if d.ticks == 1 { // most ticks hit a thread that has just begun
		d.began = tracee.UserTime(t.p.pid)
		d.look = firstLook
		return
	}

	if time.Since(t.k.passed) > signOfLife {
		t.k.await()
	}

	used := tracee.UserTime(t.p.pid) - d.began
	text, _ := tracee.ReadFile(t.Proc("syscall")) // "running", or nothing if the thread has ended
	firstWord, _, _ := strings.Cut(string(text), " ")
	number, err := strconv.ParseUint(firstWord, 10, 64)
	sleepsInCall := err == nil && t.Status().Field("State") == "(sleeping)"
	if sleepsInCall {
		d.asleep += tick
	} else {
		d.asleep = 0
	}

	switch {
	case d.asleep > Patience:
		tracee.Fail("%s waits in the real kernel, in %s; use containers", t.p.program, describeCall(number))
	case used > d.look:
		d.look *= 2
		t.Interrupt()
	case d.asleep == tick && isOpen(number): // see waitsForPipe
		t.Interrupt()
	}
}
