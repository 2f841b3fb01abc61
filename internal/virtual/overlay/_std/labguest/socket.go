package labguest

import (
	"cmp"
	"runtime"
	"syscall"
	"unsafe"

	"labguest/wire"
)

// socket is a socket of TCP or UDP. It contains what has arrived, so that a read needs no word with the lab.
type socket struct {
	id               int
	udp              bool
	local, remote    int64
	options          options
	linger           syscall.Linger
	reading, writing direction
	closing          bool  // package poll lets no goroutine wait any more
	err              errno // which the next call reports, as sock_error in include/net/sock.h does

	listens    bool
	backlog    []*socket
	backlogMax int

	datagrams []wire.Message
	queued    int // what they count against the receive buffer

	connected bool
	unread    []byte
	room      int64 // bytes that the socket accepts
	ended     bool  // nothing follows the unread bytes
	shut      bool  // nothing can be sent
	fullSince int64 // when a write first found no room; zero if the last one found some
}

var (
	sockets map[int]*socket
	opened  int
)

func newSocket(family, kind, protocol uintptr) (uintptr, errno) {
	const mptcp = 262
	plain := kind &^ (syscall.SOCK_NONBLOCK | syscall.SOCK_CLOEXEC)
	switch {
	case family == syscall.AF_INET6:
		return refuseUnlessProbe("net.(*ipStackCapabilities).probe", "IPv6", syscall.EAFNOSUPPORT)
	case family == syscall.AF_UNIX:
		return refuse("a Unix socket", syscall.EAFNOSUPPORT)
	case family == syscall.AF_NETLINK:
		return refuse("a netlink socket", syscall.EAFNOSUPPORT)
	case protocol == mptcp:
		return 0, syscall.EPROTONOSUPPORT // as in a kernel without it; package net then uses TCP
	case family != syscall.AF_INET || plain != syscall.SOCK_STREAM && plain != syscall.SOCK_DGRAM,
		protocol != 0 && protocol != syscall.IPPROTO_TCP && protocol != syscall.IPPROTO_UDP:
		return refuse("a raw socket", syscall.EPERM)
	case kind&syscall.SOCK_NONBLOCK == 0:
		return refuse("a socket that blocks", syscall.EPERM)
	}
	s := &socket{id: wire.FirstSocket + opened, udp: plain == syscall.SOCK_DGRAM, options: usualOptions()}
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
		s.checkFull()
		s.writing.change()
		return
	case wire.Accepted:
		sockets[int(m.A)] = &socket{id: int(m.A), options: s.options, linger: s.linger}
		s.backlog = append(s.backlog, sockets[int(m.A)])
		if len(s.backlog) > s.backlogMax+1 {
			ignore("a limit of the connections that wait for an accept")
		}
	case wire.Failed:
		if !s.udp {
			s.err, s.ended, s.shut = errno(m.A), true, true
		} else if s.connected && s.remote == m.B { // only such a socket gets errors of ICMP: see udp(7)
			s.err = errno(m.A)
		}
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
	case syscall.SYS_BIND:
		return 0, s.bind(addressAt(c.Pointer(1)))
	case syscall.SYS_LISTEN:
		return 0, s.listen(int(c.Arg(1)))
	case syscall.SYS_ACCEPT4:
		return s.accept(c)
	case syscall.SYS_CONNECT:
		return 0, s.connect(addressAt(c.Pointer(1)))
	case syscall.SYS_SHUTDOWN:
		return 0, s.shutdown(c.Arg(1))
	case syscall.SYS_CLOSE:
		s.close(s.linger.Onoff != 0 && s.linger.Linger == 0)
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
		return 0, s.option(c.Arg(1), c.Arg(2), c.Pointer(3), (*uint32)(c.Pointer(4)))
	case syscall.SYS_SETSOCKOPT:
		return 0, s.setOption(c.Arg(1), c.Arg(2), bytesOf(c, 3))
	case syscall.SYS_FCNTL:
		return s.control(c.Arg(1), c.Arg(2))
	}
	return s.transfer(c)
}

