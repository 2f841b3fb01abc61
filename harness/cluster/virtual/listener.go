package virtual

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"syscall"
)

type listener struct {
	host    *host
	address *net.TCPAddr
	backlog []*conn
	closed  bool
	changed *signal
}

func (h *host) listen(network, address string) (net.Listener, error) {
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
	if name != h.name {
		return fail(os.NewSyscallError("bind", syscall.EADDRNOTAVAIL))
	}
	if port == 0 {
		port = h.freePort()
	}
	if h.listeners[port] != nil {
		return fail(os.NewSyscallError("bind", syscall.EADDRINUSE))
	}
	l := &listener{host: h, address: &net.TCPAddr{IP: h.ip, Port: port}, changed: newSignal(&h.net.mu)}
	h.listeners[port], h.listened = l, append(h.listened, port)
	return l, nil
}

func (l *listener) Addr() net.Addr { return l.address }

// Accept continues to wait after the end of the process, until the process closes the listener. A real process never sees an error here,
// so many programs answer one with a panic or log.Fatal, which would end the test program.
func (l *listener) Accept() (net.Conn, error) {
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

func (l *listener) Close() error {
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
func (l *listener) end() {
	delete(l.host.listeners, l.address.Port)
	for _, c := range l.backlog {
		c.end(errReset)
	}
	l.backlog = nil
}

// connect opens a connection from a host to the listener. The links are the directions from the host to the listener, and back.
func (l *listener) connect(from *host, there, back *link, random *rand.Rand) net.Conn {
	client := newConn(from, &net.TCPAddr{IP: from.ip, Port: from.freePort()}, l.address, there, random)
	server := newConn(l.host, l.address, client.local, back, rand.New(rand.NewPCG(l.host.net.seed, random.Uint64())))
	client.peer, server.peer = server, client
	l.backlog = append(l.backlog, server)
	l.changed.Broadcast()
	return client
}

// sorted returns the values of a map in the order of their keys, because runs must be repeatable.
func sorted[K cmp.Ordered, V any](m map[K]V) []V {
	values := make([]V, 0, len(m))
	for _, key := range slices.Sorted(maps.Keys(m)) {
		values = append(values, m[key])
	}
	return values
}
