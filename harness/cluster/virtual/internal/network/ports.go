package network

import (
	"net"
	"slices"
	"syscall"
)

// Place is the local address of a socket that receives.
type Place struct {
	IP     net.IP // nil or unspecified: all addresses of the host
	Port   int
	Shared bool // other such sockets may have the same address, as with SO_REUSEPORT
}

func (p Place) place() Place { return p }

func (p Place) everywhere() bool { return p.IP == nil || p.IP.IsUnspecified() }

type placed interface {
	comparable
	place() Place
}

// ports contains the sockets of one protocol, by their ports.
type ports[T placed] map[int][]T

func (all ports[T]) add(socket T) error {
	p := socket.place()
	for _, other := range all[p.Port] {
		q := other.place()
		overlap := p.everywhere() || q.everywhere() || p.IP.Equal(q.IP)
		bothShare := p.Shared && q.Shared
		if overlap && !bothShare {
			return syscall.EADDRINUSE
		}
	}

	all[p.Port] = append(all[p.Port], socket)
	return nil
}

func (all ports[T]) remove(socket T) {
	port := socket.place().Port
	all[port] = slices.DeleteFunc(all[port], func(other T) bool { return other == socket })
	if len(all[port]) == 0 {
		delete(all, port)
	}
}

// find returns the socket that gets what a flow sends to an address, or nil. A socket with exactly this address comes first.
func (all ports[T]) find(to *net.TCPAddr, flow int) (socket T) {
	var exact, general []T
	for _, s := range all[to.Port] {
		if s.place().everywhere() {
			general = append(general, s)
		} else if s.place().IP.Equal(to.IP) {
			exact = append(exact, s)
		}
	}

	if len(exact) > 0 {
		return exact[flow%len(exact)]
	}
	if len(general) > 0 {
		return general[flow%len(general)]
	}
	return socket
}

// FreePort returns a port that neither h nor the other host of its machine uses.
func (h *Host) FreePort(other *Host) int {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	other.net.mu.Lock()
	defer other.net.mu.Unlock()

	connected := map[int]bool{}
	for _, host := range []*Host{h, other} {
		for _, c := range host.conns {
			connected[c.local.Port] = true
		}
	}

	for {
		if port := h.freePort(); !other.receivesAt(port) && !connected[port] {
			return port
		}
	}
}

func (h *Host) receivesAt(port int) bool { return len(h.listeners[port])+len(h.bound[port]) > 0 }

func (h *Host) freePort() int {
	for {
		h.port++
		if h.port > 65535 {
			h.port = 32768
		}
		if !h.receivesAt(h.port) {
			return h.port
		}
	}
}
