package network

import (
	"cmp"
	"slices"
	"time"

	"raftlab/internal/harness/control"
)

// send sends data or the end of the data to the peer.
func (c *Conn) send(k chunk) {
	if tap := c.host.net.tap; tap == nil || !tap.holds(c, k) {
		c.forward(k)
	}
}

// forward is send behind the Tap. If the process of the peer has closed the connection, it answers with a reset.
func (c *Conn) forward(k chunk) {
	if !c.peer.closed && !c.peer.gone {
		if !c.sever(k) {
			c.transmit(k)
		}
		return
	}
	if k.over != nil {
		return
	}

	c.peer.size += len(k.bytes) // a sender without a pause then waits for the reset, so that the clock can advance
	if c.orphan != nil {
		c.sendToLostPeer()
	} else {
		c.peer.miss()
		c.peer.transmit(chunk{over: errReset})
	}
}

// transmit puts a chunk on the way to the peer. Chunks arrive in the order in which they were sent.
func (c *Conn) transmit(k chunk) {
	to := c.peer
	if to.closed || to.gone {
		return
	}

	if c.bandwidth() > 0 && len(k.bytes) > pieceMax {
		for piece := range slices.Chunk(k.bytes, pieceMax) {
			c.transmit(chunk{bytes: piece})
		}
		return
	}

	delay, lost := c.host.net.delay(c.out, c.random, len(k.bytes))
	k.at = time.Now().Add(max(0, delay-c.late) + c.queue(len(k.bytes)))
	k.lost = lost
	k.waits = to.miss()
	if !lost && to.unacknowledged.IsZero() {
		to.recover(k.at.Add(2 * c.host.net.latency))
	}
	if n := len(to.flying); n > 0 && !k.at.After(to.flying[n-1].at) {
		k.at = to.flying[n-1].at.Add(1)
	}

	to.flying = append(to.flying, k)
	to.size += len(k.bytes)
	if c.out.cuts > 0 {
		c.out.held++
	} else if k.waits {
		to.out.held++
	} else if len(to.flying) == 1 {
		to.await()
	}
}

// recover delivers lost chunks by a certain time, because the receiver has reported that a later chunk arrived. Without a later chunk, the
// sender waits for its timer (Linux does both: see RACK in RFC 8985).
func (c *Conn) recover(by time.Time) {
	first := slices.IndexFunc(c.flying, func(k chunk) bool { return k.lost })
	if first < 0 || !c.flying[first].at.After(by) {
		return
	}

	for i := first; i < len(c.flying); i++ {
		c.flying[i].at = by.Add(time.Duration(i - first))
		c.flying[i].lost = false
	}
	if first == 0 && c.peer.out.cuts == 0 {
		c.await()
	}
}

// await sets the timer for the first chunk that is on its way.
func (c *Conn) await() {
	if len(c.flying) == 0 || c.flying[0].waits {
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
func (c *Conn) receive() {
	if c.closed || len(c.flying) == 0 {
		return
	}
	c.miss()
	if c.peer.out.cuts > 0 {
		return
	}

	for ; len(c.flying) > 0 && past(c.flying[0].at) && !c.flying[0].waits; c.flying = c.flying[1:] {
		k := c.flying[0]
		if len(c.unread) == 0 {
			c.unread = k.bytes
		} else {
			c.unread = append(c.unread, k.bytes...)
		}
		c.over = cmp.Or(c.over, k.over)
		c.reset = c.reset || k.over == errReset
		c.heard = time.Now()
		c.received += uint64(len(k.bytes))
		if c.host.net.tap != nil && len(k.bytes) > 0 {
			c.host.net.tap.showArrival(c)
		}
		if !c.dropping() {
			c.peer.acknowledged = c.received
			c.unacknowledged = time.Time{}
			c.peer.heard = c.heard.Add(-1) // so that the timers of the two ends differ
		}
	}

	c.await()
	c.changed.Broadcast()
}

// dropping reports whether a cut drops the packets of the connection in at least one direction.
func (c *Conn) dropping() bool { return c.out.drops+c.peer.out.drops > 0 }

// miss starts the retransmission timer of the peer if a cut drops the data that it sends now, or the acknowledgement. It reports
// whether the timer has expired during this cut. From then on, the peer sends only its oldest segment (RFC 5681, section 3.1), so a
// cut of one direction soon stops the other direction too.
func (c *Conn) miss() (expired bool) {
	if !c.dropping() {
		return false
	}

	if c.unacknowledged.IsZero() {
		sent := time.Now()
		c.unacknowledged = sent
		missing := func() bool { return c.unacknowledged.Equal(sent) && (c.dropping() || len(c.flying) > 0) }
		c.peer.awaitAcknowledgement(sent, missing)
		c.timeout = retransmission + 2*c.host.net.latency + time.Duration(c.peer.random.Int64N(int64(retransmission/16)))
	}
	return time.Since(c.unacknowledged) > c.timeout
}

// resume continues the delivery after the heal of a cut. The sender does not notice a heal. It sends dropped data again when its
// timer expires, and doubles the timer after each try (RFC 6298, section 5.5). After a pause, the data arrives at once, because the
// kernel of a stopped process acknowledges it.
func (c *Conn) resume() {
	waitsForHeal := c.dropping() && len(c.flying) > 0 && c.flying[0].waits
	if c.peer.out.cuts > 0 || waitsForHeal {
		return
	}

	if len(c.flying) == 0 {
		if !c.dropping() {
			c.unacknowledged = time.Time{}
		}
		return
	}

	n := c.host.net
	at := time.Now()
	first := c.flying[0]
	overdue := past(first.at) || first.waits
	if !c.unacknowledged.IsZero() && overdue {
		at = c.unacknowledged
		for wait := c.timeout; past(at); wait = min(2*wait, retransmissionMax) {
			at = at.Add(wait)
		}
		if c.host.Name != control.ClientSide && c.peer.host.Name != control.ClientSide {
			n.resendsBy(at)
		}
	}
	delay, _ := n.delay(c.peer.out, c.peer.random, 0)
	at = at.Add(delay)

	for i := range c.flying {
		k := &c.flying[i]
		if k.at.Before(at) {
			k.at = at
			k.lost = false
		}
		k.waits = k.waits && c.dropping()
		at = k.at.Add(1)
	}
	c.await()
}

// hasten lets no chunk arrive later than if the peer sent it now.
func (c *Conn) hasten() {
	if !c.unacknowledged.IsZero() {
		return // the sender still waits because of a cut
	}

	for i := range c.flying {
		k := &c.flying[i]
		delay, _ := c.host.net.delay(c.peer.out, c.peer.random, 0)
		if at := time.Now().Add(delay); at.Before(k.at) {
			k.at = at
			k.lost = false
		}
		if i > 0 && !k.at.After(c.flying[i-1].at) {
			k.at = c.flying[i-1].at.Add(1)
		}
	}

	if c.peer.out.cuts == 0 {
		c.await()
	}
}
