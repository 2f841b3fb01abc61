package network

import (
	"context"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"

	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

// Tap implements containers.Tap. Network.mu guards its fields.
type Tap struct {
	net        *Network
	listeners  []containers.Listener
	intercepts bool
	holding    []*Conn // the ends whose chunks it holds

	datagrams     uint64         // how many it has shown
	heldDatagrams []heldDatagram // the oldest first
}

// Tap shows the connections between the hosts to one more listener.
func (n *Network) Tap(listener containers.Listener) *Tap {
	n.mu.Lock()
	defer n.mu.Unlock()

	if n.tap == nil {
		n.tap = &Tap{net: n}
	}
	n.tap.listeners = append(n.tap.listeners, listener)
	return n.tap
}

// Remove shows nothing more to a listener.
func (t *Tap) Remove(listener containers.Listener) {
	defer t.lock()()
	t.listeners = slices.DeleteFunc(t.listeners, func(l containers.Listener) bool { return l == listener })
}

// client returns the end that has opened the connection.
func (c *Conn) client() *Conn {
	if c.accepted {
		return c.peer
	}
	return c
}

func addrPort(a *net.TCPAddr) netip.AddrPort {
	return netip.AddrPortFrom(a.AddrPort().Addr().Unmap(), uint16(a.Port))
}

func (c *Conn) betweenContainers() bool { return areTwoContainers(c.host.Name, c.peer.host.Name) }

func areTwoContainers(own, other string) bool {
	return own != other && own != control.ClientSide && other != control.ClientSide
}

// showArrival tells the witnesses how much an end has received.
func (t *Tap) showArrival(c *Conn) {
	for _, listener := range t.listeners {
		if witness, ok := listener.(containers.Witness); ok && c.betweenContainers() {
			witness.Arrived(c.client().number, c.accepted, c.received)
		}
	}
}

// show shows a chunk to the listeners, and reports whether one wants it held.
func (t *Tap) show(c *Conn, k chunk) bool {
	if !c.betweenContainers() || (c.severed && k.over == nil) {
		return false
	}

	client := c.client()
	piece := containers.Piece{Conn: client.number, Client: addrPort(client.local), Server: addrPort(client.remote), FromClient: c == client}
	piece.Data = k.bytes
	piece.End = k.over != nil
	piece.Sender = c.host.Name
	piece.Receiver = c.peer.host.Name

	hold := false
	for _, listener := range t.listeners {
		hold = listener.See(piece) || hold
	}
	return hold
}

// holds reports whether the Tap keeps a chunk.
func (t *Tap) holds(c *Conn, k chunk) bool {
	wanted := t.show(c, k) && t.intercepts
	if !wanted && len(c.held) == 0 {
		return false
	}

	if len(c.held) == 0 {
		t.holding = append(t.holding, c)
		c.missAcknowledgement()
	}
	k.wanted = wanted
	c.held = append(c.held, k)
	c.peer.size += len(k.bytes) // they fill the window
	return true
}

// missAcknowledgement starts the timer of the sender. As in containers, nothing acknowledges the chunks that the Tap holds.
func (c *Conn) missAcknowledgement() {
	sent := time.Now()
	c.heldSince = sent
	c.awaitAcknowledgement(sent, func() bool { return len(c.held) > 0 && c.heldSince.Equal(sent) })
}

// lock first lets the process finish whose message has woken the caller. Otherwise, Go would choose the order of the two.
func (t *Tap) lock() (unlock func()) {
	time.Sleep(time.Microsecond)
	t.net.mu.Lock()
	return t.net.mu.Unlock
}

// Intercept implements containers.Tap.
func (t *Tap) Intercept(_ context.Context, on bool) error {
	defer t.lock()()

	t.intercepts = on
	for !on && len(t.holding) > 0 {
		t.release(t.holding[0].client().number)
	}
	for !on && len(t.heldDatagrams) > 0 {
		t.releaseDatagram(t.heldDatagrams[0].number)
	}
	return nil
}

// Release implements containers.Tap.
func (t *Tap) Release(_ context.Context, conn uint64) error {
	defer t.lock()()
	t.release(conn)
	t.releaseDatagram(conn)
	return nil
}

func (t *Tap) release(conn uint64) { t.take(conn, (*Conn).forward) }

// take removes the chunks that the Tap holds of a connection, and calls `each` for them.
func (t *Tap) take(conn uint64, each func(*Conn, chunk)) {
	var others []*Conn
	for _, c := range t.holding {
		if c.client().number != conn {
			others = append(others, c)
			continue
		}

		for _, k := range c.held {
			c.peer.size = max(0, c.peer.size-len(k.bytes)) // a peer that has closed has set it to zero
			each(c, k)
		}
		c.held = nil
		c.changed.Broadcast()
	}
	t.holding = others
}

// Replace implements containers.Tap.
func (t *Tap) Replace(_ context.Context, conn uint64, fromClient bool, size int, data []byte) error {
	defer t.lock()()
	t.releaseDatagram(conn)

	c := t.find(conn)
	if c == nil {
		return nil
	}
	if !fromClient {
		c = c.peer
	}
	if len(data) > 0 {
		c.forward(chunk{bytes: slices.Clone(data)})
	}

	for len(c.held) > 0 && (size > 0 || !c.held[0].wanted) {
		k := c.held[0]
		c.held = c.held[1:]
		c.peer.size = max(0, c.peer.size-len(k.bytes))
		if size <= 0 {
			c.forward(k)
		}
		size -= len(k.bytes)
	}
	t.holding = slices.DeleteFunc(t.holding, func(c *Conn) bool { return len(c.held) == 0 })
	c.changed.Broadcast()
	return nil
}

// Break implements containers.Tap.
func (t *Tap) Break(_ context.Context, conn uint64, reset bool) error {
	defer t.lock()()
	t.takeDatagram(conn)

	end := t.find(conn)
	if end == nil {
		return nil
	}
	t.take(conn, func(*Conn, chunk) {})

	var how error = io.EOF
	if reset {
		how = errReset
	}
	for _, c := range []*Conn{end, end.peer} {
		c.severed = true
		c.transmit(chunk{over: how})
	}
	return nil
}

// find returns an end of a connection, unless both are closed and the Tap holds nothing of it. The server has the number after the client.
func (t *Tap) find(conn uint64) *Conn {
	for _, c := range t.holding {
		if c.client().number == conn {
			return c.client()
		}
	}
	for _, h := range t.net.hosts {
		for _, c := range []*Conn{h.conns[conn], h.conns[conn+1]} {
			if c != nil && c.client().number == conn {
				return c.client()
			}
		}
	}
	return nil
}
