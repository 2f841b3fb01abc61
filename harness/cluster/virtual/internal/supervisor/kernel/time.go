//go:build linux && amd64

package kernel

import (
	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/mirror"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

func isWall(clock int32) bool {
	return clock == unix.CLOCK_REALTIME || clock == unix.CLOCK_REALTIME_COARSE || clock == unix.CLOCK_REALTIME_ALARM ||
		clock == unix.CLOCK_TAI
}

func isCPU(clock int32) bool {
	return clock < 0 || clock == unix.CLOCK_PROCESS_CPUTIME_ID || clock == unix.CLOCK_THREAD_CPUTIME_ID
}

// reading returns what a clock shows.
func (t *thread) reading(clock int32) int64 {
	switch {
	case clock > unix.CLOCK_TAI:
		panic(unix.EINVAL)
	case isCPU(clock):
		return t.p.used
	case isWall(clock):
		t.k.clock.WallReads++
		return t.k.wall()
	}
	return t.k.now - t.k.spec.Boot
}

// duration reads a timespec, or with the unit of a microsecond a timeval. A null pointer means forever.
func (t *thread) duration(address uint64, unit int64) timeout {
	if address == 0 {
		return forever
	}
	v := tracee.Get[[2]int64](t, address)
	if v[0] < 0 || v[1] < 0 || unit == 1 && v[1] >= second {
		panic(unix.EINVAL)
	}
	const secondsMax = 1 << 32 // keeps sums from overflowing
	return timeout{length: min(v[0], secondsMax)*second + min(v[1], secondsMax)*unit}
}

func (t *thread) timespec(address uint64) timeout { return t.duration(address, 1) }

// until turns a time of a clock into a timeout.
func (t *thread) until(at timeout, clock int32) timeout {
	if at == forever {
		return forever
	}
	return timeout{length: max(1, at.length-t.reading(clock)), onWall: isWall(clock)}
}

func milliseconds(v uint64) timeout {
	return timeout{length: max(forever.length, int64(int32(v))*millisecond)}
}

// A program asks the kernel for the time only if it has read the clock many times without a call, or does not use the vDSO.

func clockGettime(t *thread, a args) outcome {
	tracee.Put(t, a[1], unix.NsecToTimespec(t.reading(int32(a[0]))))
	if isCPU(int32(a[0])) {
		return 0
	}
	return t.inVain(0)
}

func gettimeofday(t *thread, a args) outcome {
	tracee.Offer(t, a[0], unix.NsecToTimeval(t.reading(unix.CLOCK_REALTIME)/microsecond*microsecond))
	tracee.Offer[uint64](t, a[1], 0)
	return t.inVain(0)
}

func timeOfDay(t *thread, a args) outcome {
	seconds := t.reading(unix.CLOCK_REALTIME) / second
	tracee.Offer(t, a[0], seconds)
	return t.inVain(outcome(seconds))
}

func yield(t *thread, _ args) outcome {
	t.yields = true
	return t.inVain(0)
}

// sleepMin is the shortest sleep, as on a busy machine.
const sleepMin = millisecond

// The monitor of a Go program sleeps for 20 µs after each request, and for 10 ms when it has had nothing to do for a while (sysmon in
// runtime/proc.go). It always gets the long sleep, because it would make a third of all calls.
const monitorSleepMin, monitorSleepMax = 20 * microsecond, 10 * millisecond

func nanosleep(t *thread, a args) outcome {
	d := t.timespec(a[0])
	if d.length == monitorSleepMin {
		d.length = monitorSleepMax
	}
	return t.sleep(d, a[1])
}

func (t *thread) sleep(d timeout, rest uint64) outcome {
	if d == forever {
		return failure(unix.EFAULT)
	}
	d.length = max(d.length, sleepMin)
	switch {
	case t.expired(d):
		return 0
	case t.interrupted():
		tracee.Offer(t, rest, unix.NsecToTimespec(t.remaining()))
		return failure(unix.EINTR)
	}
	return t.wait()
}

func clockNanosleep(t *thread, a args) outcome {
	switch clock := int32(a[0]); {
	case isCPU(clock):
		return t.refuse("a sleep by CPU time", unix.EINVAL)
	case a[1]&unix.TIMER_ABSTIME != 0:
		return t.sleep(t.until(t.timespec(a[2]), clock), 0)
	}
	return t.sleep(t.timespec(a[2]), a[3])
}

// timer is one of setitimer, timer_create or timerfd_create.
type timer struct {
	k        *kernel
	clock    int32
	next     *event // nil if it is stopped
	interval int64
	behind   int64 // how long before its start it should have expired first
	fire     func(count int64)
}

// stop accepts nil.
func (m *timer) stop() {
	if m != nil {
		m.k.cancel(m.next)
		m.next = nil
	}
}

func (m *timer) set(first timeout, interval int64) {
	m.stop()
	m.interval = interval
	m.behind = 0
	if first.length <= 0 {
		return
	}
	m.next = m.k.after(first.length, func() {
		count, late := int64(1), m.k.now-m.next.at+m.behind
		m.next = nil
		if interval > 0 { // after a pause, it is late by many rounds
			count += late / interval
			m.set(timeout{length: interval - late%interval, onWall: first.onWall}, interval)
		}
		m.fire(count)
	})
	m.next.onWall = first.onWall
}

func (m *timer) remaining() int64 {
	if m.next == nil {
		return 0
	}
	return max(microsecond, m.next.at-m.k.now)
}

// setting returns a struct itimerspec, or with the unit of a microsecond a struct itimerval.
func (m *timer) setting(unit int64) [4]int64 {
	return [4]int64{m.interval / second, m.interval % second / unit, m.remaining() / second, m.remaining() % second / unit}
}

// reset is timer_settime and timerfd_settime.
func (t *thread) reset(m *timer, a args) outcome {
	if a[2] == 0 {
		return failure(unix.EFAULT)
	}
	interval, first := t.timespec(a[2]), t.timespec(a[2]+16)
	var behind int64
	if a[1]&unix.TIMER_ABSTIME != 0 && first.length > 0 {
		left := first.length - t.reading(m.clock)
		first = timeout{length: max(1, left), onWall: isWall(m.clock)}
		behind = first.length - left
	}
	tracee.Offer(t, a[3], m.setting(1))
	m.set(first, interval.length)
	m.behind = behind
	return 0
}

func (t *thread) alarm() *timer {
	p := t.p
	if p.alarm == nil {
		p.alarm = &timer{k: t.k, fire: func(int64) {
			tracee.Check("send SIGALRM", unix.Kill(p.pid, unix.SIGALRM))
			p.noticeSignals()
		}}
	}
	return p.alarm
}

func alarm(t *thread, a args) outcome {
	left := t.alarm().remaining()
	t.alarm().set(timeout{length: int64(uint32(a[0])) * second}, 0)
	return outcome(max((left+second/2)/second, min(left, 1))) // alarm_setitimer in kernel/time/itimer.c
}

func setitimer(t *thread, a args) outcome {
	var interval, first timeout
	if a[1] != 0 {
		interval, first = t.duration(a[1], microsecond), t.duration(a[1]+16, microsecond)
	}
	if int32(a[0]) != unix.ITIMER_REAL {
		if first.length > 0 {
			t.k.Ignore(cpuTimer)
		}
		tracee.Offer(t, a[2], unix.Itimerval{})
		return 0
	}
	tracee.Offer(t, a[2], t.alarm().setting(microsecond))
	t.alarm().set(first, interval.length)
	return 0
}

func getitimer(t *thread, a args) outcome {
	var setting [4]int64
	if int32(a[0]) == unix.ITIMER_REAL {
		setting = t.alarm().setting(microsecond)
	}
	tracee.Put(t, a[1], setting)
	return 0
}

const cpuTimer = "a timer of CPU time"

type timerfd struct {
	timer
	mirror *mirror.Mirror
	count  uint64
}

func timerfdCreate(t *thread, a args) outcome {
	if isCPU(int32(a[0])) || a[1]&^(unix.TFD_NONBLOCK|unix.TFD_CLOEXEC) != 0 {
		return failure(unix.EINVAL)
	}
	return t.newDescriptor(a[1], func(f *file) {
		m, key := &timerfd{}, f.Ino
		m.timer = timer{k: t.k, clock: int32(a[0]), fire: func(count int64) {
			m.count += uint64(count)
			m.mirror.Arrive()
		}}
		m.mirror = t.k.mirrors.Attach(f.fd, func() {
			m.stop()
			delete(t.k.timerfds, key)
		})
		m.mirror.Block(f.fd)
		t.k.timerfds[key] = m
	})
}

func (t *thread) timerfd(f *file) *timerfd {
	if f.fd < 0 {
		panic(unix.EBADF)
	}
	if !f.is(unix.S_IFSOCK) || t.k.timerfds[f.Ino] == nil {
		panic(unix.EINVAL)
	}
	return t.k.timerfds[f.Ino]
}

func timerfdSettime(t *thread, a args) outcome {
	f := t.file(a[0])
	defer f.close()
	m := t.timerfd(&f)
	if a[1]&unix.TFD_TIMER_CANCEL_ON_SET != 0 {
		t.k.Ignore("the notice that the clock was set (TFD_TIMER_CANCEL_ON_SET)")
	}
	m.count = 0
	m.mirror.Drain(f.fd)
	return t.reset(&m.timer, a)
}

func timerfdGettime(t *thread, a args) outcome {
	f := t.file(a[0])
	defer f.close()
	tracee.Put(t, a[1], t.timerfd(&f).setting(1))
	return 0
}

func (t *thread) readTimer(f *file, m message) outcome {
	timer := t.timerfd(f)
	switch {
	case m.size() < 8:
		return failure(unix.EINVAL)
	case timer.count == 0:
		return t.await(f, unix.POLLIN, 0)
	}
	t.scatter(m.parts, 0, tracee.Bytes(timer.count))
	timer.count = 0
	timer.mirror.Drain(f.fd)
	return 8
}
