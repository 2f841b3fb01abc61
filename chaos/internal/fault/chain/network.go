package chain

import (
	"context"
	"slices"
	"time"

	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// network decides which nodes hear each other. Steps and storms isolate single nodes with cuts, while a reign separates its majority
// from the rest. Both become partitions, which are faults with evidence. With a gate, the network can also hold messages back without a
// fault, to deliver them one exchange at a time. The record of a partition says whether it has used the gate.
type network struct {
	cuts       []cut
	linked     []control.Link // open despite these cuts
	held       []control.Link // closed at the gate, without a fault
	removeGate func()         // nil unless the gate is installed

	simulated containers.Simulated // nil outside of virtual time
	journal   *journal
	view      *view
	gate      *gate
	faults    *faults
}

// cut separates a node from all others, or only from one peer.
type cut struct {
	word Word // Cut, Deaf, Mute or stepwise
	node string
	peer string
}

// stepwise is a cut that is no fault: the gate keeps the node's messages until the chain passes them.
const stepwise Word = "stepwise"

// installGate routes all traffic through the gate, if there is one.
func (n *network) installGate(ctx context.Context) {
	if n.gate != nil {
		n.removeGate = n.gate.backend.Listen(n.gate)
		n.journal.fail(n.gate.tap.Intercept(ctx, true))
	}
}

// restore undoes installGate and throttle.
func (n *network) restore(ctx context.Context) {
	if n.removeGate != nil {
		n.journal.fail(n.gate.tap.Intercept(ctx, false))
		n.removeGate()
		n.removeGate = nil
	}
	if n.simulated != nil {
		n.throttle(0)
	}
}

// smallBuffer is the default of tcp_wmem (tcp(7)). With it, a small snapshot blocks its sender as a large one would.
const smallBuffer = 16 << 10

// throttle limits how many bytes each connection buffers. Zero removes the limit.
func (n *network) throttle(bytes int) { n.simulated.LimitBuffers(bytes) }

// arrival is the time in which a command or a few messages reach a node.
func (n *network) arrival() time.Duration {
	if n.gate == nil { // a command may have to start a binary in a container
		return statusMax
	}
	return asking
}

// admit extends the gate and the cuts to new nodes.
func (n *network) admit(ctx context.Context, nodes ...string) {
	if n.gate != nil {
		n.gate.admit(nodes)
	}
	n.applyCuts(ctx)
}

// isolate gives each of the nodes a cut from all others.
func (n *network) isolate(ctx context.Context, word Word, nodes ...string) {
	for _, node := range nodes {
		n.addCut(cut{word: word, node: node})
	}
	n.applyCuts(ctx)
}

// addCut adds a cut, which takes effect at the next applyCuts. It also closes the links that openLink has opened for the node.
func (n *network) addCut(added cut) {
	n.linked = slices.DeleteFunc(n.linked, touching(added.node))
	n.cuts = sets.With(n.cuts, added)
}

// removeCuts heals the cuts that match.
func (n *network) removeCuts(ctx context.Context, matches func(cut) bool) {
	n.cuts = slices.DeleteFunc(n.cuts, matches)
	n.applyCuts(ctx)
}

// forgetCuts drops all cuts. It takes effect at the next applyCuts.
func (n *network) forgetCuts() {
	n.cuts = nil
	n.linked = nil
}

// isolated returns the node of each cut.
func (n *network) isolated() (nodes group) {
	for _, cut := range n.cuts {
		nodes = append(nodes, cut.node)
	}
	return nodes
}

// applyCuts makes the partitions match the cuts. That also heals the partition of a reign.
func (n *network) applyCuts(ctx context.Context) {
	var wanted []Order
	var held group
	for _, cut := range n.cuts {
		if cut.word == stepwise {
			held = append(held, cut.node)
			continue
		}

		isApart := func(peer string) bool { return !slices.Contains(n.linked, control.Link{From: cut.node, To: peer}) }
		peers := sets.Filter(n.view.except(cut.node), isApart)
		if cut.peer != "" {
			peers = sets.Intersect(peers, group{cut.peer})
		}
		wanted = append(wanted, Order{Does: cut.word, Nodes: group{cut.node}, Peers: peers})
	}

	n.partition(ctx, func(l control.Link) bool { return touching(held...)(l) && !slices.Contains(n.linked, l) }, wanted...)
}

// connect partitions the nodes into a majority and the rest. Each side can talk among itself.
func (n *network) connect(ctx context.Context, majority group) {
	n.partition(ctx, noLink, n.around(majority))
}

// connectStepwise is like connect, but with a gate, the messages within the majority wait for a call of pass.
func (n *network) connectStepwise(ctx context.Context, majority group) {
	n.partition(ctx, within(majority), n.around(majority))
}

func (n *network) around(majority group) Order {
	return Order{Does: Bare, Nodes: n.view.except(majority...), Peers: n.view.nodes.among(majority)}
}

// partition leaves only the wanted partitions in force, and holds the given links. It injects the new partitions before it heals the
// others, so that two majorities are never connected.
func (n *network) partition(ctx context.Context, held linkSet, wanted ...Order) {
	obsolete := n.partitions()
	n.hold(ctx, anyLink) // so that the messages of several healed partitions keep their order

	for _, o := range wanted {
		inForce := slices.IndexFunc(obsolete, func(f *Injection) bool {
			return f.Word == o.Does && slices.Equal(f.Nodes, o.Nodes) && slices.Equal(f.Peers, o.Peers)
		})
		if n.gate != nil {
			o.Gate = n.gate.cut
		}

		if inForce >= 0 {
			obsolete = slices.Delete(obsolete, inForce, inForce+1)
		} else if len(o.Peers) > 0 {
			n.faults.order(ctx, o)
		}
	}

	n.faults.end(ctx, obsolete)
	n.hold(ctx, held)
}

// partitions returns the faults in force that the network has ordered.
func (n *network) partitions() []*Injection {
	return sets.Filter(n.faults.inForce, func(f *Injection) bool { return cutWords.Has(f.Word) })
}

// hold closes these links at the gate, and opens the others unless they are partitioned. Without a gate, it does nothing.
func (n *network) hold(ctx context.Context, links linkSet) {
	if n.gate != nil {
		held := sets.Filter(n.links(), links)
		n.held = held
		n.journal.fail(n.gate.openOnly(ctx, func(l control.Link) bool { return !slices.Contains(held, l) }))
	}
}

// pass delivers what waits on some links, and gives the receivers time to react. It reports whether a Raft message was among it.
func (n *network) pass(ctx context.Context, links linkSet) bool {
	if n.gate == nil {
		return false
	}

	messages := n.gate.waiting(links)
	n.journal.fail(n.gate.deliver(ctx, messages...))
	if len(ofRaft(messages)) == 0 {
		return false
	}

	sleep.For(ctx, reaction)
	return true
}

// closed returns the links that carry no messages now.
func (n *network) closed() []control.Link {
	closed := slices.Clone(n.held)
	for _, f := range n.faults.inForce {
		closed = append(closed, f.Cut...)
	}
	return sets.Intersect(n.links(), closed)
}

func (n *network) links() (all []control.Link) {
	for _, from := range n.view.nodes {
		for _, to := range n.view.except(from) {
			all = append(all, control.Link{From: from, To: to})
		}
	}
	return all
}

func bothWays(node, peer string) []control.Link {
	return []control.Link{{From: node, To: peer}, {From: peer, To: node}}
}

// openLink lets two nodes reach each other despite their cuts, which doesn't make them healthy. It reports false if they already could.
func (n *network) openLink(ctx context.Context, node, peer string) bool {
	both := bothWays(node, peer)
	if len(sets.Intersect(both, n.closed())) == 0 {
		return false
	}

	n.linked = append(n.linked, both...)
	n.applyCuts(ctx)
	n.journal.note(Event{What: Link, Node: node, Peer: peer})
	return true
}

// awaitMessage waits briefly until the gate holds a message from or to an isolated node, which is the evidence of its cut.
func (n *network) awaitMessage(ctx context.Context, node string) {
	if n.gate != nil && n.isolated().has(node) {
		await(ctx, sampling, func() bool { return n.gate.hasWaiting(touching(node)) })
	}
}

// drop discards the messages that wait from or to some nodes, and reports whether there were any.
func (n *network) drop(ctx context.Context, nodes group) bool {
	links := touching(nodes...)
	if !n.gate.hasWaiting(links) {
		return false
	}

	n.journal.fail(n.gate.reset(ctx, links))
	n.journal.noteAt(Lose, nodes.among(n.unreachable())...)
	return true
}

// unreachable returns the nodes that a cut or another fault keeps from taking part. A node with a fast clock still takes part.
func (n *network) unreachable() group {
	return append(n.faults.nodesIn(Ended, Paused, Blocked, Isolated), n.isolated()...)
}
