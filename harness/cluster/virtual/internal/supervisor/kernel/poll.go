//go:build linux && amd64

package kernel

import (
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// descriptorsMax is the limit of a process.
const descriptorsMax = 65536

func closeAll(list []unix.PollFd) {
	for _, p := range list {
		tracee.Close(int(p.Fd))
	}
}

func pollNow(list []unix.PollFd) int {
	for len(list) > 0 {
		n, _, err := unix.RawSyscall(unix.SYS_POLL, uintptr(unsafe.Pointer(&list[0])), uintptr(len(list)), 0)
		if err == 0 {
			return int(n)
		} else if err != unix.EINTR {
			tracee.Check("poll", err)
		}
	}
	return 0
}

// look fills in the events of descriptors of the thread, and returns copies of the descriptors.
func (t *thread) look(list []unix.PollFd) (copies []unix.PollFd) {
	copies = slices.Clone(list)
	for i, p := range list {
		if p.Fd >= 0 {
			copies[i].Fd = int32(tracee.Borrow(t.p.pidfd, descriptor(p.Fd)))
		}
	}

	pollNow(copies)
	for i, p := range list {
		list[i].Revents = copies[i].Revents
		if p.Fd >= 0 && copies[i].Fd < 0 {
			list[i].Revents = unix.POLLNVAL
		} else if t.hasSignalAt(descriptor(p.Fd)) {
			list[i].Revents = p.Events & unix.POLLIN
		}
	}
	return copies
}

// settle ends or holds a call that waits for descriptors, of which so many are ready. It takes over the copies.
func (t *thread) settle(ready int, copies []unix.PollFd, d timeout, maskAt pointer) outcome {
	interrupted := ready == 0 && t.interruptedUnder(maskAt)
	if ready == 0 && !interrupted && !t.expired(d) {
		return t.wait(copies...)
	}

	closeAll(copies)
	switch {
	case interrupted:
		return t.endBySignal(maskAt)
	case ready == 0 && d.length == 0:
		return t.inVain(0)
	}
	return outcome(ready)
}

func (t *thread) poll(listAt pointer, count uint32, d timeout, maskAt pointer) outcome {
	if count > descriptorsMax {
		return failure(unix.EINVAL)
	}

	list := tracee.GetAll[unix.PollFd](t, listAt, int(count))
	copies := t.look(list)
	ready := 0
	for _, p := range list {
		if p.Revents != 0 {
			ready++
		}
	}

	result := t.settle(ready, copies, d, maskAt)
	if result != waits {
		tracee.Put(t, listAt, list...)
	}
	return result
}

func poll(t *thread, a args) outcome {
	listAt := a[0].Pointer()
	count := a[1].Uint()
	d := milliseconds(a[2].Int())

	return t.poll(listAt, count, d, 0)
}

func ppoll(t *thread, a args) outcome {
	listAt := a[0].Pointer()
	count := a[1].Uint()
	timeoutAt := a[2].Pointer()
	maskAt := a[3].Pointer()

	result := t.poll(listAt, count, t.timespec(timeoutAt), maskAt)
	t.noteRemaining(result, timeoutAt, nanosecond)
	return result
}

// noteRemaining updates the timeout of a call that has ended after a wait.
func (t *thread) noteRemaining(result outcome, timeoutAt pointer, unit int64) {
	if result != waits && t.deadline != nil {
		tracee.Put(t, timeoutAt, timeValueOf(t.remaining(), unit))
	}
}

// selectSets contains what select asks for each of its sets, and what counts as ready (POLLIN_SET and the others in fs/select.c).
var selectSets = [3]struct{ asked, ready int16 }{
	{unix.POLLIN, unix.POLLIN | unix.POLLHUP | unix.POLLERR}, {unix.POLLOUT, unix.POLLOUT | unix.POLLERR}, {unix.POLLPRI, unix.POLLPRI},
}

// selection contains the arguments that select and pselect6 have in common.
type selection struct {
	count     int32
	setsAt    [len(selectSets)]pointer
	timeoutAt pointer
}

func selectionOf(a args) selection {
	return selection{count: a[0].Int(), setsAt: [...]pointer{a[1].Pointer(), a[2].Pointer(), a[3].Pointer()}, timeoutAt: a[4].Pointer()}
}

// choose is select, whose timeout has this unit.
func (t *thread) choose(s selection, unit int64, maskAt pointer) outcome {
	count := min(int(s.count), descriptorsMax)
	d := t.duration(s.timeoutAt, unit)
	if count < 0 {
		return failure(unix.EINVAL)
	}

	// Each bit of the sets becomes an entry for poll.
	var sets [len(selectSets)][]byte
	var list []unix.PollFd
	var setOf []int
	for i, at := range s.setsAt {
		if at != 0 {
			sets[i] = tracee.GetAll[byte](t, at, (count+63)/64*8)
		}
		for fd := range min(count, 8*len(sets[i])) {
			if sets[i][fd/8]>>(fd%8)&1 != 0 {
				list = append(list, unix.PollFd{Fd: int32(fd), Events: selectSets[i].asked})
				setOf = append(setOf, i)
			}
		}
		clear(sets[i])
	}

	copies := t.look(list)
	ready := 0
	for i, p := range list {
		switch {
		case p.Revents == unix.POLLNVAL:
			closeAll(copies)
			return failure(unix.EBADF)
		case p.Revents&selectSets[setOf[i]].ready != 0:
			sets[setOf[i]][p.Fd/8] |= 1 << (p.Fd % 8)
			ready++
		case p.Revents != 0: // a hang-up that does not count would wake the thread again and again
			tracee.Close(int(copies[i].Fd))
			copies[i].Fd = -1
		}
	}

	result := t.settle(ready, copies, d, maskAt)
	if result >= 0 {
		for i, set := range sets {
			t.Write(s.setsAt[i], set)
		}
	}
	t.noteRemaining(result, s.timeoutAt, unit)
	return result
}

func plainSelect(t *thread, a args) outcome { return t.choose(selectionOf(a), microsecond, 0) }

func pselect(t *thread, a args) outcome {
	s := selectionOf(a)
	maskAndSizeAt := a[5].Pointer()

	var maskAt pointer
	if maskAndSizeAt != 0 {
		maskAt = tracee.Get[pointer](t, maskAndSizeAt)
	}
	return t.choose(s, nanosecond, maskAt)
}

// epollQuestion contains the arguments that epoll_wait and its variants have in common.
type epollQuestion struct {
	poller   descriptor
	eventsAt pointer
	room     int32
}

func epollQuestionOf(a args) epollQuestion {
	return epollQuestion{poller: a[0].FD(), eventsAt: a[1].Pointer(), room: a[2].Int()}
}

func epollWait(t *thread, a args) outcome {
	q := epollQuestionOf(a)
	d := milliseconds(a[3].Int())

	return t.epoll(q, d, 0)
}

func epollPwait(t *thread, a args) outcome {
	q := epollQuestionOf(a)
	d := milliseconds(a[3].Int())
	maskAt := a[4].Pointer()

	return t.epoll(q, d, maskAt)
}

func epollPwait2(t *thread, a args) outcome {
	q := epollQuestionOf(a)
	timeoutAt := a[3].Pointer()
	maskAt := a[4].Pointer()

	return t.epoll(q, t.timespec(timeoutAt), maskAt)
}

func (t *thread) epoll(q epollQuestion, d timeout, maskAt pointer) outcome {
	// If the supervisor asked, the kernel would find a signalfd empty, and take it from the list of those that are ready.
	if t.maySignalfd() {
		result := t.instead(unix.SYS_EPOLL_WAIT, argument(q.poller), argument(q.eventsAt), argument(q.room), 0)
		if result != 0 {
			return result
		}
	}

	list := []unix.PollFd{{Fd: int32(q.poller), Events: unix.POLLIN}}
	copies := t.look(list)
	isReady := list[0].Revents != 0
	isInvalid := q.poller < 0 || q.room <= 0
	if isReady || isInvalid {
		closeAll(copies)
		return pass
	}
	return t.settle(0, copies, d, maskAt)
}
