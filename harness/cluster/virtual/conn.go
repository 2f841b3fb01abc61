package virtual

import (
	"cmp"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// window is the number of bytes that a connection holds in each direction before a write blocks. Linux holds up to 4 MiB at the
// sender by default (tcp_wmem in tcp(7)). A smaller window would block a sender that holds a lock, which stops the virtual clock.
const window = 4 << 20

var errReset = os.NewSyscallError("read", syscall.ECONNRESET)

// conn is one end of a TCP connection.
type conn struct {
	number        uint64
	host          *host
	peer          *conn
	local, remote *net.TCPAddr
	out           *link // the direction from this end to the peer
	random        *rand.Rand
	changed       *sync.Cond // wakes Read and Write

	// What this end receives.
	flying  []chunk     // sent by the peer, in order
	arrival *time.Timer // for the first chunk in flying
	unread  []byte
	size    int   // number of bytes in flying and unread
	over    error // what Read returns after unread: io.EOF or a reset
	reset   bool  // the peer refuses what this end sends

	ended             bool // this end sends nothing more
	closed            bool
	readBy, writeBy   time.Time
	readWake, outWake *time.Timer
}

// chunk contains the bytes of one write, or the end of the connection.
type chunk struct {
	bytes []byte
	at    time.Time // when the chunk arrives, unless a cut holds it back
	over  error
	lost  bool // TCP has to send the chunk again
}

// newConn registers one end of a new connection at its host.
func newConn(h *host, local, remote *net.TCPAddr, out *link, random *rand.Rand) *conn {
	h.net.opened++
	c := &conn{number: h.net.opened, host: h, local: local, remote: remote, out: out, random: random, changed: sync.NewCond(&h.net.mu)}
	h.conns[c.number] = c
	return c
}

// send sends data or the end of the data to the peer. If the process there has closed the connection, it answers with a reset.
func (c *conn) send(k chunk) {
	if !c.peer.closed {
		c.transmit(k)
	} else if k.over == nil {
		c.peer.size += len(k.bytes) // a sender without a pause then waits for the reset, so that the clock can advance
		c.peer.transmit(chunk{over: errReset})
	}
}

// transmit puts a chunk on the way to the peer. Chunks arrive in the order in which they were sent.
func (c *conn) transmit(k chunk) {
	to := c.peer
	if to.closed {
		return
	}
	delay, lost := c.host.net.delay(c.out, c.random, len(k.bytes))
	k.at, k.lost = time.Now().Add(delay), lost
	if !lost {
		to.recover(k.at.Add(2 * c.host.net.latency))
	}
	if n := len(to.flying); n > 0 && !k.at.After(to.flying[n-1].at) {
		k.at = to.flying[n-1].at.Add(1)
	}
	to.flying = append(to.flying, k)
	to.size += len(k.bytes)
	if c.out.cuts > 0 {
		c.out.held++
	} else if len(to.flying) == 1 {
		to.await()
	}
}

// recover delivers lost chunks by a certain time, because the receiver has reported that a later chunk arrived. Without a later chunk, the
// sender waits for its timer (Linux does both: see RACK in RFC 8985).
func (c *conn) recover(by time.Time) {
	first := slices.IndexFunc(c.flying, func(k chunk) bool { return k.lost })
	if first < 0 || !c.flying[first].at.After(by) {
		return
	}
	for i := first; i < len(c.flying); i++ {
		c.flying[i].at, c.flying[i].lost = by.Add(time.Duration(i-first)), false
	}
	if first == 0 && c.peer.out.cuts == 0 {
		c.await()
	}
}

// await sets the timer for the first chunk that is on its way.
func (c *conn) await() {
	if len(c.flying) == 0 {
		return
	}
	after := time.Until(c.flying[0].at)
	if c.arrival == nil {
		c.arrival = time.AfterFunc(after, func() {
			c.host.net.mu.Lock()
			defer c.host.net.mu.Unlock()
			c.receive()
		})
		return
	}
	c.arrival.Reset(after)
}

// receive moves the chunks that have arrived to the buffer of Read. While the link is cut, nothing arrives.
func (c *conn) receive() {
	if c.peer.out.cuts > 0 || c.closed {
		return
	}
	for now := time.Now(); len(c.flying) > 0 && !c.flying[0].at.After(now); c.flying = c.flying[1:] {
		k := c.flying[0]
		c.unread = append(c.unread, k.bytes...)
		c.over = cmp.Or(c.over, k.over)
		c.reset = c.reset || k.over != nil && !errors.Is(k.over, io.EOF)
	}
	c.await()
	c.changed.Broadcast()
}

// resume continues the delivery after the heal of a cut. The data arrives after one more latency, like a TCP retransmission.
func (c *conn) resume() {
	if len(c.flying) == 0 || c.peer.out.cuts > 0 {
		return
	}
	delay, _ := c.host.net.delay(c.peer.out, c.peer.random, 0)
	at := time.Now().Add(delay)
	for i := range c.flying {
		if c.flying[i].at.Before(at) {
			c.flying[i].at = at
		}
		at = c.flying[i].at.Add(1)
	}
	c.await()
}

// hasten lets no chunk arrive later than if the peer sent it now.
func (c *conn) hasten() {
	for i := range c.flying {
		k := &c.flying[i]
		delay, _ := c.host.net.delay(c.peer.out, c.peer.random, 0)
		if at := time.Now().Add(delay); at.Before(k.at) {
			k.at, k.lost = at, false
		}
		if i > 0 && !k.at.After(c.flying[i-1].at) {
			k.at = c.flying[i-1].at.Add(1)
		}
	}
	if c.peer.out.cuts == 0 {
		c.await()
	}
}

func past(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

func (c *conn) Read(b []byte) (int, error) {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	for {
		switch err := c.host.alive(); {
		case err != nil || c.closed:
			return 0, c.failed("read", net.ErrClosed)
		case past(c.readBy):
			return 0, c.failed("read", os.ErrDeadlineExceeded)
		case len(b) == 0:
			return 0, nil
		case len(c.unread) > 0:
			n := copy(b, c.unread)
			if c.unread = c.unread[n:]; len(c.unread) == 0 {
				c.unread = nil // frees the memory
			}
			c.size -= n
			c.peer.changed.Broadcast()
			return n, nil
		case errors.Is(c.over, io.EOF):
			return 0, io.EOF
		case c.over != nil:
			return 0, c.failed("read", c.over)
		}
		c.changed.Wait()
	}
}

func (c *conn) Write(b []byte) (written int, err error) {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	for {
		switch err := c.host.alive(); {
		case err != nil || c.closed:
			return written, c.failed("write", net.ErrClosed)
		case c.ended || c.reset:
			return written, c.failed("write", os.NewSyscallError("write", syscall.EPIPE))
		case past(c.writeBy):
			return written, c.failed("write", os.ErrDeadlineExceeded)
		}
		if n := min(window-c.peer.size, len(b)); n > 0 {
			c.send(chunk{bytes: append([]byte(nil), b[:n]...)})
			written, b = written+n, b[n:]
		}
		if len(b) == 0 {
			return written, nil
		}
		c.changed.Wait()
	}
}

func (c *conn) failed(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}

// CloseWrite ends the data that this end sends. Read continues to work.
func (c *conn) CloseWrite() error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.closed || c.ended {
		return c.failed("close", net.ErrClosed)
	}
	c.ended = true
	c.send(chunk{over: io.EOF})
	return nil
}

func (c *conn) Close() error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.closed {
		return c.failed("close", net.ErrClosed)
	}
	c.end(io.EOF)
	return nil
}

// end closes this end, and tells the peer. If this end has not read everything, the peer gets a reset, as from Linux.
func (c *conn) end(how error) {
	if c.closed {
		return
	}
	if len(c.unread) > 0 {
		how = errReset
	}
	c.closed = true
	delete(c.host.conns, c.number)
	c.unread, c.flying, c.size = nil, nil, 0
	for _, t := range []*time.Timer{c.arrival, c.readWake, c.outWake} {
		if t != nil {
			t.Stop()
		}
	}
	if !c.ended || how != io.EOF {
		c.ended = true
		c.send(chunk{over: how})
	}
	c.changed.Broadcast()
	c.peer.changed.Broadcast()
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *conn) SetReadDeadline(t time.Time) error  { return c.limit(&c.readBy, &c.readWake, t) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.limit(&c.writeBy, &c.outWake, t) }

func (c *conn) limit(by *time.Time, wake **time.Timer, t time.Time) error {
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
