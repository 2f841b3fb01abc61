package network

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"raftlab/harness/cluster/virtual/internal/limit"
)

// Window is the default of Backend.Buffer. Linux holds up to 4 MiB at the sender by default (tcp_wmem in tcp(7)).
const Window = 4 << 20

const errReset = syscall.ECONNRESET

// Conn is one end of a TCP connection.
type Conn struct {
	number        uint64
	accepted      bool // this is the end of the server
	host          *Host
	peer          *Conn
	local, remote *net.TCPAddr
	out           *link // the direction from this end to the peer
	random        *rand.Rand
	changed       *signal       // wakes Read and Write
	late          time.Duration // how long ago a guest has sent what this end sends now
	sentBy        time.Time     // when a connection with limited bandwidth has sent everything

	held      []chunk // what this end has sent, and the Tap keeps
	heldSince time.Time

	// What this end receives.
	flying  []chunk     // sent by the peer, in order
	arrival *time.Timer // for the first chunk in flying
	unread  []byte
	size    int   // number of bytes in flying and unread
	over    error // what Read returns after unread: io.EOF or a reset
	reset   bool  // the peer refuses what this end sends

	// The bytes that have arrived at this end, and those that it knows to have arrived at the peer.
	received, acknowledged uint64

	// unacknowledged is the time at which the peer sent the oldest data that a cut has dropped, or whose acknowledgement a cut has
	// dropped. It is zero if there is no such data.
	unacknowledged time.Time
	timeout        time.Duration // after which the peer first sends this data again

	options Options
	heard   time.Time   // when the last packet of the peer arrived
	probe   *time.Timer // for the next probe; nil while the peer answers
	orphan  *orphan     // set while this end does not know that the peer is gone
	gone    bool        // this end has lost its power or given up, and sends nothing more

	writing           bool // a call of Write is in progress
	ended             bool // this end sends nothing more
	severed           bool // a fault has ended the connection
	closed            bool
	readBy, writeBy   time.Time
	readWake, outWake *time.Timer
}

// signal is a condition that the conductor can watch without a goroutine.
type signal struct {
	sync.Cond
	watch func() // called with the lock; may be nil
}

func newSignal(l sync.Locker) *signal { return &signal{Cond: sync.Cond{L: l}} }

func (s *signal) Broadcast() {
	s.Cond.Broadcast()
	if s.watch != nil {
		s.watch()
	}
}

// chunk contains the bytes of one write, or the end of the connection.
type chunk struct {
	bytes []byte
	at    time.Time // when the chunk arrives, unless a cut holds it back
	over  error
	lost  bool // TCP has to send the chunk again
	waits bool // the sender keeps the chunk until earlier data is acknowledged

	wanted bool // the Tap holds it for its own sake, and not only behind another
}

// newConn registers one end of a new connection at its host.
func newConn(h *Host, local, remote *net.TCPAddr, out *link, random *rand.Rand) *Conn {
	h.net.opened++
	c := &Conn{number: h.net.opened, host: h, local: local, remote: remote, out: out, random: random, changed: newSignal(&h.net.mu)}
	c.options = goOptions
	c.heard = time.Now()
	h.conns[c.number] = c
	return c
}

