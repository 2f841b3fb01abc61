package network

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"raftlab/internal/backend/containers"
	"raftlab/internal/sorted"
)

// This file lists the sockets of a host, as ss(8) does.

// endedFor is how long a closed connection is still listed: TCP_TIMEWAIT_LEN in include/net/tcp.h.
const endedFor = time.Minute

type endedConn struct {
	containers.Connection
	at time.Time
}

// Listening returns the sorted ports at which the host listens now.
func (h *Host) Listening() []int {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()

	return slices.Sorted(maps.Keys(h.listeners))
}

// Connections returns the connections that the host has, or has closed in the last minute.
func (h *Host) Connections() []containers.Connection {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()

	h.forgetEnded()

	var all []containers.Connection
	for _, ended := range h.ended {
		all = append(all, ended.Connection)
	}
	for _, c := range sorted.Values(h.conns) {
		all = append(all, c.describe())
	}

	// Goroutines that dial or close at the same time do so in an order that no seed determines.
	slices.SortStableFunc(all, func(a, b containers.Connection) int {
		return cmp.Or(a.Peer.Compare(b.Peer), cmp.Compare(a.Port, b.Port), cmp.Compare(a.ClientPort, b.ClientPort))
	})
	return all
}

func (h *Host) noteEnd(c *Conn) {
	h.forgetEnded()
	h.ended = append(h.ended, endedConn{c.describe(), time.Now()})
}

func (h *Host) forgetEnded() {
	for len(h.ended) > 0 && time.Since(h.ended[0].at) > endedFor {
		h.ended = h.ended[1:]
	}
}

func (c *Conn) describe() containers.Connection {
	client, server := c.local, c.remote
	if c.accepted {
		client, server = server, client
	}

	return containers.Connection{
		Peer:       c.remote.AddrPort().Addr().Unmap(),
		Accepted:   c.accepted,
		Port:       server.Port,
		ClientPort: client.Port,
		Open:       !c.closed && !c.ended && c.over == nil,
		Bytes:      c.received + c.acknowledged,
	}
}
