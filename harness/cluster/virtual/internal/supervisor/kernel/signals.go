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
			awaitsChild := t.inCall && (t.number == unix.SYS_WAIT4 || t.number == unix.SYS_WAITID)
			if deaths && awaitsChild {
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
func (t *thread) interruptedUnder(maskAt pointer) bool {
	pending := t.pending()
	if pending != 0 && maskAt != 0 {
		pending &^= tracee.Get[tracee.Signals](t, maskAt)
	} else if pending != 0 {
		pending &^= t.Mask()
	}
	if pending == 0 {
		return false
	}

	// The kernel queues all signals for a traced thread, also those that will have no effect.
	status := t.Status()
	ignored := tracee.Signals(status.Number("SigIgn", 16))
	caught := tracee.Signals(status.Number("SigCgt", 16))
	if t.p.id == 1 { // pid_namespaces(7)
		return pending&caught != 0
	}

	byDefault := pending &^ caught &^ ignored
	if byDefault&stopping != 0 { // the thread takes the signal after its call, unless SIGCONT has removed it
		t.stopBy(byDefault & stopping)
	}

	runsHandler := pending&caught&^ignored != 0
	endsProcess := byDefault&^(harmless|stopping) != 0
	return runsHandler || endsProcess
}

const reportOfStop = "the report of a stopped process to its parent"

// stopBy stops the process. For SIGSTOP, sendSignal has named the limit if a program was the sender. The others stop only without a handler.
func (t *thread) stopBy(signals tracee.Signals) {
	t.p.stopped = true
	if !signals.Has(unix.SIGSTOP) {
		t.k.Ignore(reportOfStop)
	}
}

// endBySignal ends a call that Linux never restarts after a handler. With the mask of the call, only the kernel can deliver the signal.
func (t *thread) endBySignal(maskAt pointer) outcome {
	if maskAt == 0 {
		return failure(unix.EINTR)
	}

	const maskSize = 8
	return t.instead(unix.SYS_RT_SIGSUSPEND, argument(maskAt), maskSize)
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
	fromKernel := info.Code > 0
	isFault := fromKernel && tracee.SetOf(unix.SIGSEGV, unix.SIGILL, unix.SIGBUS, unix.SIGFPE, unix.SIGTRAP, unix.SIGSYS).Has(signal)

	switch {
	case signal == unix.SIGCHLD && fromKernel:
		info.Times = [2]uint64{}
		t.SetInfo(info)
	case t.p.id == 1 && isFault && byDefault(): // when it is traced, process 1 survives its crash
		t.p.command.exit(128 + int(signal))
	case stopping.Has(signal) && byDefault():
		if t.p.id != 1 {
			t.stopBy(tracee.SetOf(signal))
		}
		return
	}
	t.Signal = signal
}

// kill is also rt_sigqueueinfo and pidfd_send_signal.
func kill(t *thread, a args) outcome {
	signal := unix.Signal(a[1].Int())

	return t.sendSignal(signal, nil)
}

func tkill(t *thread, a args) outcome {
	target := a[0].Int()
	signal := unix.Signal(a[1].Int())

	return t.sendSignal(signal, &target)
}

// tgkill is also rt_tgsigqueueinfo.
func tgkill(t *thread, a args) outcome {
	target := a[1].Int()
	signal := unix.Signal(a[2].Int())

	return t.sendSignal(signal, &target)
}

// sendSignal executes a call that sends a signal to the thread with an id, or without an id to processes.
func (t *thread) sendSignal(signal unix.Signal, threadID *int32) outcome {
	if signal == 0 {
		return pass
	}

	k := t.k
	k.killing = signal == unix.SIGKILL
	defer func() { k.killing = false }()

	result := t.real()
	if signal == unix.SIGSTOP {
		k.Ignore(reportOfStop)
	}

	if threadID == nil || signal == unix.SIGKILL {
		k.noticeSignals()
	} else if target := k.threadByID(int(*threadID)); target != nil {
		target.signalled()
	}
	return result
}

func pause(t *thread, _ args) outcome { return t.untilSignal(0) }

func sigsuspend(t *thread, a args) outcome {
	maskAt := a[0].Pointer()

	return t.untilSignal(maskAt)
}

func (t *thread) untilSignal(maskAt pointer) outcome {
	if t.interruptedUnder(maskAt) {
		return t.endBySignal(maskAt)
	}
	return t.wait()
}

func sigtimedwait(t *thread, a args) outcome {
	wantedAt := a[0].Pointer()
	infoAt := a[1].Pointer()
	timeoutAt := a[2].Pointer()

	t.maySignal = true // the kernel may have sent one during a call, such as SIGPIPE
	if t.pending()&tracee.Get[tracee.Signals](t, wantedAt) == 0 {
		if t.expired(t.timespec(timeoutAt)) {
			return failure(unix.EAGAIN)
		}
		return t.untilSignal(0)
	}

	result := t.real()
	if result > 0 && infoAt != 0 {
		info := tracee.Get[tracee.Info](t, infoAt)
		if result == outcome(unix.SIGCHLD) {
			info.Times = [2]uint64{}
		}
		t.p.noteTimerSignal(&info)
		tracee.Put(t, infoAt, info)
	}
	return result
}

func signalfd(t *thread, a args) outcome {
	wantedAt := a[1].Pointer()

	fd := t.real()
	if fd >= 0 {
		known := map[descriptor]tracee.Signals{} // the old map may belong to the parent
		maps.Copy(known, t.p.signalfds)
		known[descriptor(fd)] = tracee.Get[tracee.Signals](t, wantedAt)
		t.p.signalfds = known
	}
	return fd
}

// hasSignalAt reports whether a descriptor is a signalfd that is ready. The kernel answers that only to the process that has the signal.
func (t *thread) hasSignalAt(fd descriptor) bool {
	if wanted := t.p.signalfds[fd]; wanted == 0 || wanted&t.pending() == 0 {
		return false
	}

	kind, _ := os.Readlink(t.Proc("fd/" + strconv.Itoa(int(fd)))) // it may have been closed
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
