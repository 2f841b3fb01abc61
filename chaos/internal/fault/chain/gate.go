package chain

import (
	"context"
	"slices"
	"sync"

	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// gate holds what nodes send over closed links, with the tap of the network. It changes nothing, and each connection keeps its order,
// so the nodes see only delays, and the end of a connection.
type gate struct {
	tap containers.Tap

	mu      sync.Mutex // never held during a call of the tap
	nodes   []string
	open    func(control.Link) bool
	cuts    []*gateCut // they close links, whatever `open` says
	queues  []*queue   // the oldest first
	usesTCP bool       // one node has sent another something over TCP
	passed  int        // number of pieces and messages that it has let through
}

// queue is what waits in one direction of one connection.
type queue struct {
	control.Link
	conn       uint64
	fromClient bool
	datagram   bool
	data       []byte
	late       bool // it waits although its link opens
}

// message is the part of a queue that waited at one moment. What the sender has added since then may belong to another role or term.
type message struct {
	*queue
	size   int
	gossip bool // a datagram of a store that also uses TCP
}

// ofRaft leaves out gossip, which must not count as a vote, a request or a snapshot. The lab reads no message, so it also leaves out
// the Raft of a store that sends it over UDP, and something else over TCP. The scenarios with late messages are then not reached.
func ofRaft(messages []message) []message {
	return sets.Filter(messages, func(m message) bool { return !m.gossip })
}

func anyLink(control.Link) bool { return true }

func noLink(control.Link) bool { return false }

// Tapped implements containers.Listener.
func (g *gate) Tapped(tap containers.Tap, _ error) { g.tap = tap }

// See implements containers.Listener. The tap itself keeps the end of a connection behind its data.
func (g *gate) See(p containers.Piece) bool { return g.holds(p, false) }

// SeeDatagram implements containers.DatagramListener. Without it, a closed link would not cut off a store that uses UDP.
func (g *gate) SeeDatagram(p containers.Piece) bool { return g.holds(p, true) }

func (g *gate) holds(p containers.Piece, datagram bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	link := control.Link{From: p.Sender, To: p.Receiver}
	if len(p.Data) == 0 || !within(g.nodes)(link) {
		return false
	}

	g.usesTCP = g.usesTCP || !datagram
	if !g.enqueue(p, link, datagram) {
		g.passed++
		return false
	}
	for _, cut := range g.cuts {
		cut.count(link)
	}
	return true
}

// enqueue reports whether the piece must wait. The caller holds g.mu.
func (g *gate) enqueue(p containers.Piece, link control.Link, datagram bool) bool {
	for _, q := range g.queues {
		if q.conn == p.Conn && q.fromClient == p.FromClient {
			q.data = append(q.data, p.Data...)
			return true
		}
	}

	if g.passes(link) {
		return false
	}
	g.queues = append(g.queues, &queue{Link: link, conn: p.Conn, fromClient: p.FromClient, datagram: datagram, data: slices.Clone(p.Data)})
	return true
}

// passes reports whether a link is open and not cut. The caller holds g.mu.
func (g *gate) passes(link control.Link) bool {
	return g.open(link) && !slices.ContainsFunc(g.cuts, func(c *gateCut) bool { return c.closes(link) })
}

func (g *gate) passedSoFar() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.passed
}

// admit lets the gate hold the messages of a new node too.
func (g *gate) admit(node string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.nodes = with(g.nodes, node)
}

// openOnly opens these links, delivers what waits on them, and closes all others.
func (g *gate) openOnly(ctx context.Context, links func(control.Link) bool) error {
	g.mu.Lock()
	g.open = links
	g.mu.Unlock()
	return g.flush(ctx)
}

// flush delivers what no longer has to wait.
func (g *gate) flush(ctx context.Context) error {
	for {
		waiting := g.waiting(g.passes)
		if len(waiting) == 0 {
			return nil
		}
		if err := g.deliver(ctx, waiting...); err != nil {
			return err
		}
	}
}

// waiting returns the messages on some links, except the late ones.
func (g *gate) waiting(on func(control.Link) bool) (messages []message) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, q := range g.queues {
		if on(q.Link) && !q.late {
			messages = append(messages, message{queue: q, size: len(q.data), gossip: q.datagram && g.usesTCP})
		}
	}
	return messages
}

func (g *gate) deliver(ctx context.Context, messages ...message) error {
	for _, m := range messages {
		g.mu.Lock()
		data := m.data[:m.size]
		g.mu.Unlock()

		// Release would also deliver the other direction, and all that has followed.
		if err := g.tap.Replace(ctx, m.conn, m.fromClient, m.size, data); err != nil {
			return err
		}

		g.mu.Lock()
		g.passed++
		m.data = m.data[m.size:]
		g.queues = slices.DeleteFunc(g.queues, func(q *queue) bool { return len(q.data) == 0 })
		g.mu.Unlock()
	}
	return nil
}

// release delivers all of a late queue, whether its link is open or not.
func (g *gate) release(ctx context.Context, q *queue) error {
	q.late = false
	for {
		g.mu.Lock()
		size := len(q.data)
		g.mu.Unlock()

		if size == 0 {
			return nil
		}
		if err := g.deliver(ctx, message{queue: q, size: size}); err != nil {
			return err
		}
	}
}

// reset ends the connections whose data waits on some links, unless a late message needs them.
func (g *gate) reset(ctx context.Context, on func(control.Link) bool) error {
	for _, m := range g.waiting(on) {
		isOfConn := func(q *queue) bool { return q.conn == m.conn }

		g.mu.Lock()
		isNeeded := slices.ContainsFunc(g.queues, func(q *queue) bool { return isOfConn(q) && q.late })
		g.mu.Unlock()
		if isNeeded {
			continue
		}

		if err := g.tap.Break(ctx, m.conn, true); err != nil {
			return err
		}

		g.mu.Lock()
		g.queues = slices.DeleteFunc(g.queues, isOfConn)
		g.mu.Unlock()
	}
	return nil
}