func past(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

func (c *Conn) Read(b []byte) (int, error) {
	taken, err := c.take(len(b))
	return copy(b, taken), err
}

// take is Read for up to `most` bytes, without a copy. The connection never changes the bytes that it returns.
func (c *Conn) take(most int) ([]byte, error) {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()

	for {
		switch {
		case c.host.alive() != nil || c.closed:
			return nil, c.failed("read", net.ErrClosed)
		case past(c.readBy):
			return nil, c.failed("read", os.ErrDeadlineExceeded)
		case most == 0:
			return nil, nil
		case len(c.unread) > 0:
			taken := c.unread[:min(most, len(c.unread))]
			c.unread = c.unread[len(taken):]
			if len(c.unread) == 0 {
				c.unread = nil // frees the memory
			}
			c.size -= len(taken)
			c.peer.changed.Broadcast()
			return taken, nil
		case errors.Is(c.over, io.EOF):
			return nil, io.EOF
		case c.over != nil:
			return nil, c.reportReset("read")
		}
		c.changed.Wait()
	}
}

// reportReset returns the error for a reset or a timeout. Linux reports it to one call only (sock_error in include/net/sock.h). Later reads
// get EOF, and later writes get EPIPE.
func (c *Conn) reportReset(op string) error {
	err := c.failed(op, os.NewSyscallError(op, c.over))
	c.over = io.EOF
	return err
}

// Write sends no byte while another Write is in progress, as in package net (FD.Write in internal/poll holds a lock).
func (c *Conn) Write(b []byte) (written int, err error) {
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()

	for mine := false; ; c.changed.Wait() {
		switch {
		case c.host.alive() != nil || c.closed:
			return written, c.failed("write", net.ErrClosed)
		case past(c.writeBy):
			return written, c.failed("write", os.ErrDeadlineExceeded)
		case c.over == errReset || c.over == syscall.ETIMEDOUT:
			return written, c.reportReset("write")
		case c.ended || c.reset:
			return written, c.failed("write", os.NewSyscallError("write", syscall.EPIPE))
		case c.writing && !mine:
			continue
		}

		if size := min(c.limited(n.buffer)-c.peer.size, len(b)); size > 0 {
			c.send(chunk{bytes: slices.Clone(b[:size])})
			written += size
			b = b[size:]
			if c.peer.size > Window {
				n.limits.Add(limit.LargeBuffer)
			}
		}

		if len(b) == 0 {
			return written, nil
		}
		if !mine {
			mine = true
			c.writing = true
			defer c.endWrite()
		}
	}
}

func (c *Conn) endWrite() {
	c.writing = false
	c.changed.Broadcast()
}

func (c *Conn) failed(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}

// CloseWrite ends the data that this end sends. Read continues to work.
func (c *Conn) CloseWrite() error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.closed || c.ended {
		return c.failed("close", net.ErrClosed)
	}

	c.ended = true
	c.send(chunk{over: io.EOF})
	c.changed.Broadcast()
	return nil
}

func (c *Conn) Close() error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.closed {
		return c.failed("close", net.ErrClosed)
	}
	c.end(io.EOF)
	return nil
}

// end closes this end, and tells the peer. If this end has not read everything, the peer gets a reset, as from Linux.
func (c *Conn) end(how error) {
	if c.closed {
		return
	}

	if len(c.unread) > 0 {
		how = errReset
	}
	if how == errReset && !c.gone && c.out.drops > 0 { // a reset discards what the sender would have to send again
		c.peer.flying = nil
		c.peer.size = len(c.peer.unread)
	}

	c.closed = true
	delete(c.host.conns, c.number)
	c.host.noteEnd(c)
	c.unread = nil
	c.flying = nil
	c.size = 0
	for _, t := range []*time.Timer{c.arrival, c.probe, c.readWake, c.outWake} {
		if t != nil {
			t.Stop()
		}
	}

	if !c.gone && (!c.ended || how != io.EOF) {
		c.ended = true
		c.send(chunk{over: how})
	}
	c.changed.Broadcast()
	c.peer.changed.Broadcast()
}

func (c *Conn) LocalAddr() net.Addr  { return c.local }
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

func (c *Conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *Conn) SetReadDeadline(t time.Time) error  { return c.limit(&c.readBy, &c.readWake, t) }
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.limit(&c.writeBy, &c.outWake, t) }

func (c *Conn) limit(by *time.Time, wake **time.Timer, t time.Time) error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.closed {
		return c.failed("set", net.ErrClosed)
	}

	*by = t
	switch {
	case t.IsZero():
		if *wake != nil {
			(*wake).Stop()
		}
	case past(t):
		c.changed.Broadcast()
	case *wake == nil:
		*wake = time.AfterFunc(time.Until(t), func() {
			c.host.net.mu.Lock()
			defer c.host.net.mu.Unlock()
			c.changed.Broadcast()
		})
	default:
		(*wake).Reset(time.Until(t))
	}
	return nil
}
