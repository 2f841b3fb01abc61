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
		return t.cpuTime(clock)
	case isWall(clock):
		t.k.clock.WallReads++
		return t.k.wall()
	}
	return t.k.now - t.k.spec.Boot
}

// cpuTime reads a clock of CPU time. A negative one contains the id of its thread or process (CPUCLOCK_PID in linux/posix-timers.h).
func (t *thread) cpuTime(clock int32) int64 {
	const perThread = 4 // CPUCLOCK_PERTHREAD_MASK

	owner := t
	ofThread := clock == unix.CLOCK_THREAD_CPUTIME_ID
	if clock < 0 {
		ofThread = clock&perThread != 0
		if id := ^(clock >> 3); id != 0 {
			owner = t.k.threadByID(int(id))
		}
	}

	switch {
	case owner == nil:
		panic(unix.EINVAL)
	case ofThread:
		return owner.used
	}
	return owner.p.used
}

// timeValue is a struct timespec or a struct timeval, which differ in the unit of the fraction.
type timeValue struct{ seconds, fraction int64 }

const timeValueSize = 16

func timeValueOf(length, unit int64) timeValue {
	return timeValue{length / second, length % second / unit}
}

// duration reads a timeValue. A null pointer means forever.
func (t *thread) duration(address pointer, unit int64) timeout {
	if address == 0 {
		return forever
	}

	v := tracee.Get[timeValue](t, address)
	tooManyNanoseconds := unit == nanosecond && v.fraction >= second
	if v.seconds < 0 || v.fraction < 0 || tooManyNanoseconds {
		panic(unix.EINVAL)
	}

	const secondsMax = 1 << 32 // keeps sums from overflowing
	return timeout{length: min(v.seconds, secondsMax)*second + min(v.fraction, secondsMax)*unit}
}

func (t *thread) timespec(address pointer) timeout { return t.duration(address, nanosecond) }

// until turns a time of a clock into a timeout.
func (t *thread) until(at timeout, clock int32) timeout {
	if at == forever {
		return forever
	}
	return timeout{length: max(1, at.length-t.reading(clock)), onWall: isWall(clock)}
}

func milliseconds(count int32) timeout {
	return timeout{length: max(forever.length, int64(count)*millisecond)}
}

// A program asks the kernel for the time only if it has read the clock many times without a call, or does not use the vDSO.

func clockGettime(t *thread, a args) outcome {
	clock := a[0].Int()
	timeAt := a[1].Pointer()

	tracee.Put(t, timeAt, unix.NsecToTimespec(t.reading(clock)))
	if isCPU(clock) {
		return 0
	}
	return t.inVain(0)
}

func gettimeofday(t *thread, a args) outcome {
	timeAt := a[0].Pointer()
	zoneAt := a[1].Pointer()

	tracee.Offer(t, timeAt, unix.NsecToTimeval(t.reading(unix.CLOCK_REALTIME)/microsecond*microsecond))
	tracee.Offer[uint64](t, zoneAt, 0)
	return t.inVain(0)
}

func timeOfDay(t *thread, a args) outcome {
	secondsAt := a[0].Pointer()

	seconds := t.reading(unix.CLOCK_REALTIME) / second
	tracee.Offer(t, secondsAt, seconds)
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
	lengthAt := a[0].Pointer()
	restAt := a[1].Pointer()

	d := t.timespec(lengthAt)
	if d.length == monitorSleepMin {
		d.length = monitorSleepMax
	}
	return t.sleep(d, restAt)
}

func (t *thread) sleep(d timeout, restAt pointer) outcome {
	if d == forever {
		return failure(unix.EFAULT)
	}

	d.length = max(d.length, sleepMin)
	switch {
	case t.expired(d):
		return 0
	case t.interrupted():
		tracee.Offer(t, restAt, unix.NsecToTimespec(t.remaining()))
		return failure(unix.EINTR)
	}
	return t.wait()
}

