//go:build linux && amd64

package kernel

import (
	"fmt"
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
func (t *thread) newDescriptor(flags uint32, attach func(*file)) outcome {
	fd := t.instead(unix.SYS_SOCKET, unix.AF_UNIX, argument(unix.SOCK_STREAM|flags&descriptorFlags), 0)
	if fd >= 0 {
		f := t.file(descriptor(fd))
		defer f.close()
		delete(t.k.sockets, f.Ino) // the numbers wrap around
		attach(&f)
	}
	return fd
}

func (k *kernel) attach(s *inet.Socket, f *file) {
	key := f.Ino
	k.sockets[key] = s
	s.Number = k.files.number(&f.Stat_t)

	s.Attach(k.mirrors.Attach(f.fd, func() {
		s.Close()
		delete(k.sockets, key)
	}))
	s.Show(f.fd)
}

func socket(t *thread, a args) outcome {
	family := a[0].Int()
	kindAndFlags := a[1].Uint()
	protocol := a[2].Int()

	kind := kindAndFlags &^ descriptorFlags
	isTCP := kind == unix.SOCK_STREAM && (protocol == 0 || protocol == unix.IPPROTO_TCP)
	isUDP := kind == unix.SOCK_DGRAM && (protocol == 0 || protocol == unix.IPPROTO_UDP)
	isRouting := family == unix.AF_NETLINK && protocol == unix.NETLINK_ROUTE
	isOptionalNetlink := family == unix.AF_NETLINK && (protocol == unix.NETLINK_SOCK_DIAG || protocol == unix.NETLINK_AUDIT)

	switch {
	case family == unix.AF_UNIX || isRouting:
		return pass
	case isOptionalNetlink || protocol == unix.IPPROTO_MPTCP:
		return failure(unix.EPROTONOSUPPORT) // as in a kernel without them; ss then reads /proc/net/tcp
	case family != unix.AF_INET && family != unix.AF_INET6:
		return t.refuse(fmt.Sprint("a socket of the family ", family), unix.EAFNOSUPPORT)
	case !isTCP && !isUDP:
		return t.refuse("a socket that is neither TCP nor UDP", unix.EPROTONOSUPPORT)
	}

	return t.newDescriptor(kindAndFlags, func(f *file) { t.k.attach(t.k.network.New(family, isUDP), f) })
}

// socketFile is the file of a call for sockets. The kernel answers most calls for Unix sockets, and all for files that are no sockets.
type socketFile struct {
	file
	inet *inet.Socket // nil unless it is a socket of TCP or UDP
}

func (t *thread) socketFile(fd descriptor) (f socketFile) {
	f.file = t.file(fd)
	f.inet = t.k.socketOf(&f.file)
	return f
}

// close also shows the kernel what the call has made of the socket.
func (f *socketFile) close() {
	if f.inet != nil {
		f.inet.Show(f.fd)
	}
	f.file.close()
}

func (f *socketFile) isUnix() bool { return f.inet == nil && f.is(unix.S_IFSOCK) }

func (t *thread) address(s *inet.Socket, name part) inet.Address {
	size := min(uint32(name.size), unix.SizeofSockaddrInet6)
	a, err := s.Decode(tracee.GetAll[byte](t, name.address, int(size)))
	if err != 0 {
		panic(err)
	}
	return a
}

// sizedResult is the place for a value, and that of its size. Before the call, the size says how much room there is.
type sizedResult struct{ address, sizeAt pointer }

// putSized writes what fits of a value. With tellsAll, the program learns the size of the whole value.
func (t *thread) putSized(to sizedResult, value []byte, tellsAll bool) outcome {
	room := tracee.Get[int32](t, to.sizeAt)
	if room < 0 {
		return failure(unix.EINVAL)
	}

	fitting := value[:min(int(room), len(value))]
	t.Write(to.address, fitting)
	if !tellsAll {
		value = fitting
	}
	tracee.Put(t, to.sizeAt, int32(len(value)))
	return 0
}

func bind(t *thread, a args) outcome {
	fd := a[0].FD()
	name := part{a[1].Pointer(), a[2].Ulong()}

	f := t.socketFile(fd)
	defer f.close()
	switch {
	case f.isUnix():
		return t.bindUnix(name)
	case f.inet == nil:
		return pass
	}

	t.k.mirrors.Dispatch() // the thread may just have closed the socket that had the address
	return failure(f.inet.Bind(t.address(f.inet, name)))
}

func listen(t *thread, a args) outcome {
	fd := a[0].FD()

	f := t.socketFile(fd)
	defer f.close()
	if f.inet == nil {
		return pass
	}

	t.k.mirrors.Dispatch()
	return failure(f.inet.Listen())
}

func accept(t *thread, a args) outcome {
	fd := a[0].FD()
	peer := sizedResult{a[1].Pointer(), a[2].Pointer()}

	return t.accept(fd, peer, 0)
}

func accept4(t *thread, a args) outcome {
	fd := a[0].FD()
	peer := sizedResult{a[1].Pointer(), a[2].Pointer()}
	flags := a[3].Uint()

	return t.accept(fd, peer, flags)
}

func (t *thread) accept(fd descriptor, peer sizedResult, flags uint32) outcome {
	f := t.socketFile(fd)
	defer f.close()
	switch {
	case f.isUnix():
		return t.acceptUnix(&f.file)
	case f.inet == nil:
		return pass
	}

	listener := f.inet
	accepted, err := listener.Waiting()
	switch {
	case flags&^descriptorFlags != 0:
		return failure(unix.EINVAL)
	case err == unix.EAGAIN:
		return t.await(&f.file, unix.POLLIN, 0)
	case err != 0:
		return failure(err)
	}

	if peer.address != 0 {
		t.putSized(peer, listener.Encode(accepted.Remote), true)
	}
	return t.newDescriptor(flags, func(f *file) {
		listener.Accept()
		t.k.attach(accepted, f)
	})
}

func connect(t *thread, a args) outcome {
	fd := a[0].FD()
	name := part{a[1].Pointer(), a[2].Ulong()}

	return t.connect(fd, name)
}

func (t *thread) connect(fd descriptor, name part) outcome {
	f := t.socketFile(fd)
	defer f.close()
	s := f.inet
	switch {
	case f.isUnix():
		return t.connectUnix(&f.file, name)
	case s == nil:
		return pass
	case tracee.Get[uint16](t, name.address) == unix.AF_UNSPEC:
		return failure(s.Disconnect())
	case s.Spent():
		return t.redial(fd, &f, name)
	}

	t.k.mirrors.Dispatch()
	err := s.Connect(t.address(s, name))
	isUnderWay := err == unix.EINPROGRESS || err == unix.EALREADY
	if !isUnderWay || !f.blocks(0) {
		return failure(err)
	}

	result := t.await(&f.file, unix.POLLOUT, 0)
	if result == failure(unix.EAGAIN) {
		return failure(unix.EINPROGRESS)
	}
	return result
}

// redial puts a new socket behind the descriptor, because a Mirror cannot be mended. Copies of the descriptor keep the old one.
func (t *thread) redial(fd descriptor, old *socketFile, name part) outcome {
	fresh := t.newDescriptor(uint32(old.flags()&unix.O_NONBLOCK), func(f *file) { t.k.attach(old.inet.Successor(), f) })
	if fresh < 0 {
		return fresh
	}

	var flags argument
	if t.inject(unix.SYS_FCNTL, argument(fd), unix.F_GETFD)&unix.FD_CLOEXEC != 0 {
		flags = unix.O_CLOEXEC
	}
	t.inject(unix.SYS_DUP3, argument(fresh), argument(fd), flags)
	t.inject(unix.SYS_CLOSE, argument(fresh))

	return t.connect(fd, name)
}

func getsockname(t *thread, a args) outcome {
	fd := a[0].FD()
	name := sizedResult{a[1].Pointer(), a[2].Pointer()}

	f := t.socketFile(fd)
	defer f.close()
	if f.inet == nil {
		return pass
	}
	return t.putSized(name, f.inet.Encode(f.inet.Local), true)
}

func getpeername(t *thread, a args) outcome {
	fd := a[0].FD()
	name := sizedResult{a[1].Pointer(), a[2].Pointer()}

	f := t.socketFile(fd)
	defer f.close()
	if f.inet == nil {
		return pass
	}

	peer, err := f.inet.Peer()
	if err != 0 {
		return failure(err)
	}
	return t.putSized(name, f.inet.Encode(peer), true)
}

func shutdown(t *thread, a args) outcome {
	fd := a[0].FD()
	how := a[1].Int()

	f := t.socketFile(fd)
	defer f.close()
	if f.inet == nil {
		return pass
	}
	return failure(f.inet.Shutdown(int(how)))
}

func setsockopt(t *thread, a args) outcome {
	fd := a[0].FD()
	option := inet.Option{Level: a[1].Int(), Name: a[2].Int()}
	valueAt := a[3].Pointer()
	size := a[4].Uint()

	f := t.socketFile(fd)
	defer f.close()
	if f.inet == nil {
		return pass
	}

	const sizeMax = 64 // more than each option has that package inet knows
	value := tracee.GetAll[byte](t, valueAt, int(min(size, sizeMax)))
	return failure(f.inet.SetOption(option, value))
}

func getsockopt(t *thread, a args) outcome {
	fd := a[0].FD()
	option := inet.Option{Level: a[1].Int(), Name: a[2].Int()}
	result := sizedResult{a[3].Pointer(), a[4].Pointer()}

	f := t.socketFile(fd)
	defer f.close()
	switch {
	case f.isUnix() && option == inet.Option{Level: unix.SOL_SOCKET, Name: unix.SO_PEERCRED}:
		return t.peerCredentials(result)
	case f.inet == nil:
		return pass
	case option == inet.Option{Level: unix.SOL_SOCKET, Name: unix.SO_ERROR}:
		_, _ = unix.GetsockoptInt(f.fd, unix.SOL_SOCKET, unix.SO_ERROR) // ends POLLERR
	}

	value, err := f.inet.Option(option)
	if err != 0 {
		return failure(err)
	}
	return t.putSized(result, value, false)
}

// The flags that a receive and a send may have.
const (
	plainFlags   = unix.MSG_DONTWAIT | unix.MSG_NOSIGNAL | unix.MSG_CMSG_CLOEXEC | unix.MSG_WAITALL | unix.MSG_WAITFORONE
	receiveFlags = plainFlags | unix.MSG_PEEK | unix.MSG_TRUNC
	sendFlags    = plainFlags | unix.MSG_MORE | unix.MSG_EOR | unix.MSG_CONFIRM | unix.MSG_DONTROUTE
)

func (t *thread) receive(s *inet.Socket, f *file, m message) outcome {
	switch {
	case m.flags&unix.MSG_ERRQUEUE != 0 && s.WantsErrorQueue():
		return t.refuse("the queue of errors of a socket (MSG_ERRQUEUE)", unix.EAGAIN)
	case m.flags&unix.MSG_ERRQUEUE != 0:
		return failure(unix.EAGAIN)
	case m.flags&^receiveFlags != 0:
		return t.refuse(fmt.Sprintf("a receive with the flags %#x", m.flags), unix.EOPNOTSUPP)
	case m.size() == 0 && !s.UDP:
		return 0
	}

	data, sender, err := s.Peek()
	if err == unix.EAGAIN {
		return t.await(f, unix.POLLIN, m.flags)
	}
	if err != 0 {
		return t.partly(failure(err))
	}

	n := min(len(data), m.size()-t.progress)
	discards := m.flags&unix.MSG_TRUNC != 0 && !s.UDP // tcp(7)
	if !discards {
		n = t.scatter(m.parts, t.progress, data)
	}

	t.rounds = 0
	peeks := m.flags&unix.MSG_PEEK != 0
	if !peeks {
		s.Take(n)
	}

	var name []byte
	var resultFlags uint32
	if s.UDP {
		name = s.Encode(sender)
		if n < len(data) {
			resultFlags = unix.MSG_TRUNC
		}
		if m.flags&unix.MSG_TRUNC != 0 {
			n = len(data)
		}
	}
	if m.from.address != 0 {
		t.putSized(m.from, name, true)
	}
	if m.header != 0 { // msg_controllen has two words, and msg_flags follows it
		tracee.Put(t, m.header+pointer(unsafe.Offsetof(msghdr{}.controlSize)), 0, 0, resultFlags)
	}

	wantsAll := m.flags&unix.MSG_WAITALL != 0 && !s.UDP
	isShort := n > 0 && t.progress+n < m.size()
	if wantsAll && isShort && peeks && f.blocks(m.flags) {
		t.k.Ignore("MSG_WAITALL together with MSG_PEEK")
	}
	if wantsAll && isShort && !peeks {
		t.progress += n
		return t.await(f, unix.POLLIN, m.flags)
	}
	return outcome(t.progress + n)
}

func (t *thread) send(s *inet.Socket, f *file, m message) outcome {
	joinsDatagrams := s.UDP && m.flags&unix.MSG_MORE != 0
	if m.flags&^sendFlags != 0 || joinsDatagrams {
		return t.refuse(fmt.Sprintf("a send with the flags %#x", m.flags), unix.EOPNOTSUPP)
	}
	if m.header != 0 && tracee.Get[msghdr](t, m.header).controlSize > 0 {
		t.k.Ignore("a control message")
	}

	var to *inet.Address
	if s.UDP && m.to.address != 0 {
		to = new(t.address(s, m.to))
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

func (t *thread) failSend(err unix.Errno, flags uint32) outcome {
	if err == unix.EPIPE && flags&unix.MSG_NOSIGNAL == 0 {
		tracee.Check("send SIGPIPE", unix.Tgkill(t.p.pid, t.TID, unix.SIGPIPE))
		t.maySignal = true
	}
	return failure(err)
}

// several is recvmmsg and sendmmsg. Only the first message may wait.
func several(t *thread, a args) outcome {
	fd := a[0].FD()
	headersAt := a[1].Pointer()
	count := a[2].Uint()
	flags := a[3].Uint()

	f := t.socketFile(fd)
	defer f.close()
	switch {
	case f.isUnix():
		return t.refuse("several messages at once on a Unix socket", unix.ENOSYS)
	case f.inet == nil:
		return pass
	}

	transfer := t.send
	if t.number == unix.SYS_RECVMMSG {
		transfer = t.receive
		if count > 1 && flags&unix.MSG_WAITFORONE == 0 && f.blocks(flags) {
			t.k.Ignore("a recvmmsg that waits for several messages")
		}
	}

	const headerSize = 64 // of a struct mmsghdr, which is a struct msghdr and the result
	count = min(count, partsMax)
	for i := range count {
		header := headersAt + headerSize*pointer(i)
		result := transfer(f.inet, &f.file, t.messageAt(header, flags))
		if result < 0 && i == 0 {
			return result
		}
		if result < 0 {
			return outcome(i)
		}

		tracee.Put(t, header+unix.SizeofMsghdr, uint32(result))
		t.progress = 0
		flags |= unix.MSG_DONTWAIT
	}
	return outcome(count)
}
