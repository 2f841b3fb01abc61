package labguest

import (
	"syscall"
	"unsafe"

	"labguest/wire"
)

// socket is a socket of TCP or UDP. It contains what has arrived, so that a read needs no word with the lab.
type socket struct {
	id               int
	udp              bool
	local, remote    int64
	reading, writing direction
	closing          bool  // package poll lets no goroutine wait any more
	err              errno // which the next call reports, as sock_error in include/net/sock.h does

	backlog   []*socket
	datagrams []wire.Message

	connected bool
	unread    []byte
	room      int64 // bytes that the socket accepts
	ended     bool  // nothing follows the unread bytes
	shut      bool  // nothing can be sent
	abortive  bool  // SO_LINGER is zero, so a close sends a reset
}

var (
	sockets map[int]*socket
	opened  int
)

func newSocket(family, kind, protocol uintptr) (uintptr, errno) {
	const mptcp = 262
	plain := kind &^ (syscall.SOCK_NONBLOCK | syscall.SOCK_CLOEXEC)
	switch {
	case family == syscall.AF_INET6: // as on a machine without IPv6
		return 0, syscall.EAFNOSUPPORT
	case family == syscall.AF_UNIX:
		return refuse("a Unix socket", syscall.EAFNOSUPPORT)
	case family == syscall.AF_NETLINK:
		return refuse("a netlink socket", syscall.EAFNOSUPPORT)
	case protocol == mptcp:
		return 0, syscall.EPROTONOSUPPORT
	case family != syscall.AF_INET || plain != syscall.SOCK_STREAM && plain != syscall.SOCK_DGRAM || kind&syscall.SOCK_NONBLOCK == 0,
		protocol != 0 && protocol != syscall.IPPROTO_TCP && protocol != syscall.IPPROTO_UDP:
		return refuse("a raw socket", syscall.EPERM)
	}
	s := &socket{id: wire.FirstSocket + opened, udp: plain == syscall.SOCK_DGRAM}
	opened++
	sockets[s.id] = s
	return uintptr(s.id), 0
}

// deliver applies a message of the lab to its socket.
func deliver(m wire.Message) {
	s := sockets[m.ID]
	if s == nil { // the program has closed it earlier in this turn
		if m.Op == wire.Accepted {
			tell(wire.Message{Op: wire.Close, ID: int(m.A), A: 1})
		}
		return
	}
	switch m.Op {
	case wire.Connected:
		s.local, s.remote, s.connected, s.room = m.A, m.B, true, page.Buffer
		s.writing.change()
		return
	case wire.Room:
		s.room += m.A
		s.writing.change()
		return
	case wire.Accepted:
		sockets[int(m.A)] = &socket{id: int(m.A)}
		s.backlog = append(s.backlog, sockets[int(m.A)])
	case wire.Failed:
		s.err, s.ended, s.shut = errno(m.A), true, true
		s.writing.change()
	case wire.Data:
		s.unread = append(s.unread, m.Data...)
	case wire.End:
		s.ended = true
	case wire.Datagram:
		s.arrive(m)
	}
	s.reading.change()
}

func (s *socket) call(c *request) (uintptr, errno) {
	switch c.Trap {
	case syscall.SYS_READ:
		return s.read(bytesOf(c, 1), 0, nil, nil)
	case syscall.SYS_RECVFROM:
		return s.read(bytesOf(c, 1), c.Arg(3), c.Pointer(4), (*uint32)(c.Pointer(5)))
	case syscall.SYS_RECVMSG:
		h := (*syscall.Msghdr)(c.Pointer(1))
		if h.Controllen, h.Flags = 0, 0; h.Iovlen == 1 {
			return s.read(unsafe.Slice(h.Iov.Base, h.Iov.Len), c.Arg(2), unsafe.Pointer(h.Name), &h.Namelen)
		}
	case syscall.SYS_WRITE:
		return s.write(bytesOf(c, 1), nil)
	case syscall.SYS_WRITEV:
		return s.write(gather(c.Pointer(1), c.Arg(2)), nil)
	case syscall.SYS_SENDTO:
		return s.write(bytesOf(c, 1), c.Pointer(4))
	case syscall.SYS_SENDMSG:
		h := (*syscall.Msghdr)(c.Pointer(1))
		return s.write(gather(unsafe.Pointer(h.Iov), uintptr(h.Iovlen)), unsafe.Pointer(h.Name))
	case syscall.SYS_BIND:
		return 0, s.bind(addressAt(c.Pointer(1)))
	case syscall.SYS_LISTEN:
		return 0, s.register(wire.Listen)
	case syscall.SYS_ACCEPT4:
		return s.accept(c)
	case syscall.SYS_CONNECT:
		return 0, s.connect(addressAt(c.Pointer(1)))
	case syscall.SYS_SHUTDOWN:
		return 0, s.shutdown(c.Arg(1))
	case syscall.SYS_CLOSE:
		s.close()
		return 0, 0
	case syscall.SYS_GETSOCKNAME:
		putAddress(c.Pointer(1), (*uint32)(c.Pointer(2)), s.local)
		return 0, 0
	case syscall.SYS_GETPEERNAME:
		if !s.connected {
			return 0, syscall.ENOTCONN
		}
		putAddress(c.Pointer(1), (*uint32)(c.Pointer(2)), s.remote)
		return 0, 0
	case syscall.SYS_GETSOCKOPT:
		s.option(c.Arg(1), c.Arg(2), unsafe.Slice((*byte)(c.Pointer(3)), *(*uint32)(c.Pointer(4))))
		return 0, 0
	case syscall.SYS_SETSOCKOPT:
		if c.Arg(1) == syscall.SOL_SOCKET && c.Arg(2) == syscall.SO_LINGER {
			l := (*syscall.Linger)(c.Pointer(3))
			s.abortive = l.Onoff != 0 && l.Linger == 0
		}
		return 0, 0
	case syscall.SYS_FCNTL:
		if c.Arg(1) == syscall.F_DUPFD || c.Arg(1) == syscall.F_DUPFD_CLOEXEC {
			return refuseDup()
		}
		return syscall.O_RDWR | syscall.O_NONBLOCK, 0
	}
	return refuseCall(c)
}

