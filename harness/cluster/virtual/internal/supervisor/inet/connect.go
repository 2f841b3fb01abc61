//go:build linux && amd64

package inet

import (
	"cmp"

	"golang.org/x/sys/unix"

	"raftlab/internal/virtual/wire"
)

const outside = "an address outside of the cluster"

func (n *Stack) own() int64 { return n.lab.Page().Address }

// isOutside reports whether an address is in neither of the service's networks.
func (n *Stack) isOutside(a Address) bool { return !a.isLoopback() && a.ip()>>16 != n.own()>>16 }

// Bind is bind(2).
func (s *Socket) Bind(a Address) unix.Errno {
	switch ip := a.ip(); {
	case a.isMulticast():
		s.stack.lab.Refuse("multicast")
		return unix.EADDRNOTAVAIL
	case ip != 0 && !a.isLoopback() && ip != s.stack.own():
		return unix.EADDRNOTAVAIL
	case s.Local.port() != 0:
		return unix.EINVAL
	case a.port() == 0:
		port, err := s.ask(wire.Message{Op: wire.Port})
		if err != 0 {
			return err
		}
		a |= Address(port)
	case !s.UDP && s.isTaken(a):
		return unix.EADDRINUSE
	}

	if s.UDP && !s.isDeaf() {
		shared := s.options.has(reusePort) || s.options.has(reuseAddress)
		_, err := s.ask(wire.Message{Op: wire.Bind, A: int64(a), B: number(shared)})
		if err != 0 {
			return err
		}
	}

	s.Local = a
	return 0
}

// isTaken reports whether another socket of TCP keeps s from an address (socket(7)).
func (s *Socket) isTaken(a Address) bool {
	for _, other := range s.stack.sockets {
		sameIP := other.Local == a || other.Local.ip() == 0 || a.ip() == 0
		apart := s.family != other.family && (s.isDeaf() || other.isDeaf())
		overlaps := !other.UDP && other.Local.port() == a.port() && sameIP && !apart

		both := func(option int) bool { return s.options.has(option) && other.options.has(option) }
		reusesAddress := both(reuseAddress) && !other.listens
		if overlaps && !both(reusePort) && !reusesAddress {
			return true
		}
	}
	return false
}

// needPort gives the socket a port if it has none.
func (s *Socket) needPort() unix.Errno {
	if s.Local.port() != 0 {
		return 0
	}
	return s.Bind(s.Local)
}

// Listen is listen(2). The backlog has no limit.
func (s *Socket) Listen() unix.Errno {
	switch {
	case s.UDP:
		return unix.EOPNOTSUPP
	case s.connected || s.dialing:
		return unix.EINVAL
	case s.released:
		s.stack.lab.Refuse("a listen after a shutdown or a failed connect")
		return unix.EINVAL
	}

	err := s.needPort()
	if err == 0 && !s.listens && !s.isDeaf() {
		_, err = s.ask(wire.Message{Op: wire.Listen, A: int64(s.Local), B: number(s.options.has(reusePort))})
	}
	s.listens = err == 0
	return err
}

// Waiting returns the connection that Accept would remove.
func (s *Socket) Waiting() (*Socket, unix.Errno) {
	switch {
	case s.UDP:
		return nil, unix.EOPNOTSUPP
	case !s.listens:
		return nil, unix.EINVAL
	case len(s.backlog) == 0:
		return nil, unix.EAGAIN
	}
	return s.backlog[0], 0
}

// Accept removes the connection that is Waiting.
func (s *Socket) Accept() { s.backlog = s.backlog[1:] }

// reach returns the address that the socket means by a destination.
func (s *Socket) reach(a Address) (Address, unix.Errno) {
	if a.ip() == 0 {
		a |= localhost
	}

	switch {
	case s.isDeaf():
		s.stack.lab.Refuse("IPv6")
		return 0, unix.ENETUNREACH
	case s.Local.isLoopback() && !a.isLoopback() && a.ip() != s.stack.own(): // ip_route_output_key_hash_rcu in net/ipv4/route.c
		return 0, unix.EINVAL
	case a.ip() == wire.NameServer && !s.UDP:
		s.stack.lab.Refuse("DNS over TCP")
		return 0, unix.ECONNREFUSED
	}
	return a, 0
}

