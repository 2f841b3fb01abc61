package virtual

import (
	"cmp"
	"io"
	"slices"
	"syscall"
	"time"

	"raftlab/harness"
)

// keepAlive is the time between the probes that Go sends by default on an idle connection (net.KeepAliveConfig).
const keepAlive = 15 * time.Second

// resentFor is how long Linux sends data again before it gives up the connection (tcp_retries2 in Documentation/networking/ip-sysctl.rst).
const resentFor = 925 * time.Second

// orphan is the state of a connection whose peer has lost its power. Nobody tells this end. It learns of the loss when it sends something
// to the restarted machine, which answers with a reset (RFC 9293, section 3.5.1), or when it gives up.
type orphan struct {
	resends bool      // it has data without an acknowledgement; otherwise it sends only probes
	giveUp  time.Time // if nothing answers until then
	at      time.Time // of the next packet
	timer   *time.Timer
}

// powerOff ends the host without a packet. Until the next process starts, its address answers nothing.
func (h *host) powerOff() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.off = true
	for _, c := range sorted(h.conns) {
		peer := c.peer
		// What is on the wire arrives, but nobody sends again what a fault has dropped.
		if lost := slices.IndexFunc(peer.flying, func(k chunk) bool { return k.lost || k.waits || c.out.drops > 0 }); lost >= 0 {
			peer.flying = peer.flying[:lost]
		}
		unacknowledged := len(c.flying) > 0
		c.unread, c.ended = nil, true // so that end sends nothing
		c.end(io.EOF)
		if !peer.closed {
			peer.orphan = &orphan{giveUp: time.Now().Add(keptAlive)}
			if peer.retryAfter(keepAlive); unacknowledged {
				peer.sendToLostPeer()
			}
		}
	}
	h.killLocked()
}

// sendToLostPeer starts the retransmission timer for data, unless it runs already.
func (c *conn) sendToLostPeer() {
	if o := c.orphan; !o.resends {
		o.timer.Stop()
		o.resends, o.giveUp = true, time.Now().Add(resentFor)
		if !c.resetByPeer() {
			c.retryAfter(retransmission)
		}
	}
}

func (c *conn) peerAnswers() bool { return !c.host.net.hosts[c.peer.host.name].off && !c.dropping() }

func (c *conn) resetByPeer() bool {
	if !c.peerAnswers() {
		return false
	}
	c.orphan = nil
	c.peer.transmit(chunk{over: errReset})
	return true
}

func (c *conn) retryAfter(wait time.Duration) {
	n, o := c.host.net, c.orphan
	o.at = time.Now().Add(wait + time.Duration(c.random.Int64N(int64(n.latency))))
	o.timer = time.AfterFunc(time.Until(o.at), func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		switch {
		case c.closed || c.orphan != o || !past(o.at) || c.resetByPeer():
		case past(o.giveUp):
			c.orphan, c.reset, c.over = nil, true, cmp.Or(c.over, error(syscall.ETIMEDOUT))
			c.changed.Broadcast()
		case o.resends:
			c.retryAfter(min(2*wait, retransmissionMax))
		default:
			c.retryAfter(keepAlive)
		}
	})
}

// awaitResets notes when the nodes next send their old data to machines that run again.
func (n *network) awaitResets() {
	for _, h := range n.hosts {
		for _, c := range h.conns {
			if o := c.orphan; o != nil && o.resends && h.name != harness.ClientSide && c.peerAnswers() {
				n.resendsBy(o.at)
			}
		}
	}
}
