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
			copies[i].Fd = int32(tracee.Borrow(t.p.pidfd, int(p.Fd)))
		}
	}
	pollNow(copies)
	for i, p := range list {
		list[i].Revents = copies[i].Revents
		if p.Fd >= 0 && copies[i].Fd < 0 {
			list[i].Revents = unix.POLLNVAL
		} else if t.hasSignalAt(int(p.Fd)) {
			list[i].Revents = p.Events & unix.POLLIN
		}
	}
	return copies
}

// settle ends or holds a call that waits for descriptors, of which so many are ready. It takes over the copies.
func (t *thread) settle(ready int, copies []unix.PollFd, d timeout, mask uint64) outcome {
	interrupted := ready == 0 && t.interruptedUnder(mask)
	if ready == 0 && !interrupted && !t.expired(d) {
		return t.wait(copies...)
	}
	closeAll(copies)
	switch {
	case interrupted:
		return t.endBySignal(mask)
	case ready == 0 && d.length == 0:
		return t.inVain(0)
	}
	return outcome(ready)
}

func (t *thread) poll(a args, d timeout, mask uint64) outcome {
	if uint32(a[1]) > descriptorsMax {
		return failure(unix.EINVAL)
	}
	list := tracee.GetAll[unix.PollFd](t, a[0], int(uint32(a[1])))
	copies, ready := t.look(list), 0
	for _, p := range list {
		if p.Revents != 0 {
			ready++
		}
	}
	result := t.settle(ready, copies, d, mask)
	if result != waits {
		tracee.Put(t, a[0], list...)
	}
	return result
}

func ppoll(t *thread, a args) outcome {
	result := t.poll(a, t.timespec(a[2]), a[3])
	t.noteRemaining(result, a[2], 1)
	return result
}

// noteRemaining updates the timeout of a call that has ended after a wait.
func (t *thread) noteRemaining(result outcome, address uint64, unit int64) {
	if result != waits && t.deadline != nil {
		tracee.Put(t, address, t.remaining()/second, t.remaining()%second/unit)
	}
}

// selectSets contains what select asks for each of its sets, and what counts as ready (POLLIN_SET and the others in fs/select.c).
var selectSets = [3]struct{ asked, ready int16 }{
	{unix.POLLIN, unix.POLLIN | unix.POLLHUP | unix.POLLERR}, {unix.POLLOUT, unix.POLLOUT | unix.POLLERR}, {unix.POLLPRI, unix.POLLPRI},
}

func (t *thread) choose(a args, unit int64, mask uint64) outcome {
	count, d := min(int(int32(a[0])), descriptorsMax), t.duration(a[4], unit)
	if count < 0 {
		return failure(unix.EINVAL)
	}
	var list []unix.PollFd
	var sets [3][]byte
	var setOf []int
	for i := range sets {
		if a[1+i] != 0 {
			sets[i] = tracee.GetAll[byte](t, a[1+i], (count+63)/64*8)
		}
		for fd := range min(count, 8*len(sets[i])) {
			if sets[i][fd/8]>>(fd%8)&1 != 0 {
				list, setOf = append(list, unix.PollFd{Fd: int32(fd), Events: selectSets[i].asked}), append(setOf, i)
			}
		}
		clear(sets[i])
	}
	copies, ready := t.look(list), 0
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
	result := t.settle(ready, copies, d, mask)
	for i, set := range sets {
		if result >= 0 {
			t.Write(a[1+i], set)
		}
	}
	t.noteRemaining(result, a[4], unit)
	return result
}

func pselect(t *thread, a args) outcome {
	var mask uint64
	if a[5] != 0 {
		mask = tracee.Get[uint64](t, a[5])
	}
	return t.choose(a, 1, mask)
}

func (t *thread) epoll(a args, d timeout, mask uint64) outcome {
	// If the supervisor asked, the kernel would find a signalfd empty, and take it from the list of those that are ready.
	if t.maySignalfd() {
		result := t.instead(unix.SYS_EPOLL_WAIT, a[0], a[1], a[2], 0)
		if result != 0 {
			return result
		}
	}
	list := []unix.PollFd{{Fd: int32(a[0]), Events: unix.POLLIN}}
	copies := t.look(list)
	if list[0].Revents != 0 || int32(a[0]) < 0 || int32(a[2]) <= 0 {
		closeAll(copies)
		return pass
	}
	return t.settle(0, copies, d, mask)
}
