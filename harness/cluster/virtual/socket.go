package virtual

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"syscall"
	"testing/synctest"
	"time"

	"raftlab/harness/cluster/virtual/internal/network"
	"raftlab/internal/virtual/wire"
)

// socket joins a socket of a guest to the network. The guest has a copy of the unread bytes, but they stay in the connection until the
// guest has read them, so that the window and a close behave as for a node that is a function.
type socket struct {
	g         *guest
	id        int
	listeners []*network.Listener
	binding   *network.Binding // of UDP
	options   network.Options
	cancel    context.CancelFunc // of a dial

	// What the guest knows.
	connected, ended, failed bool
	told, room               int
	pending                  request // zero unless the guest owes a reply

	// Guarded by conductor.mu.
	changed, closed bool
	conn            *network.Conn
	refusal         error // of a dial
}

func addressOf(ip net.IP, port int) int64 {
	return int64(binary.BigEndian.Uint32(ip.To4()))<<16 | int64(port)
}

func tcpAddress(address int64) *net.TCPAddr {
	return &net.TCPAddr{IP: binary.BigEndian.AppendUint32(nil, uint32(address>>16)), Port: int(address & 0xffff)}
}

func placeOf(address int64, shared bool) network.Place {
	at := tcpAddress(address)
	return network.Place{IP: at.IP, Port: at.Port, Shared: shared}
}

// hostFor returns the host from which the guest reaches an address.
func (g *guest) hostFor(to net.IP) *network.Host {
	if to.IsLoopback() || to.IsUnspecified() {
		return g.loopback
	}
	return g.host
}

// hostsAt returns the hosts on which a socket with this local address receives.
func (g *guest) hostsAt(local net.IP) []*network.Host {
	if local.IsUnspecified() {
		return []*network.Host{g.host, g.loopback}
	}
	return []*network.Host{g.hostFor(local)}
}

func (g *guest) socket(id int) *socket {
	if g.sockets[id] == nil {
		g.sockets[id] = &socket{g: g, id: id, options: network.LinuxOptions}
	}
	return g.sockets[id]
}

func (g *guest) socketCall(m wire.Message) (int64, error) {
	s := g.socket(m.ID)
	if s.connected && m.Op != wire.Taken {
		s.conn.Backdate(age(m))
		defer s.conn.Backdate(0)
	}

	// The guest has learned of a failure of the connection before its turn, or does so before the next.
	switch m.Op {
	case wire.Port:
		return int64(g.host.FreePort(g.loopback)), nil
	case wire.Listen:
		return 0, s.listen(placeOf(m.A, m.B == 1))
	case wire.Bind:
		return 0, s.bind(placeOf(m.A, m.B == 1))
	case wire.Dial:
		s.dial(tcpAddress(m.A), placeOf(m.B, false), age(m))
	case wire.Option:
		return s.setOption(m.A, m.B), nil
	case wire.Data:
		g.sent++
		s.noteReply()
		s.room -= len(m.Data)
		_, _ = s.conn.Write(m.Data) // does not wait, because the guest knows the room
	case wire.Taken:
		s.told -= s.conn.Discard(int(m.A))
	case wire.End:
		_ = s.conn.CloseWrite()
	case wire.Datagram:
		g.sent++
		s.sendDatagram(m)
	case wire.Close:
		s.close(m.A == 1)
	}
	return 0, nil
}

// change makes the conductor look at the socket. Any goroutine may call it.
func (s *socket) change() {
	g := s.g
	g.k.mu.Lock()
	defer g.k.mu.Unlock()
	if !s.changed && !s.closed {
		s.changed = true
		g.changed = append(g.changed, s)
		g.k.wake()
	}
}

func (s *socket) listen(at network.Place) error {
	for _, h := range s.g.hostsAt(at.IP) {
		l, err := h.ListenAt(at)
		if err != nil {
			s.unlisten()
			return err
		}
		l.Watch(s.change)
		s.listeners = append(s.listeners, l)
	}
	return nil
}

func (s *socket) unlisten() {
	for _, l := range s.listeners {
		l.Close()
	}
	s.listeners = nil
}

