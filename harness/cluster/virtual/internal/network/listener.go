package network

import (
	"math/rand/v2"
	"net"
	"os"
	"syscall"
)

// Listener accepts connections of TCP.
type Listener struct {
	Place
	host    *Host
	address *net.TCPAddr
	backlog []*Conn
	closed  bool
	changed *signal
}

// Listen is like net.Listen.
func (h *Host) Listen(network, address string) (net.Listener, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()

	fail := func(err error) (net.Listener, error) {
		return nil, &net.OpError{Op: "listen", Net: network, Addr: unresolved(address), Err: err}
	}
	if err := h.alive(); err != nil {
		return fail(err)
	}
	name, port, err := h.resolve(network, address)
	if err != nil {
		return fail(err)
	}
	if name != h.Name {
		return fail(os.NewSyscallError("bind", syscall.EADDRNOTAVAIL))
	}

	if port == 0 {
		port = h.freePort()
	}
	l, err := h.listen(Place{Port: port})
	if err != nil {
		return fail(os.NewSyscallError("bind", err))
	}
	return l, nil
}

// ListenAt is Listen for a port that is not zero. Its error is a syscall.Errno.
func (h *Host) ListenAt(p Place) (*Listener, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if h.dead {
		return nil, syscall.ENETDOWN
	}
	return h.listen(p)
}

func (h *Host) listen(p Place) (*Listener, error) {
	l := &Listener{Place: p, host: h, address: &net.TCPAddr{IP: h.IP, Port: p.Port}, changed: newSignal(&h.net.mu)}
	if err := h.listeners.add(l); err != nil {
		return nil, err
	}
	h.listened = append(h.listened, p.Port)
	return l, nil
}

func (l *Listener) Addr() net.Addr { return l.address }

// Accept continues to wait after the end of the process, until the process closes the listener. A real process never sees an error here,
// so many programs answer one with a panic or log.Fatal, which would end the test program.
func (l *Listener) Accept() (net.Conn, error) {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
	for {
		if l.closed {
			return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.address, Err: net.ErrClosed}
		}
		if len(l.backlog) > 0 {
			c := l.backlog[0]
			l.backlog = l.backlog[1:]
			return c, nil
		}
		l.changed.Wait()
	}
}

func (l *Listener) Close() error {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
	if l.closed {
		return &net.OpError{Op: "close", Net: "tcp", Addr: l.address, Err: net.ErrClosed}
	}

	l.closed = true
	l.end()
	l.changed.Broadcast()
	return nil
}

// end takes the listener from the network, and resets the connections that the process has not accepted.
func (l *Listener) end() {
	l.host.listeners.remove(l)
	for _, c := range l.backlog {
		c.end(errReset)
	}
	l.backlog = nil
}

// connect opens a connection from a host to the listener. The links are the directions from the host to the listener, and back.
func (l *Listener) connect(from *Host, local, remote *net.TCPAddr, there, back *link, random *rand.Rand) *Conn {
	client := newConn(from, local, remote, there, random)
	server := newConn(l.host, remote, local, back, rand.New(rand.NewPCG(l.host.net.seed, random.Uint64())))
	client.peer = server
	server.peer = client
	server.accepted = true
	server.heard = server.heard.Add(-1) // so that the timers of the two ends differ
	if client.dropping() {              // a cut has begun during the handshake
		client.startProbes()
		server.startProbes()
	}

	l.backlog = append(l.backlog, server)
	l.changed.Broadcast()
	return client
}
