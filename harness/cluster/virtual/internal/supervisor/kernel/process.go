//go:build linux && amd64

package kernel

import (
	"slices"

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

	signalfds map[int]tracee.Signals // by descriptor, which may have been closed since
	alarm     *timer
	timers    map[int32]*signalTimer
	timerIDs  int32
	shared    []mapping // nil if unknown
}

// adopt makes a new thread ready. The parent is nil for a command.
func (k *kernel) adopt(traced *tracee.Thread, parent *thread) *thread {
	t, status := &thread{Thread: traced, k: k}, traced.Status()
	t.id = int(status.Number("NSpid", 10))
	if parent != nil {
		t.p, t.user = parent.p, parent.user
	}
	if int(status.Number("Tgid", 10)) == t.TID {
		pidfd, err := unix.PidfdOpen(t.TID, 0)
		tracee.Check("pidfd_open", err)
		t.p = &process{pid: t.TID, id: t.id, pidfd: pidfd, timers: map[int32]*signalTimer{}}
		if parent != nil {
			t.p.program, t.p.signalfds, t.p.shared = parent.p.program, parent.p.signalfds, parent.p.shared
		}
		k.processes = append(k.processes, t.p)
	}
	t.p.threads, k.threads[t.TID], k.ready = append(t.p.threads, t), t, append(k.ready, t)
	return t
}

func clone(t *thread, a args) outcome {
	const namespaces = unix.CLONE_NEWCGROUP | unix.CLONE_NEWIPC | unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWPID |
		unix.CLONE_NEWUSER | unix.CLONE_NEWUTS
	if a[0]&(namespaces|unix.CLONE_UNTRACED) != 0 {
		return t.refuse("a process in a new namespace, or without a tracer", unix.EPERM)
	}
	return pass
}

func (t *thread) cloned(vfork bool) {
	k, tid := t.k, t.Child()
	if !k.early[tid] {
		tracee.WaitFor(tid)
	}
	delete(k.early, tid)
	child := k.adopt(&tracee.Thread{TID: tid}, t)
	if a := t.Args(); t.number == unix.SYS_CLONE && a[0]&unix.CLONE_CHILD_CLEARTID != 0 {
		child.idWord = a[3]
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
	t.dead, t.waiting = true, false
	delete(t.k.threads, t.TID)
	t.k.ready, t.p.threads = without(t.k.ready, t), without(t.p.threads, t)
}

// becomeFirst follows an exec by another thread than the first, whose place it takes (ptrace(2), "execve(2) under ptrace").
func (t *thread) becomeFirst() {
	t.k.threads[t.p.pid].remove(0)
	delete(t.k.threads, t.TID)
	t.TID, t.id, t.k.threads[t.p.pid] = t.p.pid, t.p.id, t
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
	if t.p.id == 1 { // its end would wait for that of all others
		t.p.command.exit(int(a[0] & 0xff))
	}
	return pass
}

func setIDWord(t *thread, a args) outcome {
	t.idWord = a[0]
	return pass
}

// ended follows the end of the thread that ran.
func (t *thread) ended(status unix.WaitStatus) {
	p := t.p
	t.remove(status)
	if t.number != unix.SYS_EXIT || status.Signaled() || len(p.threads) == 0 {
		p.reap()
		t.k.noticeSignals()
		return
	}
	t.k.wakeJoiners()
	if first := p.threads[0]; len(p.threads) == 1 && first.number == unix.SYS_EXIT {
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
		if (len(p.threads) > 0 || p.status.Signal() == unix.SIGKILL) && !k.killing && !p.doomed {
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
	result := t.real(a[0], a[1], a[2]|unix.WNOHANG, 0)
	if result > 0 {
		tracee.Offer(t, a[3], unix.Rusage{})
	}
	if result != 0 || a[2]&unix.WNOHANG != 0 {
		return result
	}
	return t.untilChild()
}

func waitid(t *thread, a args) outcome {
	place := a[2]
	if place == 0 {
		place = t.scratch()
	}
	result := t.real(a[0], a[1], place, a[3]|unix.WNOHANG, 0)
	if result != 0 {
		return result
	}
	tracee.Offer(t, a[4], unix.Rusage{})
	if tracee.Get[int32](t, place) != 0 || a[3]&unix.WNOHANG != 0 {
		return 0
	}
	return t.untilChild()
}

// scratch returns the address of 128 bytes on the stack that the program does not use: those below the red zone of the System V ABI.
func (t *thread) scratch() uint64 { return t.Regs.Rsp&^15 - 256 }

func (t *thread) untilChild() outcome {
	if t.interrupted() {
		return t.interrupt()
	}
	return t.wait()
}
