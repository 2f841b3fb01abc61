//go:build linux && amd64

// Package mirror shows the real kernel whether an emulated descriptor is ready.
//
// A socket or a timer of a program is really a Unix socket whose other end the supervisor holds. No data of the program passes through it.
// An unread byte makes it readable, and unread ballast in the other direction keeps it from being writable. So epoll, poll, dup, fork and
// close are the kernel's work.
package mirror

import (
	"cmp"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// Set watches descriptors of the supervisor. Its methods panic as those of package tracee do.
type Set struct {
	// FD is readable if Dispatch has something to do.
	FD int

	door    int
	watched map[int32]watcher
	count   int
	events  []unix.EpollEvent
}

type watcher struct {
	serial int
	notify func()
}

var doorAddress = &unix.SockaddrUnix{Name: "@raftlab"}

// NewSet takes a new Unix socket in the network of the service.
func NewSet(door int) *Set {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	tracee.Check("epoll_create1", err)
	tracee.Check("bind a Unix socket", unix.Bind(door, doorAddress))
	tracee.Check("listen at a Unix socket", unix.Listen(door, 1))
	return &Set{FD: fd, door: door, watched: map[int32]watcher{}}
}

// Watch makes Dispatch call notify as long as the descriptor has one of the events, or has lost its other end.
func (s *Set) Watch(fd int, events uint32, notify func()) {
	s.count++
	s.watched[int32(fd)] = watcher{s.count, notify}
	tracee.Check("epoll_ctl", unix.EpollCtl(s.FD, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: events, Fd: int32(fd)}))
}

// Forget ends a Watch.
func (s *Set) Forget(fd int) {
	delete(s.watched, int32(fd))
	tracee.Check("epoll_ctl", unix.EpollCtl(s.FD, unix.EPOLL_CTL_DEL, fd, nil))
}

// Dispatch notifies in the order of the calls of Watch, because the order in which dying processes close their files does not repeat.
func (s *Set) Dispatch() {
	s.events = slices.Grow(s.events[:0], len(s.watched)+1)
	n, err := unix.EpollWait(s.FD, s.events[:cap(s.events)], 0)
	tracee.Check("epoll_wait", err)

	found := s.events[:n]
	slices.SortFunc(found, func(a, b unix.EpollEvent) int { return cmp.Compare(s.watched[a.Fd].serial, s.watched[b.Fd].serial) })
	for _, e := range found {
		if w, still := s.watched[e.Fd]; still {
			w.notify()
		}
	}
}

// Mirror is the supervisor's end of an emulated descriptor. The methods of a nil Mirror do nothing.
type Mirror struct {
	set               *Set
	end               int // -1 after Break
	readable, blocked bool
}

// ballast is more than a quarter of the smallest send buffer, which is what unix_writable in net/unix/af_unix.c looks at.
var ballast [2000]byte

// Attach connects a new Unix socket of a program, of which own is a copy. Dispatch calls closed when the program has closed all copies.
func (s *Set) Attach(own int, closed func()) *Mirror {
	tracee.Check("shrink a socket", unix.SetsockoptInt(own, unix.SOL_SOCKET, unix.SO_SNDBUF, 0))
	tracee.Check("connect a Unix socket", unix.Connect(own, doorAddress))
	end, _, err := unix.Accept4(s.door, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
	tracee.Check("accept a Unix socket", err)

	m := &Mirror{set: s, end: end}
	s.Watch(end, 0, func() {
		m.Break()
		closed()
	})
	return m
}

// transfer sends or receives without waiting. It fails only if there is nothing to do, or nobody left to tell.
func transfer(call uintptr, fd, size int) {
	const flags = unix.MSG_DONTWAIT | unix.MSG_NOSIGNAL
	_, _, _ = unix.RawSyscall6(call, uintptr(fd), uintptr(unsafe.Pointer(&ballast)), uintptr(size), flags, 0, 0)
}

func (m *Mirror) works() bool { return m != nil && m.end >= 0 }

// Arrive makes the descriptor readable. That is a new edge for epoll, also if it was readable.
func (m *Mirror) Arrive() {
	if m.works() {
		m.readable = true
		transfer(unix.SYS_SENDTO, m.end, 1)
	}
}

// Drain makes the descriptor unreadable.
func (m *Mirror) Drain(own int) {
	if m.works() && m.readable {
		m.readable = false
		transfer(unix.SYS_RECVFROM, own, len(ballast))
	}
}

// Block makes the descriptor unwritable.
func (m *Mirror) Block(own int) {
	if m.works() && !m.blocked {
		m.blocked = true
		transfer(unix.SYS_SENDTO, own, len(ballast))
	}
}

// Unblock makes the descriptor writable.
func (m *Mirror) Unblock() {
	if m.works() && m.blocked {
		m.blocked = false
		transfer(unix.SYS_RECVFROM, m.end, len(ballast))
	}
}

// End makes the descriptor readable for ever, with POLLRDHUP.
func (m *Mirror) End() {
	if m.works() {
		tracee.Check("shut down a Unix socket", unix.Shutdown(m.end, unix.SHUT_WR))
	}
}

// Break makes the descriptor ready for everything, with POLLHUP, and with POLLERR if it was blocked. Its close is no longer noticed.
func (m *Mirror) Break() {
	if m.works() {
		m.set.Forget(m.end)
		tracee.Close(m.end)
		m.end = -1
	}
}