// control answers fcntl.
func (s *socket) control(command, value uintptr) (uintptr, errno) {
	switch {
	case command == syscall.F_DUPFD || command == syscall.F_DUPFD_CLOEXEC:
		return refuseDup()
	case command == syscall.F_GETFL:
		return syscall.O_RDWR | syscall.O_NONBLOCK, 0
	case command == syscall.F_GETFD:
		return syscall.FD_CLOEXEC, 0
	case command == syscall.F_SETFL && value&syscall.O_NONBLOCK == 0:
		return refuse("a socket that blocks", syscall.EPERM)
	case command == syscall.F_SETFL || command == syscall.F_SETFD:
		return 0, 0
	}
	return refuseValue("the fcntl", command, syscall.EINVAL)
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

func (s *socket) report() (err errno) {
	err, s.err = s.err, 0
	return err
}

func isLoopback(address int64) bool { return address>>40 == 127 }

func portOf(address int64) int64 { return address & 0xffff }

func (s *socket) bind(address int64) errno {
	ip := address >> 16
	switch {
	case ip>>28 == 0xe:
		_, err := refuse("multicast", syscall.EADDRNOTAVAIL)
		return err
	case ip != 0 && !isLoopback(address) && ip != page.Address:
		return syscall.EADDRNOTAVAIL
	case portOf(s.local) != 0:
		return syscall.EINVAL
	case portOf(address) == 0:
		port, _ := ask(wire.Message{Op: wire.Port, ID: s.id})
		address |= port
	case !s.udp && s.taken(address):
		return syscall.EADDRINUSE
	}
	if s.udp {
		shared := s.options[optionReusePort] != 0 || s.options[optionReuseAddress] != 0
		if _, err := ask(wire.Message{Op: wire.Bind, ID: s.id, A: address, B: either[int64](shared, 1, 0)}); err != 0 {
			return err
		}
	}
	s.local = address
	return 0
}

// taken reports whether another socket of TCP keeps s from an address (socket(7)).
func (s *socket) taken(address int64) bool {
	for _, other := range sockets {
		both := func(option int) bool { return s.options[option] != 0 && other.options[option] != 0 }
		same := portOf(other.local) == portOf(address) && (other.local == address || other.local>>16 == 0 || address>>16 == 0)
		if same && !other.udp && !both(optionReusePort) && (other.listens || !both(optionReuseAddress)) {
			return true
		}
	}
	return false
}

// bound gives the socket a port if it has none.
func (s *socket) bound() errno {
	if portOf(s.local) != 0 {
		return 0
	}
	return s.bind(s.local)
}

func (s *socket) listen(backlog int) errno {
	if s.udp {
		return syscall.EOPNOTSUPP
	}
	s.backlogMax = backlog
	if backlog == syscall.SOMAXCONN { // package net asks for this without /proc, and otherwise for the default of net.core.somaxconn
		s.backlogMax = 4096
	}
	err := s.bound()
	if err == 0 && !s.listens {
		_, err = ask(wire.Message{Op: wire.Listen, ID: s.id, A: s.local, B: either[int64](s.options[optionReusePort] != 0, 1, 0)})
		s.listens = err == 0
	}
	return err
}

func (s *socket) accept(c *request) (uintptr, errno) {
	switch {
	case !s.listens:
		return 0, syscall.EINVAL
	case len(s.backlog) == 0:
		return 0, syscall.EAGAIN
	case c.Arg(3)&syscall.SOCK_NONBLOCK == 0:
		return refuse("a socket that blocks", syscall.EPERM)
	}
	accepted := s.backlog[0]
	s.backlog = s.backlog[1:]
	putAddress(c.Pointer(1), (*uint32)(c.Pointer(2)), accepted.remote)
	return uintptr(accepted.id), 0
}

// reach returns the address that the socket means by a destination.
func (s *socket) reach(address int64) (int64, errno) {
	if address>>16 == 0 {
		address |= (127<<24 | 1) << 16
	}
	ip := address >> 16
	switch {
	case isLoopback(s.local) && !isLoopback(address) && ip != page.Address: // ip_route_output_key_hash_rcu in net/ipv4/route.c
		return 0, syscall.EINVAL
	case ip == wire.NameServer && !s.udp:
		_, err := refuse("DNS over TCP", syscall.ECONNREFUSED)
		return 0, err
	}
	return address, 0
}

func (s *socket) connect(address int64) errno {
	address, err := s.reach(address)
	switch {
	case err != 0:
		return err
	case s.udp:
		return s.aim(address)
	case s.connected || s.listens:
		return syscall.EISCONN
	case s.remote != 0:
		return syscall.EALREADY
	case isOutside(address) && !page.Confined:
		_, err = refuse(outside, syscall.ENETUNREACH)
		return err
	}
	s.remote = address
	tell(wire.Message{Op: wire.Dial, ID: s.id, A: address, B: s.local})
	return syscall.EINPROGRESS
}

const outside = "an address outside of the cluster"

// isOutside reports whether an address is in neither of the machine's networks.
func isOutside(address int64) bool { return !isLoopback(address) && address>>32 != page.Address>>16 }

func (s *socket) read(v vector, peek bool) (uintptr, errno) {
	switch {
	case len(s.unread) > 0:
		n := v.scatter(s.unread)
		if peek || n == 0 {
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

func (s *socket) write(b []byte) (uintptr, errno) {
	switch {
	case s.err != 0:
		return 0, s.report()
	case s.shut || !s.connected:
		return 0, syscall.EPIPE
	case len(b) == 0:
		return 0, 0
	case s.room <= 0:
		s.fullSince = cmp.Or(s.fullSince, runtime.LabNow())
		return 0, syscall.EAGAIN
	}
	n := min(int64(len(b)), s.room, wire.DataMax)
	s.room -= n
	tell(wire.Message{Op: wire.Data, ID: s.id, Data: b[:n]})
	return uintptr(n), 0
}

// checkFull ends a time without room. Since Linux 5.11, TCP_USER_TIMEOUT also ends a connection whose peer does not read (tcp(7)).
func (s *socket) checkFull() {
	if limit := int64(s.options[wire.UserTimeout]) * 1e6; limit > 0 && s.fullSince != 0 && runtime.LabNow()-s.fullSince > limit {
		ignore("TCP_USER_TIMEOUT while the peer does not read")
	}
	s.fullSince = 0
}

func (s *socket) shutdown(how uintptr) errno {
	if s.udp || s.listens {
		_, err := refuse("the shutdown of a socket without a connection", syscall.ENOTCONN)
		return err
	}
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

func (s *socket) close(reset bool) {
	for _, waiting := range s.backlog {
		waiting.close(true)
	}
	delete(sockets, s.id)
	tell(wire.Message{Op: wire.Close, ID: s.id, A: either[int64](reset, 1, 0)})
}
