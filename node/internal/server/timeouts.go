package server

import (
	"context"
	"sync"
	"time"
)

// Most requests end long before any of their timeouts. Timers that are set and stopped again would be a large part of their cost, so the
// timeouts in this file get a timer only when they can matter.

// deadline returns a context that ends when the timeout of the request expires or the client disconnects. The node's clock measures
// the timeout.
func (s *shared) deadline(x *exchange, p parameters) (context.Context, context.CancelFunc) {
	c := x.conn
	watched := c != nil && c.watch.timer != nil && x.r.TLS == nil // by lookForClient, and not by net/http
	if watched && s.systemClock && p.timeout > 2*watchEvery && x.r.Context().Err() == nil {
		t := &lateTimeout{Context: x.r.Context(), deadline: time.Now().Add(p.timeout), done: make(chan struct{})}
		if c.watch.timeout.CompareAndSwap(nil, t) {
			c.watch.timer.Reset(watchEvery)
			return t, func() {
				c.watch.timeout.CompareAndSwap(t, nil)
				t.end(context.Canceled)
			}
		}
	}
	return s.clock.WithTimeout(x.r.Context(), p.timeout)
}

// lateTimeout is like the result of context.WithDeadline, but follows the deadline and the parent only after a call of begin.
// connection.lookForClient calls begin after watchEvery, which is also when it first looks whether the client has gone.
type lateTimeout struct {
	context.Context
	deadline time.Time
	done     chan struct{}

	mu   sync.Mutex
	err  error
	stop context.CancelFunc // nil before begin
}

func (t *lateTimeout) Done() <-chan struct{} { return t.done }

func (t *lateTimeout) Deadline() (time.Time, bool) {
	if parent, has := t.Context.Deadline(); has && parent.Before(t.deadline) {
		return parent, true
	}
	return t.deadline, true
}

func (t *lateTimeout) Err() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err
}

func (t *lateTimeout) begin() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err == nil && t.stop == nil {
		timed, stop := context.WithDeadline(t.Context, t.deadline)
		t.stop = stop
		context.AfterFunc(timed, func() { t.end(timed.Err()) })
	}
}

func (t *lateTimeout) end(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err != nil {
		return
	}
	t.err = err
	close(t.done)
	if t.stop != nil {
		t.stop()
	}
}

// readDeadline is the read deadline of a connection. net/http sets it about seven times for a request, and reads once. The socket
// therefore gets it only for a read.
type readDeadline struct {
	mu      sync.Mutex
	wanted  time.Time
	pending bool // the socket does not have `wanted` yet
	reads   int  // running
}

func (c *connection) SetReadDeadline(t time.Time) error {
	d := &c.readDeadline
	d.mu.Lock()
	defer d.mu.Unlock()
	d.wanted, d.pending = t, d.reads == 0
	if d.pending {
		return nil
	}
	return c.TCPConn.SetReadDeadline(t)
}

func (c *connection) SetDeadline(t time.Time) error {
	d := &c.readDeadline
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pending = false
	return c.TCPConn.SetDeadline(t)
}

// readSocket reads with the latest deadline.
func (c *connection) readSocket(b []byte) (int, error) {
	c.countRead(+1)
	defer c.countRead(-1)
	return c.TCPConn.Read(b)
}

func (c *connection) countRead(by int) {
	d := &c.readDeadline
	d.mu.Lock()
	defer d.mu.Unlock()
	d.reads += by
	if d.pending {
		d.pending = false
		c.TCPConn.SetReadDeadline(d.wanted) // fails only if the connection is closed, and then so does the read
	}
}
