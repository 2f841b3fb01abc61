package labguest

import (
	"slices"
	"syscall"
	"unsafe"

	"labguest/wire"
)

const (
	datagramMax  = 65507 // udp(7) over IPv4
	datagramsMax = 256   // about what the default receive buffer of Linux holds of small ones
)

// aim is connect for UDP.
func (s *socket) aim(address int64) errno {
	s.remote, s.connected = address, true
	if s.local>>16 == 0 && address>>40 == 127 {
		s.local |= (127<<24 | 1) << 16
	} else if s.local>>16 == 0 {
		s.local |= page.Address << 16
	}
	return s.bound()
}

// bound gives the socket a port if it has none.
func (s *socket) bound() errno {
	if s.local&0xffff != 0 {
		return 0
	}
	return s.register(wire.Bind)
}

func (s *socket) sendDatagram(b []byte, to unsafe.Pointer) (uintptr, errno) {
	address := s.remote
	switch {
	case to != nil:
		address = addressAt(to)
	case !s.connected:
		return 0, syscall.EDESTADDRREQ
	}
	if len(b) > datagramMax {
		return 0, syscall.EMSGSIZE
	}
	if err := s.bound(); err != 0 {
		return 0, err
	}
	tell(wire.Message{Op: wire.Datagram, ID: s.id, A: address, Data: b})
	return uintptr(len(b)), 0
}

func (s *socket) arrive(m wire.Message) {
	if len(s.datagrams) < datagramsMax && (!s.connected || m.A == s.remote) {
		m.Data = slices.Clone(m.Data)
		s.datagrams = append(s.datagrams, m)
	}
}

func (s *socket) receiveDatagram(b []byte, peek bool, from unsafe.Pointer, size *uint32) (uintptr, errno) {
	if len(s.datagrams) == 0 {
		return 0, syscall.EAGAIN
	}
	m := s.datagrams[0]
	if !peek {
		s.datagrams = s.datagrams[1:]
	}
	putAddress(from, size, m.A)
	return uintptr(copy(b, m.Data)), 0
}
