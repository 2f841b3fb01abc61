package virtual

import (
	"math/rand/v2"
	"net"
	"syscall"
	"time"

	"raftlab/internal/overlay/wire"
)

// bind gives a socket of UDP its port.
func (s *socket) bind(at *net.TCPAddr) (int64, error) {
	for _, h := range s.g.hostsAt(at.IP) {
		h.net.mu.Lock()
		defer h.net.mu.Unlock()
		for s.port = at.Port; s.port == 0 || at.Port == 0 && h.bound[s.port] != nil; {
			s.port = h.freePort()
		}
		if h.bound[s.port] != nil {
			return 0, syscall.EADDRINUSE
		}
		if h.bound == nil {
			h.bound = map[int]*socket{}
		}
		h.bound[s.port], at.Port = s, s.port
	}
	return int64(s.port), nil
}

func (s *socket) unbind() {
	for _, h := range s.g.hostsAt(net.IPv4zero) {
		h.net.mu.Lock()
		if h.bound[s.port] == s {
			delete(h.bound, s.port)
		}
		h.net.mu.Unlock()
	}
}

// sendDatagram sends a packet of UDP. Each has its own latency, so packets overtake each other. What a fault drops is lost.
func (h *host) sendDatagram(port int, to *net.TCPAddr, data []byte, late time.Duration, random *rand.Rand) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	name, _, err := h.resolve("tcp", to.String())
	if err != nil {
		return
	}
	l := n.link(h.name, name)
	if l.cuts > 0 {
		l.held++
		return
	}
	delay, lost := n.delay(l, random, len(data))
	if lost {
		return
	}
	time.AfterFunc(delay-late, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		if s := n.hosts[name].bound[to.Port]; s != nil && l.cuts == 0 {
			s.g.post(wire.Message{Op: wire.Datagram, ID: s.id, A: addressOf(h.ip, port), Data: data})
		}
	})
}