func addressAt(p unsafe.Pointer) (address int64) {
	raw := (*[8]byte)(p) // of a sockaddr_in: family, port, address
	for _, i := range [...]int{4, 5, 6, 7, 2, 3} {
		address = address<<8 | int64(raw[i])
	}
	return address
}

func putAddress(p unsafe.Pointer, size *uint32, a int64) {
	if p != nil {
		*(*[16]byte)(p) = [16]byte{syscall.AF_INET, 0, byte(a >> 8), byte(a), byte(a >> 40), byte(a >> 32), byte(a >> 24), byte(a >> 16)}
		*size = 16
	}
}

// option answers getsockopt. Servers read the state in TCP_INFO to learn whether a client has gone. Everything else is zero.
func (s *socket) option(level, name uintptr, value []byte) {
	const established, closed, closeWait = 1, 7, 8 // include/net/tcp_states.h
	clear(value)
	switch {
	case level == syscall.SOL_SOCKET && name == syscall.SO_ERROR:
		value[0] = byte(s.report())
	case level != syscall.IPPROTO_TCP || name != syscall.TCP_INFO:
	case s.ended && s.shut:
		value[0] = closed
	case s.ended:
		value[0] = closeWait
	default:
		value[0] = established
	}
}

func (s *socket) report() (err errno) {
	err, s.err = s.err, 0
	return err
}

func (s *socket) bind(address int64) errno {
	if ip := address >> 16; ip != 0 && ip>>24 != 127 && ip != page.Address {
		return syscall.EADDRNOTAVAIL
	}
	if s.local = address; s.udp {
		return s.register(wire.Bind)
	}
	return 0
}

// register gets a port from the lab.
func (s *socket) register(op wire.Op) errno {
	port, err := ask(wire.Message{Op: op, ID: s.id, A: s.local})
	s.local |= port
	return err
}

func (s *socket) accept(c *request) (uintptr, errno) {
	if len(s.backlog) == 0 {
		return 0, syscall.EAGAIN
	}
	accepted := s.backlog[0]
	s.backlog = s.backlog[1:]
	putAddress(c.Pointer(1), (*uint32)(c.Pointer(2)), accepted.remote)
	return uintptr(accepted.id), 0
}

func (s *socket) connect(address int64) errno {
	if s.udp {
		return s.aim(address)
	}
	tell(wire.Message{Op: wire.Dial, ID: s.id, A: address})
	return syscall.EINPROGRESS
}

func (s *socket) read(b []byte, flags uintptr, from unsafe.Pointer, size *uint32) (uintptr, errno) {
	switch peek := flags&syscall.MSG_PEEK != 0; {
	case s.udp:
		return s.receiveDatagram(b, peek, from, size)
	case len(s.unread) > 0:
		n := copy(b, s.unread)
		if peek {
			return uintptr(n), 0
		}
		if n == len(s.unread) {
			s.unread = s.unread[:0]
		} else {
			s.unread = s.unread[n:]
		}
		tell(wire.Message{Op: wire.Taken, ID: s.id, A: int64(n)})
		return uintptr(n), 0
	case s.ended:
		return 0, s.report()
	}
	return 0, syscall.EAGAIN
}

func (s *socket) write(b []byte, to unsafe.Pointer) (uintptr, errno) {
	switch {
	case s.udp:
		return s.sendDatagram(b, to)
	case s.err != 0:
		return 0, s.report()
	case s.shut || !s.connected:
		return 0, syscall.EPIPE
	case len(b) == 0:
		return 0, 0
	case s.room == 0:
		return 0, syscall.EAGAIN
	}
	n := min(int64(len(b)), s.room, wire.DataMax)
	s.room -= n
	tell(wire.Message{Op: wire.Data, ID: s.id, Data: b[:n]})
	return uintptr(n), 0
}

func (s *socket) shutdown(how uintptr) errno {
	if !s.connected {
		return syscall.ENOTCONN
	}
	if how != syscall.SHUT_WR {
		s.ended = true
		s.reading.change()
	}
	if how != syscall.SHUT_RD && !s.shut {
		s.shut = true
		s.writing.change()
		tell(wire.Message{Op: wire.End, ID: s.id})
	}
	return 0
}

func (s *socket) close() {
	for _, waiting := range s.backlog {
		waiting.abortive = true
		waiting.close()
	}
	delete(sockets, s.id)
	m := wire.Message{Op: wire.Close, ID: s.id}
	if s.abortive {
		m.A = 1
	}
	tell(m)
}
