//go:build linux && amd64

// Package inet is TCP and UDP as the programs of a service see them. The lab's network carries the data: see package wire.
//
// No method waits: it returns EAGAIN or EINPROGRESS, and the caller waits until the descriptor is ready.
package inet

import (
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/mirror"
	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/internal/virtual/wire"
)

// Lab also learns what does not behave as on Linux.
type Lab interface {
	protocol.Lab
	Refuse(what string)
	Ignore(what string)
}

// Stack contains the sockets of a service.
type Stack struct {
	lab     Lab
	sockets map[int]*Socket // those that the lab knows, or may come to know
	opened  int
}

// NewStack returns a Stack without sockets.
func NewStack(lab Lab) *Stack { return &Stack{lab: lab, sockets: map[int]*Socket{}} }

// Socket is a socket of TCP or UDP.
type Socket struct {
	UDP           bool
	Local, Remote Address
	// Number is the inode that programs see.
	Number uint64

	stack    *Stack
	id       int
	family   int32
	mirror   *mirror.Mirror // nil until a program has the socket
	options  options
	err      unix.Errno // which the next call reports, as sock_error in include/net/sock.h does
	released bool       // the lab has forgotten it

	listens bool
	backlog []*Socket

	datagrams []wire.Message
	queued    int // what they count against the receive buffer

	chosen    Address // what Local was before connect
	dialing   bool    // no connect has reported the outcome yet
	connected bool
	unread    []byte
	room      int64 // bytes that the socket accepts
	hasSent   bool
	ended     bool // nothing follows the unread bytes
	shut      bool // nothing can be sent
	failed    bool
}

// New makes a socket.
func (n *Stack) New(family int32, udp bool) *Socket {
	s := &Socket{stack: n, id: wire.FirstSocket + n.opened, family: family, UDP: udp, options: usualOptions()}
	n.opened++
	n.sockets[s.id] = s
	return s
}

// Attach gives the socket its descriptor.
func (s *Socket) Attach(m *mirror.Mirror) {
	s.mirror = m
	if len(s.unread) > 0 {
		m.Arrive()
	}
	if s.failed {
		m.Break()
	} else if s.ended {
		m.End()
	}
}

// Show updates the descriptor after a call. own is a copy of it, without which it can only become more ready.
func (s *Socket) Show(own int) {
	if len(s.unread)+len(s.backlog)+len(s.datagrams) == 0 && s.err == 0 {
		s.mirror.Drain(own)
	}
	if s.isWritable() {
		s.mirror.Unblock()
	} else {
		s.mirror.Block(own)
	}
}

func (s *Socket) isWritable() bool {
	hasRoom := s.connected && s.room > 0
	isUnused := !s.connected && !s.listens && !s.dialing
	return s.UDP || s.shut || hasRoom || isUnused
}

// awaitsPeer reports whether the socket has dialed, and has no answer yet.
func (s *Socket) awaitsPeer() bool { return s.dialing && !s.connected && !s.failed }

// Deliver applies a message of the lab to its socket.
func (n *Stack) Deliver(m wire.Message) {
	s := n.sockets[m.ID]
	if s == nil { // the program has closed it earlier in this turn
		if m.Op == wire.Accepted {
			n.lab.Tell(wire.Message{Op: wire.Close, ID: int(m.A), A: 1})
		}
		return
	}

	switch m.Op {
	case wire.Connected:
		s.Local = Address(m.A)
		s.Remote = Address(m.B)
		s.connected = true
		s.room = n.lab.Page().Buffer
	case wire.Room:
		s.room += m.A
	case wire.Accepted:
		accepted := &Socket{stack: n, id: int(m.A), family: s.family, options: s.options}
		n.sockets[accepted.id] = accepted
		s.backlog = append(s.backlog, accepted)
		s.mirror.Arrive()
	case wire.Failed:
		s.fail(unix.Errno(m.A), Address(m.B))
	case wire.Data:
		s.unread = append(s.unread, m.Data...)
		s.mirror.Arrive()
	case wire.End:
		s.ended = true
		s.mirror.End()
	case wire.Datagram:
		s.arrive(m)
	}

	if s.isWritable() {
		s.mirror.Unblock()
	}
}

func (s *Socket) fail(err unix.Errno, by Address) {
	if !s.UDP {
		s.err = err
		s.ended = true
		s.shut = true
		s.failed = true
		s.mirror.Break()
		s.release(false)
	} else if s.connected && s.Remote == by { // only such a socket gets errors of ICMP: see udp(7)
		s.err = err
		s.mirror.Arrive()
	}
}

func (s *Socket) tell(m wire.Message) {
	if !s.released {
		m.ID = s.id
		s.stack.lab.Tell(m)
	}
}

func (s *Socket) ask(m wire.Message) (int64, unix.Errno) {
	if s.released {
		return 0, unix.EINVAL
	}
	m.ID = s.id
	return s.stack.lab.Ask(m)
}

// Close follows the close of the last descriptor.
func (s *Socket) Close() { s.release(s.options.linger.Onoff != 0 && s.options.linger.Linger == 0) }

func (s *Socket) release(reset bool) {
	for _, waiting := range s.backlog {
		waiting.release(true)
	}
	s.tell(wire.Message{Op: wire.Close, A: number(reset)})

	s.released = true
	s.backlog = nil
	delete(s.stack.sockets, s.id)
}

func number(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

func (s *Socket) report() unix.Errno {
	err := s.err
	s.err = 0
	return err
}

// state returns a number of include/net/tcp_states.h.
func (s *Socket) state() byte {
	switch {
	case s.listens:
		return unix.BPF_TCP_LISTEN
	case s.awaitsPeer():
		return unix.BPF_TCP_SYN_SENT
	case !s.connected, s.ended && s.shut:
		return unix.BPF_TCP_CLOSE
	case s.ended:
		return unix.BPF_TCP_CLOSE_WAIT
	case s.shut:
		return unix.BPF_TCP_FIN_WAIT2
	}
	return unix.BPF_TCP_ESTABLISHED
}

// Table returns /proc/net/tcp or /proc/net/udp (proc_net(5)), in which scripts look for a port.
func (n *Stack) Table(udp bool, user uint32) string {
	hex := func(a Address) string {
		return fmt.Sprintf("%08X:%04X", bits.ReverseBytes32(uint32(a.ip())), int(a.port()))
	}

	var text strings.Builder
	text.WriteString("  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n")
	for i, id := range slices.Sorted(maps.Keys(n.sockets)) {
		s := n.sockets[id]
		hasAddress := !s.isDeaf() && s.Local.port() != 0
		isInUse := udp || s.state() != unix.BPF_TCP_CLOSE
		if s.UDP == udp && hasAddress && isInUse {
			fmt.Fprintf(&text, "%4d: %s %s %02X 00000000:%08X 00:00000000 00000000 %5d        0 %d 1 0000000000000000 100 0 0 10 0\n",
				i, hex(s.Local), hex(s.Remote), s.state(), len(s.unread), user, s.Number)
		}
	}
	return text.String()
}
