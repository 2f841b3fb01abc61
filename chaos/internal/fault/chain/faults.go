package chain

import (
	"context"
	"slices"
	"time"

	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// This file orders faults, and knows which are in force.

// smallBuffer is the default of tcp_wmem (tcp(7)). With it, a small snapshot blocks its sender as a large one would.
const smallBuffer = 16 << 10

// inject executes a word that begins or ends a fault.
func (c *Chain) inject(ctx context.Context, word Word, nodes []string) {
	c.disturb(ctx, Order{Step: Step{Does: word}, Nodes: nodes})
}

func (c *Chain) disturb(ctx context.Context, o Order) {
	switch o.Does {
	case Cut, Deaf, Mute:
		c.cut(ctx, o.Does, o.Nodes)
		for _, node := range o.Nodes {
			c.note(Event{What: o.Does, Node: node, Count: o.Nth, When: o.When})
		}
	case Throttle:
		c.simulated.LimitBuffers(smallBuffer)
	case Lose:
		c.lose(ctx, o.Nodes)
	case Heal:
		c.noteEach(Heal, sets.Intersect(o.Nodes, c.faulty()))
		c.heal(ctx, o.Nodes)
	case Restart:
		c.hit(ctx, o)
		c.start(ctx, o.Nodes)
	default:
		c.hit(ctx, o)
	}
}

// hit orders a fault at those of its nodes that run, and notes it.
func (c *Chain) hit(ctx context.Context, o Order) {
	if !c.requireRunning(ctx, o.Nodes) {
		return
	}
	if (Item{Kill, Restart, Power}).Has(o.Does) {
		c.resume(ctx, o.Nodes)
	}
	if o.Does == Fast { // it holds for later processes too
		o.Nodes = without(o.Nodes, c.fast()...)
	} else {
		o.Nodes = c.running(ctx, o.Nodes)
	}

	if o.NamesType() {
		c.hitWithType(ctx, o)
		return
	}
	for _, f := range c.order(ctx, o) {
		c.note(Event{What: o.Does, Node: f.Nodes[0], Count: o.Nth, When: o.When})
	}
}

// hitWithType is for a fault of which the chain knows only what its Injection says.
func (c *Chain) hitWithType(ctx context.Context, o Order) {
	if len(o.Nodes) == 0 {
		c.miss("no node was running for %s:%s", o.Does, o.Node)
		return
	}

	o.Seed = c.Random.Uint64()
	for _, f := range c.order(ctx, o) {
		c.note(Event{What: Injected, Node: f.Nodes[0], Fault: f.Name, Count: o.Nth, When: o.When})
	}
	c.end(ctx, c.inState(Over))
	c.followCluster(ctx)

	// The clients are idle between two steps, and most faults act only on a message or a disk call.
	c.write(ctx, c.leader, min(writesAtOnce, c.clients.desk.Waiting()-spareClients))
	sleep.For(ctx, c.arrival())
}

// followCluster follows a fault that may have replaced a node. The new node gets the letter of the old one.
func (c *Chain) followCluster(ctx context.Context) {
	now := control.Names(c.Cluster)
	newcomers := without(now, c.Nodes...)
	if len(newcomers) == 0 {
		return
	}

	for letter, node := range c.named {
		if !slices.Contains(now, node) {
			c.named[letter] = newcomers[0]
		}
	}
	for _, node := range newcomers {
		if c.gate != nil {
			c.gate.admit(node)
		}
	}
	c.Nodes = now
	c.applyCuts(ctx)
	c.currentLeader(ctx)
}

func (c *Chain) noteEach(word Word, nodes []string) {
	for _, node := range nodes {
		c.note(Event{What: word, Node: node})
	}
}

func (c *Chain) complete(o Order) Order {
	o.Round = len(c.record.Rounds)
	o.Members = c.Nodes
	o.Leader = c.leader
	return o
}

// order returns when the fault is in force.
func (c *Chain) order(ctx context.Context, o Order) []*Injection {
	if len(o.Nodes) == 0 {
		return nil
	}

	c.noteOpenLinks()
	injections, err := c.Inject(ctx, c.complete(o))
	c.inForce = append(c.inForce, injections...)
	c.fail(err)
	return injections
}

// end heals the latest fault first, because the heal of an earlier one may start a node.
func (c *Chain) end(ctx context.Context, faults []*Injection) {
	for _, f := range slices.Backward(faults) {
		err := f.Heal(ctx)
		c.fail(err)
		if err == nil { // otherwise, Heal tries again
			c.retire(f)
		}
	}
}

// noteOpenLinks precedes each injection, because any type of fault may be the first to cut a link.
func (c *Chain) noteOpenLinks() {
	if !slices.ContainsFunc(c.inForce, cutsLinks) {
		c.cutSince = time.Now()
	}
}

func cutsLinks(f *Injection) bool { return len(f.Cut) > 0 }

// retire follows the heal of some faults.
func (c *Chain) retire(faults ...*Injection) {
	c.inForce = sets.Filter(c.inForce, func(f *Injection) bool { return !slices.Contains(faults, f) })

	// TCP doubles its timeout with each retransmission (RFC 6298, §5.5), so the next one can take as long as the link has been cut.
	resent := time.Now().Add(time.Since(c.cutSince))
	if slices.ContainsFunc(faults, cutsLinks) && resent.After(c.resent) {
		c.resent = resent
	}
}

// heal lets some nodes take part again. Their links to nodes that are cut off stay closed.
func (c *Chain) heal(ctx context.Context, nodes []string) {
	c.cuts = slices.DeleteFunc(c.cuts, func(cut cut) bool { return slices.Contains(nodes, cut.node) })
	c.applyCuts(ctx)

	isDue := func(f *Injection) bool { return f.Word != Fast && !cutWords.Has(f.Word) }
	c.end(ctx, sets.Filter(hitting(c.inForce, nodes), isDue))
}

// start starts those of the nodes that a fault has ended.
func (c *Chain) start(ctx context.Context, nodes []string) {
	c.end(ctx, hitting(c.inState(Ended), nodes))
}

// resume reports whether a node was paused.
func (c *Chain) resume(ctx context.Context, nodes []string) bool {
	pauses := hitting(c.inState(Paused), nodes)
	c.end(ctx, pauses)
	return len(pauses) > 0
}

func hitting(faults []*Injection, nodes []string) []*Injection {
	return sets.Filter(faults, func(f *Injection) bool { return len(sets.Intersect(f.Nodes, nodes)) > 0 })
}

func (c *Chain) inState(states ...State) []*Injection {
	return sets.Filter(c.inForce, func(f *Injection) bool { return slices.Contains(states, f.State) })
}
