package chain

import (
	"context"
	"slices"
	"sync"

	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// gate holds back what nodes send over closed links, both TCP and UDP. It alters no data, and each connection keeps its order, so the nodes
// see only delays, and sometimes a reset. It needs a backend whose traffic the lab can tap, as in virtual time; otherwise the gate is nil.
// The backend calls See and SeeDatagram from its own goroutines.
type gate struct {
	backend containers.Tappable
	tap     containers.Tap // set when the gate is installed

	mu      sync.Mutex // never held during a call of the tap
	nodes   group
	open    linkSet
	cuts    []*gateCut // they close links, whatever `open` says
	queues  []*queue   // the oldest first
	usesTCP bool       // one node has sent another something over TCP
	passed  int        // how often it has let data through
}

// newGate returns a gate whose links are all open, or nil if the cluster has no tap.
func newGate(cluster harness.Cluster, nodes group) *gate {
	backend, ok := cluster.(containers.Tappable)
	if !ok {
		return nil
	}
	return &gate{backend: backend, nodes: nodes, open: anyLink}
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

// ofRaft returns the messages that belong to Raft. Gossip must not count as a vote, a request or a snapshot. The lab reads no messages, so it
// is wrong about a store that sends Raft over UDP and something else over TCP. The scenarios with late messages are then inconclusive.
func ofRaft(messages []message) []message {
	return sets.Filter(messages, func(m message) bool { return !m.gossip })
}

// Tapped implements containers.Listener.
func (g *gate) Tapped(tap containers.Tap, _ error) { g.tap = tap }

// See implements containers.Listener. The tap itself keeps the end of a connection behind its data.
func (g *gate) See(p containers.Piece) bool { return g.holds(p, false) }

// SeeDatagram implements containers.DatagramListener. Without it, a closed link would not cut off a store that uses UDP.
func (g *gate) SeeDatagram(p containers.Piece) bool { return g.holds(p, true) }

// holds reports whether the gate keeps a piece of data.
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

// admit lets the gate hold the messages of new nodes too.
func (g *gate) admit(nodes group) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.nodes = sets.Union(g.nodes, nodes)
}

// openOnly opens these links, delivers what waits on them, and closes all others.
func (g *gate) openOnly(ctx context.Context, links linkSet) error {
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
func (g *gate) waiting(on linkSet) (messages []message) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, q := range g.queues {
		if on(q.Link) && !q.late {
			messages = append(messages, message{queue: q, size: len(q.data), gossip: q.datagram && g.usesTCP})
		}
	}
	return messages
}

func (g *gate) hasWaiting(on linkSet) bool { return len(g.waiting(on)) > 0 }

func (g *gate) waitingRaft(on linkSet) []message { return ofRaft(g.waiting(on)) }

// deliver passes messages to their receivers, whether their links are open or not.
func (g *gate) deliver(ctx context.Context, messages ...message) error {
	for _, m := range messages {
		g.mu.Lock()
		data := m.data[:m.size]
		g.mu.Unlock()

		// Tap.Release would also deliver the other direction, and all that has followed.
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
func (g *gate) reset(ctx context.Context, on linkSet) error {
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
