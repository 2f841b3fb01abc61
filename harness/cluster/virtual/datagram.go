package virtual

import (
	"net"
	"slices"
	"syscall"

	"raftlab/harness/cluster/virtual/internal/network"
	"raftlab/internal/virtual/wire"
)

// bind gives a socket of UDP its address.
func (s *socket) bind(at network.Place) error {
	s.binding = &network.Binding{Place: at, Receive: s.receive}
	for _, h := range s.g.hostsAt(at.IP) {
		if err := h.Bind(s.binding); err != nil {
			s.unbind()
			return err
		}
	}
	return nil
}

func (s *socket) unbind() {
	if s.binding != nil {
		s.g.host.Unbind(s.binding)
		s.g.loopback.Unbind(s.binding)
	}
}

func (s *socket) receive(from *net.TCPAddr, data []byte) {
	s.g.post(wire.Message{Op: wire.Datagram, ID: s.id, A: addressOf(from.IP, from.Port), Data: data})
}

func (s *socket) sendDatagram(m wire.Message) {
	g := s.g
	to := tcpAddress(m.A)
	if g.isNameServer(to) {
		if reply, err := g.answer(m.Data); err == nil { // a name server drops what it cannot read
			s.receive(to, reply)
		}
		return
	}

	if g.blocks(to) {
		return
	}

	h := g.hostFor(to.IP)
	from := tcpAddress(m.B)
	if from.IP.IsUnspecified() {
		from.IP = h.IP
	}

	refusal := wire.Message{Op: wire.Failed, ID: s.id, A: int64(syscall.ECONNREFUSED), B: m.A}
	h.Send(network.Datagram{From: from, To: to, Data: slices.Clone(m.Data), Age: age(m), Refused: func() { g.post(refusal) }}, g.random)
}
