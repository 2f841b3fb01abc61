package chain

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"raftlab/internal/sets"
)

// stormLoad keeps the clients busy during one storm. An errand asks a client for one operation at one node. The load never waits for a
// client or an answer.
type stormLoad struct {
	open batch // the operations without an answer

	random    *rand.Rand
	agenda    *agenda
	journal   *journal
	view      *view
	clients   *clients
	faults    *faults
	processes *processes
	observer  *observer
}

// begin starts the step load, which sends operations at random times. If the leader is among its nodes, at least two of three go there.
// Without every=, the clients choose their own operations for the rest of the storm.
func (l *stormLoad) begin(ctx context.Context, step Step) {
	l.agenda.atEndOf(step, func() {}) // the storm lasts as long as the load
	if step.Every == 0 {
		l.clients.dismiss()
	} else {
		l.operate(ctx, step)
	}
}

// operate sends one operation of a load, and enters the next in the agenda.
func (l *stormLoad) operate(ctx context.Context, step Step) {
	nodes := l.processes.nodesOf(ctx, step.Node)
	if nodes.has(l.view.leader) && !l.oneIn(3) {
		nodes = group{l.view.leader}
	}
	if len(nodes) > 0 {
		l.offer(ctx, l.anyOperation(nodes[l.random.IntN(len(nodes))]))
	}

	next := l.journal.now() + time.Duration(l.random.ExpFloat64()*float64(step.Every))
	if next < l.agenda.endOf(step) {
		l.agenda.enter(appointment{at: next, do: func() { l.operate(ctx, step) }, isSteady: step.Node == AllNodes})
	}
}

func (l *stormLoad) oneIn(n int) bool { return l.random.IntN(n) == 0 }

func (l *stormLoad) anyOperation(node string) *errand {
	if l.oneIn(3) {
		return &errand{Node: node, Patient: l.oneIn(3)}
	}
	return l.anyWrite(node)
}

func (l *stormLoad) anyWrite(node string) *errand {
	return &errand{Node: node, Write: true, MayChangeNothing: l.oneIn(3), Patient: l.oneIn(3)}
}

// burst sends the operations of the step write or read at once, and reports whether a client was free.
func (l *stormLoad) burst(ctx context.Context, step Step, nodes ...string) (sent bool) {
	for _, node := range nodes {
		count := 0
		for count < max(1, step.Count) && l.offer(ctx, l.operationOf(step, node, count)) {
			count++
		}
		if count > 0 && step.Does == Write {
			l.journal.note(Event{What: Write, Node: node, Count: count})
		}
		sent = sent || count > 0
	}
	return sent
}

// operationOf returns a write, or a read of the nth latest write.
func (l *stormLoad) operationOf(step Step, node string, nth int) *errand {
	acknowledged := l.clients.acknowledged
	switch {
	case step.Does == Write:
		return l.anyWrite(node)
	case nth < len(acknowledged):
		return &errand{Node: node, ReadOf: acknowledged[len(acknowledged)-1-nth], Patient: true}
	}
	return &errand{Node: node}
}

// offer sends an operation if enough clients are free, and reports whether it has. A node that doesn't answer can tie up at most half of the
// free clients, and some more with reads.
func (l *stormLoad) offer(ctx context.Context, e *errand) bool {
	l.open = slices.DeleteFunc(l.open, (*errand).Ended)
	reserved := len(sets.Filter(l.open, func(other *errand) bool { return other.Node == e.Node })) + 2
	if e.ReadOf != nil {
		reserved /= 3
	}
	if l.clients.free() <= min(reserved, l.clients.count-1) || l.faults.killed().has(e.Node) {
		return false
	}

	l.open = append(l.open, l.clients.send(ctx, e)...)
	return true
}

// readBack reads a write at other nodes as soon as it is acknowledged, before the next message can bring them up to date.
// It favors a second node that claims to be the leader, which is the most likely one to give a stale answer.
func (l *stormLoad) readBack(ctx context.Context) {
	known := len(l.clients.acknowledged)
	if l.clients.collect() == known {
		return
	}

	write := l.clients.acknowledged[len(l.clients.acknowledged)-1]
	for _, node := range l.view.except(write.Node) {
		share := len(l.view.nodes) + 1
		if l.observer.claimsToLead(node) {
			share = 2
		}
		if l.oneIn(share) {
			l.offer(ctx, &errand{Node: node, ReadOf: write, Patient: true})
		}
	}
}
