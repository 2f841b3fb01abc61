package network

import (
	"time"

	"raftlab/internal/harness/control"
)

// This file makes a network slow for a whole run. Unlike the fault bandwidth, it limits each connection by itself, as a link with fair
// queuing does: a large transfer delays only what follows it on its own connection.

// LimitBandwidth sets the bytes per second of each connection between nodes, and of each one with a client. Zero means no limit. Call it
// before the first connection.
func (n *Network) LimitBandwidth(ofNodes, ofClients int) {
	n.bandwidth = ofNodes
	n.clientBandwidth = ofClients
}

// pieceMax is the most that arrives at once on a slow connection, so that its receiver sees progress.
const pieceMax = 32 << 10

func (c *Conn) bandwidth() int {
	if c.host.Name == control.ClientSide || c.peer.host.Name == control.ClientSide {
		return c.host.net.clientBandwidth
	}
	return c.host.net.bandwidth
}

// queue returns how long the connection needs to send its earlier data and so many more bytes.
func (c *Conn) queue(bytes int) time.Duration {
	bandwidth := c.bandwidth()
	if bandwidth == 0 {
		return 0
	}

	wait := max(0, time.Until(c.sentBy)) + time.Duration(bytes)*time.Second/time.Duration(bandwidth)
	c.sentBy = time.Now().Add(wait)
	return wait
}

// limited returns the part of a buffer that the connection uses. Linux sizes a send buffer by what is in flight, so that of a slow
// connection stays small (tcp_sndbuf_expand in net/ipv4/tcp_input.c).
func (c *Conn) limited(buffer int) int {
	if c.bandwidth() == 0 {
		return buffer
	}
	return min(buffer, max(4*pieceMax, c.bandwidth()/4))
}
