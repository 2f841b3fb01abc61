//go:build linux && amd64

package inet

import (
	"slices"

	"golang.org/x/sys/unix"

	"raftlab/internal/virtual/wire"
)

const datagramMax = 65507 // udp(7) over IPv4

// cost is about what a datagram counts against the receive buffer. The default buffer of Linux holds 256 small ones.
func cost(datagram []byte) int { return max(832, len(datagram)+640) }

func (s *Socket) arrive(m wire.Message) {
	fits := s.queued == 0 || s.queued+cost(m.Data) <= int(s.options.values[wire.ReceiveBuffer])
	isWelcome := !s.connected || Address(m.A) == s.Remote
	if fits && isWelcome {
		m.Data = slices.Clone(m.Data)
		s.datagrams = append(s.datagrams, m)
		s.queued += cost(m.Data)
		s.mirror.Arrive()
	}
}

// Peek returns the unread bytes, or the next datagram with its sender. No bytes and no error are the end of a connection.
func (s *Socket) Peek() (data []byte, from Address, err unix.Errno) {
	switch {
	case len(s.unread) > 0:
		return s.unread, 0, 0
	case s.err != 0:
		return nil, 0, s.report()
	case len(s.datagrams) > 0:
		return s.datagrams[0].Data, Address(s.datagrams[0].A), 0
	case s.ended:
		return nil, 0, 0
	case s.lacksConnection():
		return nil, 0, unix.ENOTCONN
	}
	return nil, 0, unix.EAGAIN
}

// lacksConnection reports whether the socket needs a connection, and neither has one nor tries to get one.
func (s *Socket) lacksConnection() bool { return !s.UDP && !s.connected && !s.dialing }

// Take removes so many bytes of those that Peek has returned, or the whole datagram.
func (s *Socket) Take(n int) {
	switch {
	case len(s.datagrams) > 0:
		s.queued -= cost(s.datagrams[0].Data)
		s.datagrams = s.datagrams[1:]
	case n > 0:
		s.unread = s.unread[n:]
		s.tell(wire.Message{Op: wire.Taken, A: int64(n)})
	}
}

// Unread is the ioctl FIONREAD.
func (s *Socket) Unread() int {
	if len(s.datagrams) > 0 {
		return len(s.datagrams[0].Data)
	}
	return len(s.unread)
}

// MayBeSending reports whether the peer may not have acknowledged all bytes. The lab tells about them only in large steps.
func (s *Socket) MayBeSending() bool { return s.hasSent && !s.failed }

// Room returns how many of so many bytes the next Send may have.
func (s *Socket) Room(size int) (int, unix.Errno) {
	switch {
	case s.UDP && size > datagramMax:
		return 0, unix.EMSGSIZE
	case s.err != 0:
		return 0, s.report()
	case s.shut || s.lacksConnection():
		return 0, unix.EPIPE
	case s.UDP:
		return size, 0
	case !s.connected, s.room <= 0 && size > 0:
		return 0, unix.EAGAIN
	}
	return min(size, int(max(s.room, 0)), wire.DataMax), 0
}

// Send sends bytes for which there is Room. Only UDP looks at the address, which may be nil.
func (s *Socket) Send(data []byte, to *Address) unix.Errno {
	if s.UDP {
		return s.sendDatagram(data, to)
	}
	if len(data) > 0 {
		s.room -= int64(len(data))
		s.hasSent = true
		s.tell(wire.Message{Op: wire.Data, Data: data})
	}
	return 0
}

func (s *Socket) sendDatagram(data []byte, to *Address) (err unix.Errno) {
	const dns = 53 // the lab answers for each name server
	a := s.Remote
	if to != nil {
		a, err = s.reach(*to)
	} else if !s.connected {
		err = unix.EDESTADDRREQ
	}
	if err == 0 {
		err = s.needPort()
	}

	switch {
	case err != 0:
		return err
	case a.isMulticast() || a.isBroadcast():
		s.stack.lab.Ignore("multicast or broadcast")
	case s.stack.isOutside(a) && a.port() != dns && !s.stack.lab.Page().Confined:
		s.stack.lab.Ignore(outside)
	default:
		s.tell(wire.Message{Op: wire.Datagram, A: int64(a), B: int64(s.Local), Data: data})
	}
	return 0
}
