//go:build linux && amd64

package kernel

import (
	"maps"
	"os"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// Signals are real. A held thread does not notice them, except for SIGKILL. So after all that may have sent one, the supervisor looks who
// has got it, and asks the handlers of their calls again.

// The default actions of signal(7) that do not end a process.
var (
	harmless = tracee.SetOf(unix.SIGCHLD, unix.SIGURG, unix.SIGWINCH, unix.SIGCONT)
	stopping = tracee.SetOf(unix.SIGSTOP, unix.SIGTSTP, unix.SIGTTIN, unix.SIGTTOU)
)

// noticeSignals attends to processes that have ended, and to signals for whole processes.
func (k *kernel) noticeSignals() {
	deaths := false
	for k.bury() { // the end of one can kill another: see PR_SET_PDEATHSIG
		deaths = true
	}
	if deaths {
		k.wakeJoiners()
	}
	for _, p := range k.processes {
		// On Linux, a thread that waits for a child gets it before a handler of SIGCHLD in another thread can. Patroni needs that.
		for _, t := range p.threads {
			if deaths && t.inCall && (t.number == unix.SYS_WAIT4 || t.number == unix.SYS_WAITID) {
				t.wake()
				k.urgent = append(k.urgent, t)
			}
		}
		p.noticeSignals()
	}
}

func (p *process) noticeSignals() {
	pending := p.threads[0].Pending(true)
	if pending == 0 {
		return
	}
	p.stopped = p.stopped && !pending.Has(unix.SIGCONT)
	for _, t := range p.threads {
		t.signalled()
	}
	// The first thread that runs gets the signal. Linux prefers the main thread (complete_signal in kernel/signal.c), and Python needs that.
	if i := slices.IndexFunc(p.threads, func(t *thread) bool { return pending&^t.Mask() != 0 }); i >= 0 {
		k := p.threads[i].k
		k.urgent = append(k.urgent, p.threads[i])
	}
}

func (t *thread) signalled() {
	t.maySignal = true
	t.wake()
}

func (t *thread) pending() tracee.Signals {
	if !t.maySignal {
		return 0
	}
	pending := t.Pending(false) | t.Pending(true)
	t.maySignal = pending != 0
	return pending
}

// interrupted reports whether a signal ends the wait of the thread.
func (t *thread) interrupted() bool { return t.interruptedUnder(0) }

// interruptedUnder takes the address of the mask of the call, or zero.
func (t *thread) interruptedUnder(mask uint64) bool {
	pending := t.pending()
	if pending != 0 && mask != 0 {
		pending &^= tracee.Get[tracee.Signals](t, mask)
	} else if pending != 0 {
		pending &^= t.Mask()
	}
	if pending == 0 {
		return false
	}
	// The kernel queues all signals for a traced thread, also those that will have no effect.
	status := t.Status()
	ignored, caught := tracee.Signals(status.Number("SigIgn", 16)), tracee.Signals(status.Number("SigCgt", 16))
	if t.p.id == 1 { // pid_namespaces(7)
		return pending&caught != 0
	}
	if pending&stopping&^caught&^ignored != 0 { // the thread takes the signal after its call, unless SIGCONT has removed it
		t.p.stopped = true
	}
	return pending&^ignored&^((harmless|stopping)&^caught) != 0
}

// endBySignal ends a call that Linux never restarts after a handler. With the mask of the call, only the kernel can deliver the signal.
func (t *thread) endBySignal(mask uint64) outcome {
	if mask == 0 {
		return failure(unix.EINTR)
	}
	return t.instead(unix.SYS_RT_SIGSUSPEND, mask, 8)
}

// deliver passes on the signal for which the thread has stopped.
func (t *thread) deliver(signal unix.Signal) {
	info := t.Info()
	if t.p.noteTimerSignal(&info) {
		t.SetInfo(info)
	}
	byDefault := func() bool {
		status := t.Status()
		return !tracee.Signals(status.Number("SigCgt", 16) | status.Number("SigIgn", 16)).Has(signal)
	}
	faults := tracee.SetOf(unix.SIGSEGV, unix.SIGILL, unix.SIGBUS, unix.SIGFPE, unix.SIGTRAP, unix.SIGSYS)
	switch {
	case signal == unix.SIGCHLD && info.Code > 0:
		info.Times = [2]uint64{}
		t.SetInfo(info)
	case t.p.id == 1 && faults.Has(signal) && info.Code > 0 && byDefault(): // when it is traced, process 1 survives its crash
		t.p.command.exit(128 + int(signal))
	case stopping.Has(signal) && byDefault():
		t.p.stopped = t.p.id != 1
		return
	}
	t.Signal = signal
}

// kill is each call that sends a signal. It takes the indexes of the arguments with the signal and with the thread, which may be -1.
func kill(signal, target int) handler {
	return func(t *thread, a args) outcome {
		sent := unix.Signal(int32(a[signal]))
		if sent == 0 {
			return pass
		}
		t.k.killing = sent == unix.SIGKILL
		defer func() { t.k.killing = false }()
		result := t.real()
		if sent == unix.SIGSTOP {
			t.k.Ignore("the report of a stopped process to its parent")
		}
		if target < 0 || sent == unix.SIGKILL {
			t.k.noticeSignals()
			return result
		}
		for _, p := range t.k.processes {
			if i := slices.IndexFunc(p.threads, func(other *thread) bool { return other.id == int(int32(a[target])) }); i >= 0 {
				p.threads[i].signalled()
			}
		}
		return result
	}
}

func (t *thread) untilSignal(mask uint64) outcome {
	if t.interruptedUnder(mask) {
		return t.endBySignal(mask)
	}
	return t.wait()
}

func sigtimedwait(t *thread, a args) outcome {
	t.maySignal = true // the kernel may have sent one during a call, such as SIGPIPE
	switch {
	case t.pending()&tracee.Get[tracee.Signals](t, a[0]) != 0:
		result := t.real()
		if result > 0 && a[1] != 0 {
			info := tracee.Get[tracee.Info](t, a[1])
			if result == outcome(unix.SIGCHLD) {
				info.Times = [2]uint64{}
			}
			t.p.noteTimerSignal(&info)
			tracee.Put(t, a[1], info)
		}
		return result
	case t.expired(t.timespec(a[2])):
		return failure(unix.EAGAIN)
	}
	return t.untilSignal(0)
}

func signalfd(t *thread, a args) outcome {
	fd := t.real()
	if fd >= 0 {
		known := map[int]tracee.Signals{} // the old map may belong to the parent
		maps.Copy(known, t.p.signalfds)
		known[int(fd)] = tracee.Get[tracee.Signals](t, a[1])
		t.p.signalfds = known
	}
	return fd
}

// hasSignalAt reports whether a descriptor is a signalfd that is ready. The kernel answers that only to the process that has the signal.
func (t *thread) hasSignalAt(fd int) bool {
	if wanted := t.p.signalfds[fd]; wanted == 0 || wanted&t.pending() == 0 {
		return false
	}
	kind, _ := os.Readlink(t.Proc("fd/" + strconv.Itoa(fd))) // it may have been closed
	return kind == "anon_inode:[signalfd]"
}

// maySignalfd reports whether some signalfd of the process may be ready.
func (t *thread) maySignalfd() bool {
	var wanted tracee.Signals
	for _, signals := range t.p.signalfds {
		wanted |= signals
	}
	return wanted != 0 && wanted&t.pending() != 0
}
