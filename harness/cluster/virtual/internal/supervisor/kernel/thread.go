//go:build linux && amd64

package kernel

import (
	"math"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
	"raftlab/internal/virtual/machine"
)

// thread is ready, waits for something, or is the one that runs.
type thread struct {
	*tracee.Thread
	k  *kernel
	p  *process
	id int // in the service
	user
	priorities priorities
	used       int64   // CPU time that programs see
	idWord     pointer // that the kernel clears at its end

	dead, waiting bool
	maySignal     bool  // a signal may be pending
	spins         bool  // it is parked in a loop
	rounds        int   // calls that have achieved nothing since the last one that has
	busy          int64 // calls since it has last waited, or moved bytes of a file
	watch         []unix.PollFd
	call
}

// call is the state of a system call. A handler is asked again after each wait, so it keeps here what it has done.
type call struct {
	inCall  bool
	atEntry bool // the kernel has not yet executed or skipped it
	number  uint64
	args    args

	deadline, retry *event
	tries           int
	progress        int // bytes
	woken           bool
	yields          bool // the thread naps after it
	lockHolder      int  // the id of the process for whose lock of a file it has waited long, or zero
	futex           futexWait
	sync            syncWait
	pipe            pipeWait
}

type (
	args       = tracee.Args
	argument   = tracee.Argument
	pointer    = tracee.Pointer
	descriptor = tracee.FD
)

// handler answers a call. It may panic with an error number, which then is the result.
type handler func(*thread, args) outcome

// outcome is the result of a call, a negative error number, or one of the constants.
type outcome int64

const (
	pass  outcome = math.MinInt64 + iota // the kernel executes the call now, and will not wait
	waits                                // the handler is asked again when the thread is woken
	gone                                 // the thread has ended
)

func failure(err unix.Errno) outcome { return -outcome(err) }

// restart makes the kernel repeat the call after the handler of a signal, if that has SA_RESTART (ERESTARTSYS in linux/errno.h).
const restart = outcome(-512)

// callCost is the time of a call, with the computing before it. A thread that never waits gets slower, up to callCostMax, so that a loop
// around a call that achieves nothing costs less real time.
const callCost, callCostMax = 2 * microsecond, 200 * microsecond

// runSlice runs the thread until it must wait, or until the seed takes the core from it.
func (t *thread) runSlice() {
	k := t.k
	end := k.now + sliceMax

	for {
		if t.p.stopped {
			t.waiting = true
			return
		}
		if t.inCall && !t.answer() {
			return
		}
		if t.run(unix.PTRACE_CONT) != atCall {
			return
		}

		t.beginCall()
		if k.now > end || k.preempts() {
			t.preempt()
			return
		}
	}
}

// beginCall notes the call at which the thread has stopped, and lets its time pass.
func (t *thread) beginCall() {
	k := t.k
	t.inCall = true
	t.number = t.Regs.Orig_rax
	t.args = t.Args()

	t.busy++
	cost := min(callCost+t.busy, callCostMax)
	k.now += cost
	t.used += cost
	t.p.used += cost

	// Almost any difference between two runs soon shows in one of these.
	k.hash = machine.Mix(k.hash, uint64(t.id), uint64(k.now), t.number, t.Regs.Rip, t.Regs.Rsp)
}

func (k *kernel) preempts() bool { return k.page.Preempt > 0 && k.random.Int64N(k.page.Preempt) == 0 }

// preempt takes the core from the thread. On a busy machine, it then loses time. Stalls take at most a tenth of all time.
func (t *thread) preempt() {
	k := t.k
	if k.page.Stall == 0 || k.now < k.nextStall {
		k.ready = append(k.ready, t)
		return
	}

	lost := 1 + k.random.Int64N(k.page.Stall)
	k.nextStall = k.now + 10*lost
	t.rest(lost)
}

// answer attends to the call, and reports whether the thread goes on.
func (t *thread) answer() bool {
	result := t.handle()
	if result == waits || result == gone {
		return false
	}

	if result == pass && !t.atEntry { // it makes the call anew
		t.Regs.Rip -= tracee.CallSize
		t.Regs.Rax = t.number
		t.Regs.Orig_rax = tracee.NoCall
	} else if result != pass {
		t.Regs.Rax = uint64(result)
		if t.atEntry {
			t.Regs.Orig_rax = tracee.NoCall
		}
	}

	yields := t.yields
	t.endCall()

	switch {
	case result == restart || result == failure(unix.EINTR): // no other thread may take the signal first
		return true
	case yields:
		t.nap()
	case result != pass && t.k.preempts(): // the moment after a call matters too: it may have woken another thread
		t.preempt()
	default:
		return true
	}
	return false
}

