//go:build linux && amd64

package kernel

import (
	"math"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// This file has the timers of timer_create(2).

// sigevent is the beginning of that struct.
type sigevent struct {
	value                  uint64
	signal, how, thread, _ int32
}

const (
	notifyNever, notifyThread = 1, 4 // SIGEV_NONE, SIGEV_THREAD_ID
	fromTimer                 = -2   // SI_TIMER
)

// signalTimer has at most one signal in the queue. The expirations that come before a thread takes it are its overrun (timer_getoverrun(2)).
type signalTimer struct {
	timer
	p      *process
	id     int32
	notice sigevent

	queued  bool
	missed  int32 // the overrun of the signal in the queue
	overrun int32 // that of the signal that a thread has taken last
}

func timerCreate(t *thread, a args) outcome {
	clock := a[0].Int()
	noticeAt := a[1].Pointer()
	idAt := a[2].Pointer()

	p := t.p
	id := p.timerIDs
	e := sigevent{value: uint64(id), signal: int32(unix.SIGALRM)}
	if noticeAt != 0 {
		e = tracee.Get[sigevent](t, noticeAt)
	}
	if isCPU(clock) {
		t.k.Ignore(cpuTimer)
		e.how = notifyNever
	}
	if e.how != notifyNever && (e.signal < 1 || e.signal > 64) {
		return failure(unix.EINVAL)
	}

	tracee.Put(t, idAt, id)
	p.timerIDs++
	p.doomed = p.doomed || unix.Signal(e.signal) == unix.SIGKILL

	m := &signalTimer{p: p, id: id, notice: e}
	m.timer = timer{k: t.k, clock: clock, fire: m.expire}
	p.timers[id] = m
	return 0
}

// target returns a thread in whose queue the signal appears, or nil.
func (m *signalTimer) target() *thread {
	i := slices.IndexFunc(m.p.threads, func(t *thread) bool { return m.notice.how != notifyThread || t.id == int(m.notice.thread) })
	if i < 0 || m.notice.how == notifyNever {
		return nil
	}
	return m.p.threads[i]
}

func (m *signalTimer) expire(count int64) {
	target := m.target()
	if target == nil {
		return
	}

	m.lookAtQueue()
	if m.queued {
		m.missed = int32(min(int64(m.missed)+count, math.MaxInt32))
		for _, signals := range m.p.signalfds {
			if signals.Has(unix.Signal(m.notice.signal)) {
				m.k.Ignore("the overrun of a timer in a signalfd")
			}
		}
		return
	}

	if m.collides() {
		m.k.Ignore("a timer that shares its signal with another")
	}

	m.queued = true
	m.missed = int32(min(count-1, math.MaxInt32))
	info := tracee.Info{Signal: m.notice.signal, Code: fromTimer, Sender: m.id, User: m.missed, Value: m.notice.value}
	pid, signal := uintptr(m.p.pid), uintptr(m.notice.signal)

	// The calls fail only if the queue is full.
	if m.notice.how == notifyThread {
		_, _, _ = unix.RawSyscall6(unix.SYS_RT_TGSIGQUEUEINFO, pid, uintptr(target.TID), signal, uintptr(unsafe.Pointer(&info)), 0, 0)
		target.signalled()
	} else {
		_, _, _ = unix.RawSyscall(unix.SYS_RT_SIGQUEUEINFO, pid, signal, uintptr(unsafe.Pointer(&info)))
		m.k.noticeSignals()
	}
}

// collides reports whether the signal would get lost, because the queue contains the same one from another timer. Linux queues one for each
// timer. But the supervisor sends it as a process does, and then a queue takes each signal below SIGRTMIN only once (signal(7)).
func (m *signalTimer) collides() bool {
	const firstRealTime = 32
	if m.notice.signal >= firstRealTime {
		return false
	}

	ownQueue := m.notice.how == notifyThread
	for _, other := range m.p.timers {
		sameQueue := ownQueue == (other.notice.how == notifyThread) && other.target() == m.target()
		if other.queued && other.notice.signal == m.notice.signal && sameQueue {
			return m.target().Pending(!ownQueue).Has(unix.Signal(m.notice.signal))
		}
	}
	return false
}

// lookAtQueue notices that a thread has taken the signal in a way that shows the supervisor no siginfo_t, as from a signalfd.
func (m *signalTimer) lookAtQueue() {
	target := m.target()
	if m.queued && target != nil && !target.Pending(m.notice.how != notifyThread).Has(unix.Signal(m.notice.signal)) {
		m.taken()
	}
}

func (m *signalTimer) taken() {
	m.queued = false
	m.overrun = m.missed
}

// noteTimerSignal completes a signal that a thread takes now, and reports whether it comes from a timer.
func (p *process) noteTimerSignal(info *tracee.Info) bool {
	m := p.timers[info.Sender]
	if info.Code != fromTimer || m == nil {
		return false
	}

	m.taken()
	info.User = m.overrun
	return true
}

func (t *thread) timer(id int32) *signalTimer {
	m := t.p.timers[id]
	if m == nil {
		panic(unix.EINVAL)
	}
	return m
}

// timerSettime also clears the overrun, as common_timer_set in kernel/time/posix-timers.c does.
func timerSettime(t *thread, a args) outcome {
	id := a[0].Int()
	flags := a[1].Uint()
	newAt := a[2].Pointer()
	oldAt := a[3].Pointer()

	m := t.timer(id)
	m.missed = 0
	m.overrun = 0
	return t.reset(&m.timer, flags, newAt, oldAt)
}

func timerGettime(t *thread, a args) outcome {
	id := a[0].Int()
	settingAt := a[1].Pointer()

	tracee.Put(t, settingAt, t.timer(id).setting(nanosecond))
	return 0
}

func timerOverrun(t *thread, a args) outcome {
	id := a[0].Int()

	m := t.timer(id)
	m.lookAtQueue()
	return outcome(m.overrun)
}

func timerDelete(t *thread, a args) outcome {
	id := a[0].Int()

	t.timer(id).stop()
	delete(t.p.timers, id)
	return 0
}

func (p *process) deleteTimers() {
	for _, m := range p.timers {
		m.stop()
	}
	clear(p.timers)
}
