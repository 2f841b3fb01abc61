package labguest

import (
	"slices"
	"syscall"
	"unsafe"

	"labguest/wire"
)

const datagramMax = 65507 // udp(7) over IPv4

// cost is about what a datagram counts against the receive buffer. The default buffer of Linux holds 256 small ones.
func cost(datagram []byte) int { return max(832, len(datagram)+640) }

// aim is connect for UDP. Programs aim at an address outside of the cluster to learn their own.
func (s *socket) aim(address int64) errno {
	s.remote, s.connected = address, true
	err := s.bound()
	if s.local>>16 == 0 {
		s.local |= either(isLoopback(address), 127<<24|1, page.Address) << 16
	}
	return err
}

func (s *socket) sendDatagram(b []byte, to unsafe.Pointer) (uintptr, errno) {
	const dns = 53 // the lab answers for each name server
	address, err := s.remote, errno(0)
	if to != nil {
		address, err = s.reach(addressAt(to))
	}
	switch {
	case err != 0:
		return 0, err
	case to == nil && !s.connected:
		return 0, syscall.EDESTADDRREQ
	case len(b) > datagramMax:
		return 0, syscall.EMSGSIZE
	case s.err != 0:
		return 0, s.report()
	}
	if err := s.bound(); err != 0 {
		return 0, err
	}
	switch ip := address >> 16; {
	case ip>>28 == 0xe || ip&0xffff == 0xffff:
		ignore("multicast or broadcast")
	case isOutside(address) && portOf(address) != dns && !page.Confined:
		ignore(outside)
	default:
		tell(wire.Message{Op: wire.Datagram, ID: s.id, A: address, B: s.local, Data: b})
	}
	return uintptr(len(b)), 0
}

func (s *socket) arrive(m wire.Message) {
	fits := s.queued == 0 || s.queued+cost(m.Data) <= int(s.options[wire.ReceiveBuffer])
	if fits && (!s.connected || m.A == s.remote) {
		m.Data = slices.Clone(m.Data)
		s.datagrams, s.queued = append(s.datagrams, m), s.queued+cost(m.Data)
	}
}

func (s *socket) receiveDatagram(v vector, flags uintptr, from unsafe.Pointer, size *uint32) (n uintptr, truncated bool, err errno) {
	if s.err != 0 {
		return 0, false, s.report()
	}
	if len(s.datagrams) == 0 {
		return 0, false, syscall.EAGAIN
	}
	m := s.datagrams[0]
	if flags&syscall.MSG_PEEK == 0 {
		s.datagrams, s.queued = s.datagrams[1:], s.queued-cost(m.Data)
	}
	putAddress(from, size, m.A)
	copied := v.scatter(m.Data)
	return uintptr(either(flags&syscall.MSG_TRUNC != 0, len(m.Data), copied)), copied < len(m.Data), 0
}