func clockNanosleep(t *thread, a args) outcome {
	clock := a[0].Int()
	flags := a[1].Uint()
	timeAt := a[2].Pointer()
	restAt := a[3].Pointer()

	switch {
	case isCPU(clock):
		return t.refuse("a sleep by CPU time", unix.EINVAL)
	case flags&unix.TIMER_ABSTIME != 0:
		return t.sleep(t.until(t.timespec(timeAt), clock), 0)
	}
	return t.sleep(t.timespec(timeAt), restAt)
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
		late := m.k.now - m.next.at + m.behind
		m.next = nil

		count := int64(1)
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

// timerSetting is a struct itimerspec or a struct itimerval.
type timerSetting struct{ interval, first timeValue }

func (m *timer) setting(unit int64) timerSetting {
	return timerSetting{timeValueOf(m.interval, unit), timeValueOf(m.remaining(), unit)}
}

// readSetting reads a timerSetting.
func (t *thread) readSetting(address pointer, unit int64) (interval, first timeout) {
	return t.duration(address, unit), t.duration(address+timeValueSize, unit)
}

// reset is timer_settime and timerfd_settime.
func (t *thread) reset(m *timer, flags uint32, newAt, oldAt pointer) outcome {
	if newAt == 0 {
		return failure(unix.EFAULT)
	}

	interval, first := t.readSetting(newAt, nanosecond)
	var behind int64
	if flags&unix.TIMER_ABSTIME != 0 && first.length > 0 {
		left := first.length - t.reading(m.clock)
		first = timeout{length: max(1, left), onWall: isWall(m.clock)}
		behind = first.length - left
	}

	tracee.Offer(t, oldAt, m.setting(nanosecond))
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
	seconds := a[0].Uint()

	left := t.alarm().remaining()
	t.alarm().set(timeout{length: int64(seconds) * second}, 0)

	// The rest is rounded, but never to zero (alarm_setitimer in kernel/time/itimer.c).
	rounded := (left + second/2) / second
	return outcome(max(rounded, min(left, 1)))
}

func setitimer(t *thread, a args) outcome {
	which := a[0].Int()
	newAt := a[1].Pointer()
	oldAt := a[2].Pointer()

	var interval, first timeout
	if newAt != 0 {
		interval, first = t.readSetting(newAt, microsecond)
	}

	if which != unix.ITIMER_REAL {
		if first.length > 0 {
			t.k.Ignore(cpuTimer)
		}
		tracee.Offer(t, oldAt, timerSetting{})
		return 0
	}

	tracee.Offer(t, oldAt, t.alarm().setting(microsecond))
	t.alarm().set(first, interval.length)
	return 0
}

func getitimer(t *thread, a args) outcome {
	which := a[0].Int()
	settingAt := a[1].Pointer()

	var setting timerSetting
	if which == unix.ITIMER_REAL {
		setting = t.alarm().setting(microsecond)
	}
	tracee.Put(t, settingAt, setting)
	return 0
}

const cpuTimer = "a timer of CPU time"

type timerfd struct {
	timer
	mirror *mirror.Mirror
	count  uint64
}

func timerfdCreate(t *thread, a args) outcome {
	clock := a[0].Int()
	flags := a[1].Uint()

	if isCPU(clock) || flags&^(unix.TFD_NONBLOCK|unix.TFD_CLOEXEC) != 0 {
		return failure(unix.EINVAL)
	}

	return t.newDescriptor(flags, func(f *file) {
		m := &timerfd{}
		m.timer = timer{k: t.k, clock: clock, fire: func(count int64) {
			m.count += uint64(count)
			m.mirror.Arrive()
		}}

		key := f.Ino
		m.mirror = t.k.mirrors.Attach(f.fd, func() {
			m.stop()
			delete(t.k.timerfds, key)
		})
		m.mirror.Block(f.fd)
		t.k.timerfds[key] = m
	})
}

func (k *kernel) isTimerfd(f *file) bool { return f.is(unix.S_IFSOCK) && k.timerfds[f.Ino] != nil }

func (t *thread) timerfd(f *file) *timerfd {
	if f.fd < 0 {
		panic(unix.EBADF)
	}
	if !t.k.isTimerfd(f) {
		panic(unix.EINVAL)
	}
	return t.k.timerfds[f.Ino]
}

func timerfdSettime(t *thread, a args) outcome {
	fd := a[0].FD()
	flags := a[1].Uint()
	newAt := a[2].Pointer()
	oldAt := a[3].Pointer()

	f := t.file(fd)
	defer f.close()
	m := t.timerfd(&f)
	if flags&unix.TFD_TIMER_CANCEL_ON_SET != 0 {
		t.k.Ignore("the notice that the clock was set (TFD_TIMER_CANCEL_ON_SET)")
	}

	m.count = 0
	m.mirror.Drain(f.fd)
	return t.reset(&m.timer, flags, newAt, oldAt)
}

func timerfdGettime(t *thread, a args) outcome {
	fd := a[0].FD()
	settingAt := a[1].Pointer()

	f := t.file(fd)
	defer f.close()
	tracee.Put(t, settingAt, t.timerfd(&f).setting(nanosecond))
	return 0
}

func (t *thread) readTimer(f *file, m message) outcome {
	const countSize = 8
	timer := t.timerfd(f)
	switch {
	case m.size() < countSize:
		return failure(unix.EINVAL)
	case timer.count == 0:
		return t.await(f, unix.POLLIN, 0)
	}

	t.scatter(m.parts, 0, tracee.Bytes(timer.count))
	timer.count = 0
	timer.mirror.Drain(f.fd)
	return countSize
}
