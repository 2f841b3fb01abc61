package network

import (
	"cmp"
	"syscall"
	"time"
)

// Options are the options of one end of a connection: see tcp(7).
type Options struct {
	KeepAlive      bool
	Idle, Interval time.Duration // before the first probe, and between two
	Probes         int           // without an answer, after which the connection ends
	UserTimeout    time.Duration // replaces resentFor and Probes; zero: none

	SendBuffer, ReceiveBuffer int // zero: Linux chooses
	UnsentMax                 int // limits the bytes for which the peer has no room; zero: no limit
}

var (
	// LinuxOptions are those of a new socket.
	LinuxOptions = Options{Idle: 2 * time.Hour, Interval: 75 * time.Second, Probes: 9}
	// goOptions are those that package net sets by default (net.KeepAliveConfig). A Conn begins with them.
	goOptions = Options{KeepAlive: true, Idle: 15 * time.Second, Interval: 15 * time.Second, Probes: 9}
)

// resentFor is how long Linux sends data again before it gives up the connection (tcp_retries2 in Documentation/networking/ip-sysctl.rst).
const resentFor = 925 * time.Second

// SetOptions replaces the options of this end.
func (c *Conn) SetOptions(o Options) {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()

	c.options = o
	c.probe = nil
	if c.orphan != nil || c.dropping() {
		c.startProbes()
	}
	if o.ReceiveBuffer != 0 {
		c.peer.changed.Broadcast() // its capacity has changed
	}
}

// LimitBuffers replaces the buffer of all connections of programs, unless bytes is zero.
func (n *Network) LimitBuffers(bytes int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.bufferMax = bytes
}

// capacity returns how many bytes the connection holds for the peer.
func (c *Conn) capacity() int {
	const unreadMax = 128 << 10 // the default of tcp_rmem, from which the buffer grows only while the program reads
	all := c.limited(cmp.Or(c.host.net.bufferMax, c.host.net.buffer))
	unsent := min(cmp.Or(c.options.SendBuffer, all), cmp.Or(c.options.UnsentMax, all))
	return min(all, unsent+cmp.Or(c.peer.options.ReceiveBuffer, unreadMax))
}

// awaitAcknowledgement ends the connection if data that it has sent at this time stays without an acknowledgement for too long.
func (c *Conn) awaitAcknowledgement(sent time.Time, missing func() bool) {
	time.AfterFunc(time.Until(sent.Add(cmp.Or(c.options.UserTimeout, resentFor))), func() {
		c.host.net.mu.Lock()
		defer c.host.net.mu.Unlock()
		if !c.closed && !c.reset && missing() {
			c.timeOut()
		}
	})
}

// timeOut ends the connection for this end. The peer does not learn of it.
func (c *Conn) timeOut() {
	c.vanish()
	c.orphan = nil
	c.reset = true
	c.over = cmp.Or(c.over, error(syscall.ETIMEDOUT))
	c.changed.Broadcast()
}

// startProbes is called when the peer may stop answering. Until then, probes are not simulated, because each would get its answer.
func (c *Conn) startProbes() {
	if c.options.KeepAlive && c.probe == nil {
		c.heard = c.heard.Add(time.Since(c.heard).Truncate(c.options.Idle))
		c.probeAt(c.heard.Add(c.options.Idle), 0)
	}
}

func (c *Conn) probeAt(at time.Time, unanswered int) {
	var timer *time.Timer
	timer = time.AfterFunc(time.Until(at), func() {
		c.host.net.mu.Lock()
		defer c.host.net.mu.Unlock()
		if c.probe == timer && !c.closed && !c.reset {
			c.probe = nil
			c.sendProbe(unanswered)
		}
	})
	c.probe = timer
}

// sendProbe follows tcp_keepalive_timer in net/ipv4/tcp_timer.c.
func (c *Conn) sendProbe(unanswered int) {
	o := c.options
	silence := time.Since(c.heard)
	probesUsedUp := o.UserTimeout == 0 && unanswered >= o.Probes
	userTimeoutOver := o.UserTimeout > 0 && unanswered > 0 && silence >= o.UserTimeout

	switch {
	case c.orphan == nil && !c.dropping():
		c.heard = time.Now()
	case c.orphan == nil && !c.peer.unacknowledged.IsZero(), c.orphan != nil && c.orphan.resends: // the timer of the data runs instead
		c.probeAt(time.Now().Add(o.Idle), 0)
	case silence < o.Idle:
		c.probeAt(c.heard.Add(o.Idle), 0)
	case c.orphan != nil && c.resetByPeer():
	case probesUsedUp, userTimeoutOver:
		c.timeOut()
	default:
		c.probeAt(time.Now().Add(o.Interval), unanswered+1)
	}
}