func (t *thread) handle() (result outcome) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case unix.Errno:
			result = failure(cause)
		case outcome:
			result = cause
		default:
			panic(cause)
		}
	}()

	if t.Regs.Cs != longMode {
		tracee.Fail("%s runs code of 32 bits; use containers", t.p.program)
	}
	missing := t.missingFile(t.number, t.args)
	if missing != "" {
		return t.refuseFile(missing)
	}

	if t.number < callsMax && table[t.number].handle != nil {
		return table[t.number].handle(t, t.args)
	}
	return t.refuse(describeCall(t.number), unix.ENOSYS)
}

func (t *thread) refuse(what string, err unix.Errno) outcome {
	t.k.Refuse(what)
	return failure(err)
}

func (t *thread) endCall() {
	t.k.cancel(t.deadline)
	t.k.cancel(t.retry)
	if t.futex.active {
		t.k.futexes = without(t.k.futexes, t)
	}
	if t.pipe.active {
		tracee.Close(t.pipe.reader)
	}
	t.call = call{number: t.number}
}

// real lets the kernel execute the call now, with other first arguments if there are any. The call must not wait.
func (t *thread) real(first ...argument) outcome { return t.instead(t.number, first...) }

// instead is real for another call.
func (t *thread) instead(number uint64, first ...argument) outcome {
	if !t.atEntry {
		return outcome(t.inject(number, first...))
	}

	t.Regs.Orig_rax = number
	t.SetArgs(first...)
	if t.run(unix.PTRACE_SYSCALL) != atCall {
		panic(gone)
	}

	t.Regs.Orig_rax = t.number
	t.SetArgs(t.args[:]...)
	return outcome(t.Regs.Rax)
}

func (t *thread) inject(number uint64, first ...argument) int64 {
	mask := t.Mask()
	t.SetMask(tracee.All)
	result := t.Inject(number, first...)
	t.SetMask(mask)

	if t.Stopped {
		t.Stopped = false
		t.p.stopped = true
	}
	return result
}

// interrupt ends a call for which a signal is pending, as Linux does for calls that it can restart.
func (t *thread) interrupt() outcome {
	if t.atEntry { // the kernel restarts only a call that it has begun
		t.instead(unix.SYS_GETPID)
	}
	t.Regs.Orig_rax = t.number
	return restart
}

// A timeout is nanoseconds, or forever.
type timeout struct {
	length int64
	onWall bool
}

var forever = timeout{length: -1}

// timerSlack is how late a timeout may be (PR_SET_TIMERSLACK in prctl(2)).
const timerSlack = 50 * microsecond

// expired starts the timeout of the call when it is first asked, and reports whether it is over.
func (t *thread) expired(d timeout) bool {
	if t.deadline != nil {
		return t.k.now >= t.deadline.at
	}
	if d.length > 0 {
		t.deadline = t.k.after(d.length+t.k.random.Int64N(timerSlack), t.wake)
		t.deadline.onWall = d.onWall
	}
	return d.length == 0
}

// remaining returns what is left of the timeout.
func (t *thread) remaining() int64 {
	if t.deadline == nil {
		return 0
	}
	return max(0, t.deadline.at-t.k.now)
}

// wait holds the thread. It takes over the descriptors, whose events wake it.
func (t *thread) wait(watch ...unix.PollFd) outcome {
	t.waiting = true
	t.rounds = 0
	t.busy = 0

	t.watch = watch
	if len(watch) > 0 {
		t.k.watchers = append(t.k.watchers, t)
	}
	return waits
}

// tryLater holds a call for whose end no descriptor exists, such as that for a lock.
func (t *thread) tryLater() outcome {
	if t.interrupted() {
		return t.interrupt()
	}

	delay := min(100*microsecond<<min(t.tries, 10), 10*millisecond)
	t.k.cancel(t.retry)
	t.retry = t.k.after(delay, t.wake)
	t.tries++
	return t.wait()
}

func (t *thread) wake() {
	if t.waiting {
		t.waiting = false
		t.unwatch()
		t.k.ready = append(t.k.ready, t)
	}
}

func (t *thread) unwatch() {
	if len(t.watch) > 0 {
		closeAll(t.watch)
		t.watch = nil
		t.k.watchers = without(t.k.watchers, t)
	}
}

// idleFree is the number of calls that may achieve nothing before the thread naps.
const idleFree = 4

// inVain notes that a call has achieved nothing, so that the thread probably waits for something in a loop.
func (t *thread) inVain(result outcome) outcome {
	t.rounds++
	t.yields = t.yields || t.rounds > idleFree
	return result
}

// nap lets time pass for a thread that waits in a loop: longer each time, up to a millisecond.
func (t *thread) nap() {
	t.rest(microsecond << min(max(t.rounds-idleFree, 0), 10))
}

// rest keeps the thread from running for a time, whatever happens.
func (t *thread) rest(length int64) {
	t.k.resting++
	t.k.after(length, func() {
		t.k.resting--
		if !t.dead {
			t.k.ready = append(t.k.ready, t)
		}
	})
}
