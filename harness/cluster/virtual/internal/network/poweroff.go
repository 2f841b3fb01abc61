package network

import (
	"cmp"
	"io"
	"slices"
	"time"

	"raftlab/internal/harness/control"
	"raftlab/internal/sorted"
)

// orphan is the state of a connection whose peer has lost its power, or has given up the connection. Nobody tells this end. It learns of
// the loss when it sends something to the machine, which answers with a reset (RFC 9293, section 3.5.1), or when it gives up.
type orphan struct {
	resends bool      // it has data without an acknowledgement; otherwise it sends at most probes
	at      time.Time // when it next sends the data
}

// PowerOff ends the host without a packet. Until the next process starts, its address answers nothing.
func (h *Host) PowerOff() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()

	h.off = true
	for _, c := range sorted.Values(h.conns) {
		c.vanish()
		c.end(io.EOF)
	}
	h.killLocked()
}

// EndHostsAsContainers lets each host take its network with it when it ends, as a container does, whose engine removes its interface. No
// kernel then sends again what a cut has dropped, so a peer behind the cut does not learn of the end.
func (n *Network) EndHostsAsContainers() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.containers = true
}

// vanishBehindCuts finds the connections by their other ends, because a process that stops in order has closed its own already.
func (h *Host) vanishBehindCuts() {
	for _, other := range sorted.Values(h.net.hosts) {
		for _, c := range sorted.Values(other.conns) {
			own := c.peer
			if own.host != h || own.out.drops == 0 {
				continue
			}

			if !own.closed && !own.gone { // the cut drops its FIN
				own.out.held++
			}
			own.vanish()
		}
	}
}

// vanish lets the kernel forget this end.
func (c *Conn) vanish() {
	if c.gone {
		return
	}

	peer := c.peer
	// What is on the wire arrives, but nobody sends again what a fault has dropped.
	dropped := func(k chunk) bool { return k.lost || k.waits || c.out.drops > 0 }
	if lost := slices.IndexFunc(peer.flying, dropped); lost >= 0 {
		peer.flying = peer.flying[:lost]
	}

	unacknowledged := len(c.flying) > 0
	c.gone = true
	c.ended = true
	c.flying = nil
	if peer.closed || peer.gone {
		return
	}

	peer.orphan = &orphan{}
	peer.startProbes()
	if unacknowledged {
		peer.sendToLostPeer()
	}
}

// sendToLostPeer starts the retransmission timer for data, unless it runs already.
func (c *Conn) sendToLostPeer() {
	o := c.orphan
	if o.resends || c.resetByPeer() {
		return
	}

	o.resends = true
	c.awaitAcknowledgement(cmp.Or(c.peer.unacknowledged, time.Now()), func() bool { return c.orphan == o })
	c.retryAfter(retransmission)
}

func (c *Conn) peerAnswers() bool { return !c.host.net.hosts[c.peer.host.Name].off && !c.dropping() }

func (c *Conn) resetByPeer() bool {
	if !c.peerAnswers() {
		return false
	}
	c.orphan = nil
	c.peer.transmit(chunk{over: errReset})
	return true
}

func (c *Conn) retryAfter(wait time.Duration) {
	n := c.host.net
	o := c.orphan
	o.at = time.Now().Add(wait + time.Duration(c.random.Int64N(int64(n.latency))))
	time.AfterFunc(time.Until(o.at), func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		if !c.closed && c.orphan == o && !c.resetByPeer() {
			c.retryAfter(min(2*wait, retransmissionMax))
		}
	})
}

// awaitResets notes when the nodes next send their old data to machines that run again.
func (n *Network) awaitResets() {
	for _, h := range n.hosts {
		for _, c := range h.conns {
			resends := c.orphan != nil && c.orphan.resends
			if resends && h.Name != control.ClientSide && c.peerAnswers() {
				n.resendsBy(c.orphan.at)
			}
		}
	}
}
