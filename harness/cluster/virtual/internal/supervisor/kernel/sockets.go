//go:build linux && amd64

package kernel

import (
	"fmt"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/inet"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

const descriptorFlags = unix.SOCK_NONBLOCK | unix.SOCK_CLOEXEC

// socketOf returns nil unless the file is a socket of TCP or UDP.
func (k *kernel) socketOf(f *file) *inet.Socket {
	if !f.is(unix.S_IFSOCK) {
		return nil
	}
	return k.sockets[f.Ino]
}

// newDescriptor gives the program a Unix socket for a Mirror.
func (t *thread) newDescriptor(flags uint64, attach func(*file)) outcome {
	fd := t.instead(unix.SYS_SOCKET, unix.AF_UNIX, unix.SOCK_STREAM|flags&descriptorFlags, 0)
	if fd >= 0 {
		f := t.file(uint64(fd))
		defer f.close()
		delete(t.k.sockets, f.Ino) // the numbers wrap around
		attach(&f)
	}
	return fd
}

func (k *kernel) attach(s *inet.Socket, f *file) {
	key := f.Ino
	k.sockets[key], s.Number = s, k.files.number(&f.Stat_t)
	s.Attach(k.mirrors.Attach(f.fd, func() {
		s.Close()
		delete(k.sockets, key)
	}))
	s.Show(f.fd)
}

func socket(t *thread, a args) outcome {
	family, kind, protocol := int32(a[0]), int32(a[1])&^descriptorFlags, int32(a[2])
	switch {
	case family == unix.AF_UNIX, family == unix.AF_NETLINK && protocol == unix.NETLINK_ROUTE:
		return pass
	case family == unix.AF_NETLINK && (protocol == unix.NETLINK_SOCK_DIAG || protocol == unix.NETLINK_AUDIT), protocol == unix.IPPROTO_MPTCP:
		return failure(unix.EPROTONOSUPPORT) // as in a kernel without them; ss then reads /proc/net/tcp
	case family != unix.AF_INET && family != unix.AF_INET6:
		return t.refuse(fmt.Sprint("a socket of the family ", family), unix.EAFNOSUPPORT)
	case kind == unix.SOCK_STREAM && (protocol == 0 || protocol == unix.IPPROTO_TCP):
	case kind == unix.SOCK_DGRAM && (protocol == 0 || protocol == unix.IPPROTO_UDP):
	default:
		return t.refuse("a socket that is neither TCP nor UDP", unix.EPROTONOSUPPORT)
	}
	return t.newDescriptor(a[1], func(f *file) { t.k.attach(t.k.network.New(family, kind == unix.SOCK_DGRAM), f) })
}

// onSocket returns the handler of a call whose first argument is a socket. A nil handler for other sockets leaves them to the kernel.
func onSocket(ofInet func(*thread, args, *inet.Socket, *file) outcome, other func(*thread, args, *file) outcome) handler {
	return func(t *thread, a args) outcome {
		f := t.file(a[0])
		defer f.close()
		switch s := t.k.socketOf(&f); {
		case s != nil:
			defer s.Show(f.fd)
			return ofInet(t, a, s, &f)
		case other == nil || !f.is(unix.S_IFSOCK):
			return pass
		}
		return other(t, a, &f)
	}
}

func (t *thread) address(s *inet.Socket, name part) inet.Address {
	a, err := s.Decode(tracee.GetAll[byte](t, name.address, int(min(uint32(name.size), unix.SizeofSockaddrInet6))))
	if err != 0 {
		panic(err)
	}
	return a
}

// putSized returns a value to a program that has given a place, and the place of its size.
func (t *thread) putSized(to part, value []byte, tellsAll bool) outcome {
	room := tracee.Get[int32](t, to.size)
	if room < 0 {
		return failure(unix.EINVAL)
	}
	fitting := value[:min(int(room), len(value))]
	t.Write(to.address, fitting)
	if !tellsAll {
		value = fitting
	}
	tracee.Put(t, to.size, int32(len(value)))
	return 0
}

func bind(t *thread, a args, s *inet.Socket, _ *file) outcome {
	t.k.mirrors.Dispatch() // the thread may just have closed the socket that had the address
	return failure(s.Bind(t.address(s, part{a[1], a[2]})))
}

func listen(t *thread, _ args, s *inet.Socket, _ *file) outcome {
	t.k.mirrors.Dispatch()
	return failure(s.Listen())
}

func accept(t *thread, a args, s *inet.Socket, f *file) outcome {
	if t.number == unix.SYS_ACCEPT {
		a[3] = 0
	}
	accepted, err := s.Waiting()
	switch {
	case uint32(a[3])&^descriptorFlags != 0:
		return failure(unix.EINVAL)
	case err == unix.EAGAIN:
		return t.await(f, unix.POLLIN, 0)
	case err != 0:
		return failure(err)
	case a[1] != 0:
		t.putSized(part{a[1], a[2]}, s.Encode(accepted.Remote), true)
	}
	return t.newDescriptor(a[3], func(f *file) {
		s.Accept()
		t.k.attach(accepted, f)
	})
}

func connect(t *thread, a args, s *inet.Socket, f *file) outcome {
	if tracee.Get[uint16](t, a[1]) == unix.AF_UNSPEC {
		return failure(s.Disconnect())
	}
	if s.Spent() {
		return t.redial(a, s, f)
	}
	t.k.mirrors.Dispatch()
	err := s.Connect(t.address(s, part{a[1], a[2]}))
	if err != unix.EINPROGRESS && err != unix.EALREADY || !f.blocks(0) {
		return failure(err)
	}
	result := t.await(f, unix.POLLOUT, 0)
	if result == failure(unix.EAGAIN) {
		return failure(unix.EINPROGRESS)
	}
	return result
}

// redial puts a new socket behind the descriptor, because a Mirror cannot be mended. Copies of the descriptor keep the old one.
func (t *thread) redial(a args, s *inet.Socket, f *file) outcome {
	fd := t.newDescriptor(uint64(f.flags()&unix.O_NONBLOCK), func(f *file) { t.k.attach(s.Successor(), f) })
	if fd < 0 {
		return fd
	}
	var flags uint64
	if t.inject(unix.SYS_FCNTL, a[0], unix.F_GETFD)&unix.FD_CLOEXEC != 0 {
		flags = unix.O_CLOEXEC
	}
	t.inject(unix.SYS_DUP3, uint64(fd), a[0], flags)
	t.inject(unix.SYS_CLOSE, uint64(fd))
	return onSocket(connect, nil)(t, a)
}

func getsockname(t *thread, a args, s *inet.Socket, _ *file) outcome {
	return t.putSized(part{a[1], a[2]}, s.Encode(s.Local), true)
}

func getpeername(t *thread, a args, s *inet.Socket, _ *file) outcome {
	peer, err := s.Peer()
	if err != 0 {
		return failure(err)
	}
	return t.putSized(part{a[1], a[2]}, s.Encode(peer), true)
}

func shutdown(_ *thread, a args, s *inet.Socket, _ *file) outcome {
	return failure(s.Shutdown(int(int32(a[1]))))
}

func setsockopt(t *thread, a args, s *inet.Socket, _ *file) outcome {
	value := tracee.GetAll[byte](t, a[3], int(min(uint32(a[4]), 64)))
	return failure(s.SetOption(inet.Option{Level: int32(a[1]), Name: int32(a[2])}, value))
}

func getsockopt(t *thread, a args, s *inet.Socket, f *file) outcome {
	option := inet.Option{Level: int32(a[1]), Name: int32(a[2])}
	if option == (inet.Option{Level: unix.SOL_SOCKET, Name: unix.SO_ERROR}) {
		_, _ = unix.GetsockoptInt(f.fd, unix.SOL_SOCKET, unix.SO_ERROR) // ends POLLERR
	}
	value, err := s.Option(option)
	if err != 0 {
		return failure(err)
	}
	return t.putSized(part{a[3], a[4]}, value, false)
}

// plainFlags are those that any send or receive may have.
const plainFlags = unix.MSG_DONTWAIT | unix.MSG_NOSIGNAL | unix.MSG_CMSG_CLOEXEC | unix.MSG_WAITALL | unix.MSG_WAITFORONE

func (t *thread) receive(s *inet.Socket, f *file, m message) outcome {
	switch {
	case m.flags&unix.MSG_ERRQUEUE != 0:
		return failure(unix.EAGAIN)
	case m.flags&^(plainFlags|unix.MSG_PEEK|unix.MSG_TRUNC) != 0:
		return t.refuse(fmt.Sprintf("a receive with the flags %#x", m.flags), unix.EOPNOTSUPP)
	case m.size() == 0 && !s.UDP:
		return 0
	}
	data, from, err := s.Peek()
	if err == unix.EAGAIN {
		return t.await(f, unix.POLLIN, m.flags)
	} else if err != 0 {
		return t.partly(failure(err))
	}
	n := t.scatter(m.parts, t.progress, data)
	t.rounds = 0
	if m.flags&unix.MSG_PEEK == 0 {
		s.Take(n)
	}
	var name []byte
	var flags uint32
	if s.UDP {
		name = s.Encode(from)
		if n < len(data) {
			flags = unix.MSG_TRUNC
		}
		if m.flags&unix.MSG_TRUNC != 0 {
			n = len(data)
		}
	}
	if m.name.address != 0 {
		t.putSized(m.name, name, true)
	}
	if m.header != 0 {
		tracee.Put(t, m.header+uint64(unsafe.Offsetof(msghdr{}.controlSize)), 0, 0, flags)
	}
	if m.flags&(unix.MSG_WAITALL|unix.MSG_PEEK) == unix.MSG_WAITALL && !s.UDP && n > 0 && t.progress+n < m.size() {
		t.progress += n
		return t.await(f, unix.POLLIN, m.flags)
	}
	return outcome(t.progress + n)
}

func (t *thread) send(s *inet.Socket, f *file, m message) outcome {
	if m.flags&^(plainFlags|unix.MSG_MORE|unix.MSG_EOR|unix.MSG_CONFIRM|unix.MSG_DONTROUTE) != 0 || s.UDP && m.flags&unix.MSG_MORE != 0 {
		return t.refuse(fmt.Sprintf("a send with the flags %#x", m.flags), unix.EOPNOTSUPP)
	}
	if m.header != 0 && tracee.Get[msghdr](t, m.header).controlSize > 0 {
		t.k.Ignore("a control message")
	}
	var to *inet.Address
	if s.UDP && m.name.address != 0 {
		to = new(t.address(s, m.name))
	}
	for {
		size, err := s.Room(m.size() - t.progress)
		if err == 0 {
			err = s.Send(t.gather(m.parts, t.progress, size), to)
		}
		switch {
		case err == unix.EAGAIN:
			return t.await(f, unix.POLLOUT, m.flags)
		case err != 0 && t.progress == 0:
			return t.failSend(err, m.flags)
		case err != 0 || t.progress+size == m.size():
			return outcome(t.progress + size)
		}
		t.progress += size
	}
}

func (t *thread) failSend(err unix.Errno, flags uint64) outcome {
	if err == unix.EPIPE && flags&unix.MSG_NOSIGNAL == 0 {
		tracee.Check("send SIGPIPE", unix.Tgkill(t.p.pid, t.TID, unix.SIGPIPE))
		t.maySignal = true
	}
	return failure(err)
}

// several is recvmmsg and sendmmsg. Only the first message may wait.
func several(t *thread, a args, s *inet.Socket, f *file) outcome {
	const size = 64 // of a struct mmsghdr
	do, count := t.send, uint64(min(uint32(a[2]), 1024))
	if t.number == unix.SYS_RECVMMSG {
		do = t.receive
		if count > 1 && a[3]&unix.MSG_WAITFORONE == 0 && f.blocks(a[3]) {
			t.k.Ignore("a recvmmsg that waits for several messages")
		}
	}
	for i := range count {
		result := do(s, f, t.messageAt(a[1]+size*i, a[3]))
		if result < 0 && i == 0 {
			return result
		} else if result < 0 {
			return outcome(i)
		}
		tracee.Put(t, a[1]+size*i+unix.SizeofMsghdr, uint32(result))
		t.progress, a[3] = 0, a[3]|unix.MSG_DONTWAIT
	}
	return outcome(count)
}

// ioctl allows the requests that only ask, or that change a descriptor.
func ioctl(t *thread, a args) outcome {
	const nonBlocking, async, keepAtExec, closeAtExec = 0x5421, 0x5452, 0x5450, 0x5451 // FIONBIO, FIOASYNC, FIONCLEX, FIOCLEX
	const terminals, files, clones = 'T', 'f', 0x94                                    // the types of ioctl-number.rst
	f := t.file(a[0])
	defer f.close()
	switch request, s := uint32(a[1]), t.k.socketOf(&f); {
	case f.fd < 0:
		return failure(unix.EBADF)
	case request == unix.SIOCINQ && s != nil:
		tracee.Put(t, a[2], int32(s.Unread()))
		return 0
	case (request == unix.SIOCOUTQ || request == unix.SIOCATMARK) && s != nil:
		tracee.Put[int32](t, a[2], 0)
		return 0
	case request == async:
		t.k.Ignore("SIGIO")
		return 0
	case request == nonBlocking, request == keepAtExec, request == closeAtExec, request == unix.SIOCINQ, request == unix.SIOCOUTQ,
		request == unix.SIOCGIFCONF:
		return pass
	case slices.Contains(interfaceQuestions, request) && f.is(unix.S_IFSOCK):
		question := tracee.Get[[40]byte](t, a[2]) // struct ifreq
		_, _, err := unix.RawSyscall(unix.SYS_IOCTL, uintptr(t.k.box.Inet), uintptr(request), uintptr(unsafe.Pointer(&question)))
		tracee.Put(t, a[2], question)
		return failure(err)
	case byte(request>>8) == terminals || byte(request>>8) == files: // there is no terminal, and the disk has no attributes or extents
		return failure(unix.ENOTTY)
	case byte(request>>8) == clones:
		return failure(unix.EOPNOTSUPP)
	default:
		return t.refuse(fmt.Sprintf("the ioctl %#x", request), unix.ENOTTY)
	}
}

var interfaceQuestions = []uint32{
	unix.SIOCGIFNAME, unix.SIOCGIFFLAGS, unix.SIOCGIFADDR, unix.SIOCGIFDSTADDR, unix.SIOCGIFBRDADDR, unix.SIOCGIFNETMASK, unix.SIOCGIFMETRIC,
	unix.SIOCGIFMTU, unix.SIOCGIFHWADDR, unix.SIOCGIFINDEX, unix.SIOCGIFTXQLEN, unix.SIOCGIFMAP,
}
