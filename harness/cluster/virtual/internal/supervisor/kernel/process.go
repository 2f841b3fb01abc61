//go:build linux && amd64

package kernel

import (
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

type process struct {
	pid, id int // as the supervisor sees it, and in the service
	pidfd   int
	program string
	threads []*thread
	command *command // nil unless the lab has started it
	vforked *thread  // waits for the exec or the end of this process
	stopped bool     // by a signal
	doomed  bool     // it has ordered a SIGKILL for later
	status  unix.WaitStatus
	used    int64 // CPU time that programs see

	measured time.Duration // real CPU time; see measureBusyPeriod

	signalfds map[descriptor]tracee.Signals // they may have been closed since
	alarm     *timer
	timers    map[int32]*signalTimer
	timerIDs  int32
	shared    []mapping               // nil if unknown
	aio       map[pointer]*aioContext // by id; neither a child nor a new program has them
}

// adopt makes a new thread ready. The parent is nil for a command.
func (k *kernel) adopt(traced *tracee.Thread, parent *thread) *thread {
	status := traced.Status()
	t := &thread{Thread: traced, k: k, id: int(status.Number("NSpid", 10))}
	if parent != nil {
		t.p = parent.p
		t.user = parent.user
		t.priorities = parent.priorities
	}

	beginsProcess := int(status.Number("Tgid", 10)) == t.TID
	if beginsProcess {
		pidfd, err := unix.PidfdOpen(t.TID, 0)
		tracee.Check("pidfd_open", err)
		t.p = &process{pid: t.TID, id: t.id, pidfd: pidfd, timers: map[int32]*signalTimer{}}
		if parent != nil {
			t.p.program = parent.p.program
			t.p.signalfds = parent.p.signalfds
			t.p.shared = parent.p.shared
		}
		k.processes = append(k.processes, t.p)
	}

	t.p.threads = append(t.p.threads, t)
	k.threads[t.TID] = t
	k.ready = append(k.ready, t)
	return t
}

// threadByID returns the thread that has this id in the service, or nil.
func (k *kernel) threadByID(id int) *thread {
	for _, p := range k.processes {
		for _, t := range p.threads {
			if t.id == id {
				return t
			}
		}
	}
	return nil
}

func clone(t *thread, a args) outcome {
	flags := a[0].Ulong()

	const namespaces = unix.CLONE_NEWCGROUP | unix.CLONE_NEWIPC | unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWPID |
		unix.CLONE_NEWUSER | unix.CLONE_NEWUTS
	if flags&(namespaces|unix.CLONE_UNTRACED) != 0 {
		return t.refuse("a process in a new namespace, or without a tracer", unix.EPERM)
	}
	return pass
}

// idWordOfClone returns the word that the kernel will clear at the end of the child, or zero.
func idWordOfClone(a args) pointer {
	flags := a[0].Ulong()
	childIDAt := a[3].Pointer()

	if flags&unix.CLONE_CHILD_CLEARTID == 0 {
		return 0
	}
	return childIDAt
}

func (t *thread) cloned(vfork bool) {
	k := t.k
	tid := t.Child()
	if !k.early[tid] {
		tracee.WaitFor(tid)
	}
	delete(k.early, tid)

	child := k.adopt(&tracee.Thread{TID: tid}, t)
	if t.number == unix.SYS_CLONE {
		child.idWord = idWordOfClone(t.Args())
	}

	if vfork {
		child.p.vforked = t
	} else {
		k.ready = append(k.ready, t)
	}
}

// noteOther takes the news about a thread that was not running.
func (k *kernel) noteOther(tid int, status unix.WaitStatus) {
	switch t := k.threads[tid]; {
	case t != nil && !status.Stopped():
		t.remove(status)
	case t == nil && status.Stopped():
		k.early[tid] = true
	default:
		tracee.Fail("a process was disturbed from outside of the run (status %#x)", int(status))
	}
}

// remove forgets a dead thread. Threads die in any order, so nothing here may depend on it.
func (t *thread) remove(status unix.WaitStatus) {
	if t.TID == t.p.pid {
		t.p.status = status
	}
	t.unwatch()
	t.endCall()

	t.dead = true
	t.waiting = false
	delete(t.k.threads, t.TID)
	t.k.ready = without(t.k.ready, t)
	t.p.threads = without(t.p.threads, t)
}

// becomeFirst follows an exec by another thread than the first, whose place it takes (ptrace(2), "execve(2) under ptrace").
func (t *thread) becomeFirst() {
	t.k.threads[t.p.pid].remove(0)
	delete(t.k.threads, t.TID)

	t.TID = t.p.pid
	t.id = t.p.id
	t.k.threads[t.TID] = t
}

// exitThread holds the first thread of a process until it is the last, because the kernel would not report its end before.
func exitThread(t *thread, a args) outcome {
	if len(t.p.threads) == 1 {
		return exitProcess(t, a)
	}
	if t.TID != t.p.pid {
		return pass
	}

	if t.idWord != 0 {
		t.SetMask(tracee.All)
		tracee.Put[uint32](t, t.idWord, 0)
		t.idWord = 0
		t.k.wakeJoiners()
	}
	return t.wait()
}

func exitProcess(t *thread, a args) outcome {
	status := a[0].Int()

	if t.p.id == 1 { // its end would wait for that of all others
		t.p.command.exit(int(status & 0xff))
	}
	return pass
}

func setIDWord(t *thread, a args) outcome {
	t.idWord = a[0].Pointer()
	return pass
}

// ended follows the end of the thread that ran.
func (t *thread) ended(status unix.WaitStatus) {
	p := t.p
	t.remove(status)

	endsProcess := t.number != unix.SYS_EXIT || status.Signaled() || len(p.threads) == 0
	if endsProcess {
		p.reap()
		t.k.noticeSignals()
		return
	}

	t.k.wakeJoiners()
	if first := p.threads[0]; len(p.threads) == 1 && first.number == unix.SYS_EXIT { // see exitThread
		first.wake()
	}
}

// reap waits for the threads of a process that is dying.
func (p *process) reap() {
	for len(p.threads) > 0 {
		t := p.threads[len(p.threads)-1]
		t.remove(tracee.WaitFor(t.TID))
	}
}

// bury forgets the processes that have ended, and reports whether there were any.
func (k *kernel) bury() (buried bool) {
	for _, p := range slices.Clone(k.processes) {
		if len(p.threads) > 0 && !p.threads[0].Killed() {
			continue
		}

		wasKilled := len(p.threads) > 0 || p.status.Signal() == unix.SIGKILL
		killExpected := k.killing || p.doomed
		if wasKilled && !killExpected {
			tracee.Fail("%s %s", p.program, protocol.KilledOutside)
		}

		buried = true
		p.reap()
		tracee.Close(p.pidfd)
		k.processes = without(k.processes, p)
		p.releaseParent()
		p.alarm.stop()
		p.deleteTimers()

		if p.command != nil && p.status.Signaled() {
			p.command.exit(128 + int(p.status.Signal()))
		} else if p.command != nil {
			p.command.exit(p.status.ExitStatus())
		}
	}
	return buried
}

func (p *process) releaseParent() {
	if t := p.vforked; t != nil && !t.dead {
		t.k.ready = append(t.k.ready, t)
	}
	p.vforked = nil
}

func wait4(t *thread, a args) outcome {
	child := a[0].Int()
	statusAt := a[1].Pointer()
	options := a[2].Uint()
	usageAt := a[3].Pointer()

	result := t.real(argument(child), argument(statusAt), argument(options|unix.WNOHANG), 0)
	if result > 0 {
		tracee.Offer(t, usageAt, unix.Rusage{})
	}

	if result != 0 || options&unix.WNOHANG != 0 {
		return result
	}
	return t.untilChild()
}

func waitid(t *thread, a args) outcome {
	kind := a[0].Int()
	child := a[1].Int()
	infoAt := a[2].Pointer()
	options := a[3].Uint()
	usageAt := a[4].Pointer()

	if infoAt == 0 {
		infoAt = t.scratch()
	}
	result := t.real(argument(kind), argument(child), argument(infoAt), argument(options|unix.WNOHANG), 0)
	if result != 0 {
		return result
	}
	tracee.Offer(t, usageAt, unix.Rusage{})

	foundChild := tracee.Get[int32](t, infoAt) != 0 // si_signo
	if foundChild || options&unix.WNOHANG != 0 {
		return 0
	}
	return t.untilChild()
}

// scratch returns the address of 128 bytes on the stack that the program does not use: those below the red zone of the System V ABI.
func (t *thread) scratch() pointer { return pointer(t.Regs.Rsp&^15 - 256) }

func (t *thread) untilChild() outcome {
	if t.interrupted() {
		return t.interrupt()
	}
	return t.wait()
}
