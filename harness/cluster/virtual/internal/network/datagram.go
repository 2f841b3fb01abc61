package network

import (
	"math/rand/v2"
	"net"
	"time"
)

// Binding is a socket of UDP.
type Binding struct {
	Place
	Receive func(from *net.TCPAddr, data []byte) // is called with the mutex of the network
}

// Bind lets b receive. Its error is a syscall.Errno.
func (h *Host) Bind(b *Binding) error {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	return h.bound.add(b)
}

// Unbind undoes Bind, if b is bound.
func (h *Host) Unbind(b *Binding) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.bound.remove(b)
}

// Datagram is a packet of UDP.
type Datagram struct {
	From, To *net.TCPAddr
	Data     []byte
	Age      time.Duration // how long ago it was sent
	Refused  func()        // is called when ICMP reports that the port is closed
}

// Send sends a datagram. Each has its own latency, so they overtake each other, except on the loopback host. What a fault
// drops is lost.
func (h *Host) Send(d Datagram, random *rand.Rand) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()

	name, _, err := h.resolve("tcp", d.To.String())
	if err != nil {
		return
	}
	if n.tap == nil || !n.tap.holdsDatagram(h, name, d, random) {
		h.carry(name, d, random)
	}
}

// carry is Send behind the Tap. The caller holds the mutex of the network.
func (h *Host) carry(name string, d Datagram, random *rand.Rand) {
	n := h.net
	there := n.link(h.Name, name)
	if there.cuts > 0 {
		there.held++
		return
	}

	delay, lost := n.delay(there, random, len(d.Data))
	if lost {
		return
	}
	delay -= d.Age
	if h.IP.IsLoopback() {
		delay = max(delay, time.Until(h.lastDatagram), 0) + 1
		h.lastDatagram = time.Now().Add(delay)
	}

	time.AfterFunc(delay, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		to := n.hosts[name]
		b := to.bound.find(d.To, d.From.Port)
		switch {
		case there.cuts > 0 || to.off:
		case b != nil:
			b.Receive(d.From, d.Data)
		case n.link(name, h.Name).cuts == 0:
			time.AfterFunc(n.latency, d.Refused)
		}
	})
}