// Connect is connect(2). As in __inet_stream_connect of net/ipv4/af_inet.c, a second call reports the outcome of the first.
func (s *Socket) Connect(a Address) unix.Errno {
	a, err := s.reach(a)
	switch {
	case err != 0:
		return err
	case s.UDP:
		return s.aim(a)
	case s.dialing && s.connected:
		s.dialing = false
		return 0
	case s.connected || s.listens:
		return unix.EISCONN
	case s.failed:
		s.dialing = false
		return cmp.Or(s.report(), unix.ECONNABORTED)
	case s.dialing:
		return unix.EALREADY
	case s.stack.isOutside(a) && !s.stack.lab.Page().Confined:
		s.stack.lab.Refuse(outside)
		return unix.ENETUNREACH
	}

	s.chosen = s.Local
	err = s.needAddress(a)
	if err != 0 {
		return err
	}

	s.Remote = a
	s.dialing = true
	s.tell(wire.Message{Op: wire.Dial, A: int64(a), B: int64(s.Local)})
	return unix.EINPROGRESS
}

// Spent reports whether connect has reported a failure. Linux then dials anew at the next call, for which the socket needs a Successor.
func (s *Socket) Spent() bool { return s.failed && !s.connected && !s.dialing && s.err == 0 }

// Successor returns a new socket with the options of this one, and with the address to which the program has bound it.
func (s *Socket) Successor() *Socket {
	next := s.stack.New(s.family, false)
	next.options = s.options
	next.Local = s.chosen

	usual := usualOptions()
	for i, value := range s.options.values[:wire.ReceiveBuffer+1] {
		if value != usual.values[i] {
			next.tell(wire.Message{Op: wire.Option, A: int64(i), B: int64(value)})
		}
	}
	return next
}

// aim is connect for UDP. Programs aim at an address outside of the cluster to learn their own.
func (s *Socket) aim(a Address) unix.Errno {
	s.Remote = a
	s.connected = true
	return s.needAddress(a)
}

// needAddress gives the socket the address from which it reaches a destination.
func (s *Socket) needAddress(a Address) unix.Errno {
	err := s.needPort()
	if s.Local.ip() == 0 && a.isLoopback() {
		s.Local |= localhost
	} else if s.Local.ip() == 0 {
		s.Local |= Address(s.stack.own() << 16)
	}
	return err
}

// Disconnect is connect with AF_UNSPEC. getaddrinfo of glibc uses it between the addresses that it tries.
func (s *Socket) Disconnect() unix.Errno {
	switch {
	case s.UDP:
		s.Local = s.Local.port()
		s.Remote = 0
		s.connected = false
	case s.connected || s.dialing:
		s.release(true)
		s.fail(unix.ECONNRESET, 0)
	}
	return 0
}

// Peer is getpeername(2).
func (s *Socket) Peer() (Address, unix.Errno) {
	if !s.connected || s.failed {
		return 0, unix.ENOTCONN
	}
	return s.Remote, 0
}

// Shutdown is shutdown(2).
func (s *Socket) Shutdown(how int) unix.Errno {
	switch {
	case how < unix.SHUT_RD || how > unix.SHUT_RDWR:
		return unix.EINVAL
	case s.listens && how == unix.SHUT_WR:
		return 0
	case s.listens || s.awaitsPeer(): // this is how one thread ends the accept or the connect of another
		s.listens = false
		s.fail(0, 0)
		return 0
	case !s.UDP && (!s.connected || s.failed):
		return unix.ENOTCONN
	}

	if how != unix.SHUT_WR {
		s.ended = true
		s.mirror.End()
	}
	if how != unix.SHUT_RD && !s.shut {
		s.shut = true
		if !s.UDP {
			s.tell(wire.Message{Op: wire.End})
		}
	}

	if !s.connected { // inet_shutdown has the effect all the same
		return unix.ENOTCONN
	}
	return 0
}