// setOption returns how much room the socket loses by the option.
func (s *socket) setOption(option, value int64) (lost int64) {
	switch o := &s.options; option {
	case wire.KeepAlive:
		o.KeepAlive = value != 0
	case wire.KeepIdle:
		o.Idle = time.Duration(value) * time.Second
	case wire.KeepInterval:
		o.Interval = time.Duration(value) * time.Second
	case wire.KeepCount:
		o.Probes = int(value)
	case wire.UserTimeout:
		o.UserTimeout = time.Duration(value) * time.Millisecond
	case wire.UnsentMax:
		o.UnsentMax = max(0, int(value))
	case wire.SendBuffer:
		o.SendBuffer = int(value)
	case wire.ReceiveBuffer:
		o.ReceiveBuffer = int(value)
	}

	if !s.connected {
		return 0
	}
	s.conn.SetOptions(s.options)

	if option != wire.SendBuffer && option != wire.UnsentMax {
		return 0
	}
	c := s.conn.State()
	lost = int64(s.room - (c.Capacity - c.Held))
	s.room -= int(lost)
	return lost
}

func (s *socket) dial(to *net.TCPAddr, from network.Place, late time.Duration) {
	if s.g.blocks(to) {
		s.g.k.mu.Lock()
		s.refusal = syscall.ECONNREFUSED // as in containers
		s.g.k.mu.Unlock()
		s.change()
		return
	}

	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	if timeout := s.options.UserTimeout; timeout > 0 {
		time.AfterFunc(timeout, cancel)
	}

	go func() {
		opened, err := s.g.hostFor(to.IP).DialFrom(ctx, "tcp", to.String(), from, late)
		s.g.k.mu.Lock()
		s.conn, _ = opened.(*network.Conn)
		s.refusal = err
		late := s.closed && err == nil
		s.g.k.mu.Unlock()

		s.change()
		if late {
			opened.Close()
		}
	}()
	synctest.Wait() // the order of dials determines their random numbers
}

// report tells the guest what is new.
func (s *socket) report() {
	g := s.g
	for _, l := range s.listeners {
		for g.hasRoom() {
			c := l.Take()
			if c == nil {
				break
			}

			accepted := g.socket(wire.FirstAccepted + g.accepted)
			g.accepted++
			accepted.conn = c
			accepted.options = s.options
			g.tell(wire.Message{Op: wire.Accepted, ID: s.id, A: int64(accepted.id)})
			accepted.reportConn()
		}
	}

	g.k.mu.Lock()
	c := s.conn
	refusal := s.refusal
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

func (s *socket) reportConn() {
	g := s.g
	if !s.connected {
		s.connected = true
		s.room = network.Window
		s.conn.SetOptions(s.options)
		s.conn.Watch(s.change)
		local := s.conn.LocalAddr().(*net.TCPAddr)
		remote := s.conn.RemoteAddr().(*net.TCPAddr)
		g.tell(wire.Message{Op: wire.Connected, ID: s.id, A: addressOf(local.IP, local.Port), B: addressOf(remote.IP, remote.Port)})
	}

	c := s.conn.State()
	if fresh := c.Unread[s.told:]; len(fresh) > 0 { // no more than the window, which is wire.DataMax
		s.told += len(fresh)
		s.noteRequest(fresh)
		g.tell(wire.Message{Op: wire.Data, ID: s.id, Data: fresh})
	}

	if c.Over == io.EOF && !s.ended {
		s.ended = true
		g.tell(wire.Message{Op: wire.End, ID: s.id})
	}

	if c.Refused && !s.failed {
		number, _ := c.Over.(syscall.Errno) // zero after the end of the data: reads then get that end, and writes EPIPE
		s.failed = true
		s.ended = true
		g.tell(wire.Message{Op: wire.Failed, ID: s.id, A: int64(number)})
	}

	more := c.Capacity - c.Held - s.room
	unblocksWriter := more > 0 && s.room <= 0
	if more < 0 || more >= c.Capacity/4 || unblocksWriter {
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
	s.unlisten()
	s.unbind()

	if c == nil {
		return
	}
	if reset {
		c.Abort()
	} else {
		c.Close()
	}
}
