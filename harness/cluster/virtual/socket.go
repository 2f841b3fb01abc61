package virtual

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"syscall"
	"testing/synctest"
	"time"

	"raftlab/internal/overlay/wire"
)

// socket joins a socket of a guest to the network. The guest has a copy of the unread bytes, but they stay in the connection until the
// guest has read them, so that the window and a close behave as for a node that is a function.
type socket struct {
	g         *guest
	id        int
	listeners []*listener
	port      int                // of UDP
	cancel    context.CancelFunc // of a dial

	// What the guest knows.
	connected, ended, failed bool
	told, room               int

	// Guarded by conductor.mu.
	changed, closed bool
	conn            *conn
	refusal         error // of a dial
}

// newLoopback returns the host 127.0.0.1 of a process. It has a network of its own, which no fault reaches.
func newLoopback(seed uint64) *host {
	h := newNetwork(seed, 20*time.Microsecond).start("localhost")
	h.ip = net.IPv4(127, 0, 0, 1)
	return h
}

func addressOf(ip net.IP, port int) int64 {
	return int64(binary.BigEndian.Uint32(ip.To4()))<<16 | int64(port)
}

func tcpAddress(address int64) *net.TCPAddr {
	return &net.TCPAddr{IP: binary.BigEndian.AppendUint32(nil, uint32(address>>16)), Port: int(address & 0xffff)}
}

// hostFor returns the host from which the guest reaches an address.
func (g *guest) hostFor(to net.IP) *host {
	if to.IsLoopback() || to.IsUnspecified() {
		return g.loopback
	}
	return g.host
}

// hostsAt returns the hosts on which a socket with this local address receives.
func (g *guest) hostsAt(local net.IP) []*host {
	if local.IsUnspecified() {
		return []*host{g.host, g.loopback}
	}
	return []*host{g.hostFor(local)}
}

func (g *guest) socket(id int) *socket {
	if g.sockets[id] == nil {
		g.sockets[id] = &socket{g: g, id: id}
	}
	return g.sockets[id]
}

func (g *guest) socketCall(m wire.Message) (int64, error) {
	s := g.socket(m.ID)
	if s.connected && m.Op != wire.Taken {
		s.conn.backdate(age(m))
		defer s.conn.backdate(0)
	}
	// The guest has learned of a failure of the connection before its turn, or does so before the next.
	switch m.Op {
	case wire.Listen:
		return s.listen(tcpAddress(m.A))
	case wire.Bind:
		return s.bind(tcpAddress(m.A))
	case wire.Dial:
		s.dial(tcpAddress(m.A))
	case wire.Data:
		s.room -= len(m.Data)
		_, _ = s.conn.Write(m.Data) // does not wait, because the guest knows the room
	case wire.Taken:
		g.k.buffer = slices.Grow(g.k.buffer, int(m.A))
		n, _ := s.conn.Read(g.k.buffer[:m.A])
		s.told -= n
	case wire.End:
		_ = s.conn.CloseWrite()
	case wire.Datagram:
		to := tcpAddress(m.A)
		g.hostFor(to.IP).sendDatagram(s.port, to, slices.Clone(m.Data), age(m), g.random)
	case wire.Close:
		s.close(m.A == 1)
	}
	return 0, nil
}

func (c *conn) backdate(by time.Duration) {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	c.late = by
}

// change makes the conductor look at the socket. Any goroutine may call it.
func (s *socket) change() {
	g := s.g
	g.k.mu.Lock()
	defer g.k.mu.Unlock()
	if !s.changed && !s.closed {
		s.changed, g.changed = true, append(g.changed, s)
		g.k.wake()
	}
}

func (s *socket) listen(at *net.TCPAddr) (int64, error) {
	for _, h := range s.g.hostsAt(at.IP) {
		opened, err := h.listen("tcp", (&net.TCPAddr{Port: at.Port}).String())
		if err != nil {
			return 0, err
		}
		l := opened.(*listener)
		h.net.mu.Lock()
		l.changed.watch = s.change
		h.net.mu.Unlock()
		s.listeners, at.Port = append(s.listeners, l), l.address.Port
	}
	return int64(at.Port), nil
}

func (s *socket) dial(to *net.TCPAddr) {
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	go func() {
		opened, err := s.g.hostFor(to.IP).dial(ctx, "tcp", to.String())
		s.g.k.mu.Lock()
		s.conn, _ = opened.(*conn)
		s.refusal = err
		late := s.closed && err == nil
		s.g.k.mu.Unlock()
		if s.change(); late {
			opened.Close()
		}
	}()
	synctest.Wait() // the order of dials determines their random numbers
}

// report tells the guest what is new.
func (s *socket) report() {
	g := s.g
	for _, l := range s.listeners {
		for c := s.waiting(l); c != nil; c = s.waiting(l) {
			accepted := g.socket(wire.FirstAccepted + g.accepted)
			g.accepted++
			accepted.conn = c
			g.tell(wire.Message{Op: wire.Accepted, ID: s.id, A: int64(accepted.id)})
			accepted.reportConn()
		}
	}
	g.k.mu.Lock()
	c, refusal := s.conn, s.refusal
	g.k.mu.Unlock()
	switch {
	case !g.hasRoom():
		s.change()
	case c != nil:
		s.reportConn()
	case refusal != nil:
		g.tell(wire.Message{Op: wire.Failed, ID: s.id, A: int64(errnoOf(refusal))})
	}
}

// waiting takes the next connection from the backlog, if there is one, and if the inbox has room for it.
func (s *socket) waiting(l *listener) (c *conn) {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
	if len(l.backlog) > 0 && s.g.hasRoom() {
		c, l.backlog = l.backlog[0], l.backlog[1:]
	}
	return c
}

func (s *socket) reportConn() {
	g, c, n := s.g, s.conn, s.conn.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if !s.connected {
		s.connected, s.room, c.changed.watch = true, n.buffer, s.change
		g.tell(wire.Message{Op: wire.Connected, ID: s.id, A: addressOf(c.local.IP, c.local.Port), B: addressOf(c.remote.IP, c.remote.Port)})
	}
	if fresh := c.unread[s.told:]; len(fresh) > 0 { // no more than the window, which is wire.DataMax
		s.told += len(fresh)
		g.tell(wire.Message{Op: wire.Data, ID: s.id, Data: fresh})
	}
	if c.over == io.EOF && !s.ended {
		s.ended = true
		g.tell(wire.Message{Op: wire.End, ID: s.id})
	}
	if c.reset && !s.failed {
		number, _ := c.over.(syscall.Errno) // zero after the end of the data: reads then get that end, and writes EPIPE
		s.failed, s.ended = true, true
		g.tell(wire.Message{Op: wire.Failed, ID: s.id, A: int64(number)})
	}
	if more := n.buffer - c.peer.size - s.room; more >= n.buffer/4 || more > 0 && s.room == 0 {
		s.room += more
		g.tell(wire.Message{Op: wire.Room, ID: s.id, A: int64(more)})
	}
}

func (s *socket) close(reset bool) {
	g := s.g
	delete(g.sockets, s.id)
	g.k.mu.Lock()
	c := s.conn
	s.closed = true
	g.k.mu.Unlock()
	if s.cancel != nil {
		s.cancel()
	}
	for _, l := range s.listeners {
		l.Close()
	}
	s.unbind()
	if c == nil {
		return
	}
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if reset {
		c.end(errReset)
	} else {
		c.end(io.EOF)
	}
}
