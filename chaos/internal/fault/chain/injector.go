package chain

import (
	"context"
	"math/rand/v2"

	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// injector executes the words that begin or end a fault, such as cut, kill and heal, and records them. It returns when the fault is in
// force. It has no state of its own: it acts through the network and the list of faults.
type injector struct {
	random *rand.Rand

	journal   *journal
	view      *view
	clients   *clients
	faults    *faults
	network   *network
	processes *processes
	observer  *observer
}

// inject executes a word without parameters.
func (i *injector) inject(ctx context.Context, word Word, nodes ...string) {
	i.execute(ctx, Order{Does: word, Nodes: nodes})
}

func (i *injector) execute(ctx context.Context, o Order) {
	switch o.Does {
	case Cut, Deaf, Mute:
		i.network.isolate(ctx, o.Does, o.Nodes...)
		for _, node := range o.Nodes {
			i.journal.note(o.eventAt(node))
		}
	case Throttle:
		i.network.throttle(smallBuffer)
	case Lose:
		i.lose(ctx, o.Nodes)
	case Heal:
		i.heal(ctx, o.Nodes)
	case Restart:
		i.hit(ctx, o)
		i.faults.start(ctx, o.Nodes...)
	default:
		i.hit(ctx, o)
	}
}

// lose waits briefly for messages that a cut holds back, and drops them.
func (i *injector) lose(ctx context.Context, nodes group) {
	if !await(ctx, sampling, func() bool { return i.network.drop(ctx, nodes) }) {
		i.journal.miss("there was no pending message to drop")
		return
	}
	sleep.For(ctx, tick)
}

// heal ends the faults of some nodes, except fast clocks. Their links to other isolated nodes stay closed.
func (i *injector) heal(ctx context.Context, nodes group) {
	i.journal.noteAt(Heal, nodes.among(i.network.unreachable())...)
	i.network.removeCuts(ctx, func(c cut) bool { return nodes.has(c.node) })

	isDue := func(f *Injection) bool { return f.Word != Fast && !cutWords.Has(f.Word) }
	i.faults.end(ctx, sets.Filter(hitting(i.faults.inForce, nodes...), isDue))
}

// hit orders a fault for those of its nodes that are running. A kill or a pause counts as one fault per node.
func (i *injector) hit(ctx context.Context, o Order) {
	if !i.processes.requireRunning(ctx, o.Nodes...) {
		return
	}
	if (Item{Kill, Restart, Power}).Has(o.Does) {
		i.faults.endIn(ctx, Paused, o.Nodes...)
	}
	if o.Does == Fast { // it also applies to a node that starts later
		o.Nodes = without(o.Nodes, i.faults.fast()...)
	} else {
		o.Nodes = i.processes.running(ctx, o.Nodes...)
	}

	if o.NamesType() {
		i.hitWithType(ctx, o)
		return
	}
	for _, f := range i.faults.order(ctx, o) {
		i.journal.note(o.eventAt(f.Nodes[0]))
	}
}

// hitWithType is for a step that names a fault type, such as delay:b. The chain knows of such a fault only what its Injection says.
func (i *injector) hitWithType(ctx context.Context, o Order) {
	if len(o.Nodes) == 0 {
		i.journal.miss("no node was running for %s:%s", o.Does, o.Node)
		return
	}

	o.Seed = i.random.Uint64()
	for _, f := range i.faults.order(ctx, o) {
		i.journal.note(Event{What: Injected, Node: f.Nodes[0], Fault: f.Name, Count: o.Nth, When: o.When})
	}
	i.faults.end(ctx, i.faults.inState(Over))

	// The fault may have replaced a node.
	if newcomers := i.view.adopt(control.Names(i.processes.cluster)); len(newcomers) > 0 {
		i.network.admit(ctx, newcomers...)
		i.observer.currentLeader(ctx)
	}

	// The clients are idle between two steps, and most faults have no effect without a message or a disk call.
	i.clients.write(ctx, i.view.leader, min(writesAtOnce, i.clients.free()-spareClients))
	sleep.For(ctx, i.network.arrival())
}

// eventAt returns the event that records the order's word at a node.
func (o Order) eventAt(node string) Event {
	return Event{What: o.Does, Node: node, Count: o.Nth, When: o.When}
}
