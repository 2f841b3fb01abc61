package workload

import (
	"cmp"
	"math/rand/v2"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// These are the functions of the workload `versions`, beside Change and ChangeMany.
const (
	ReadAt   linearizability.Kind = calls.ReadAt   // Value: {"at":41}, or {"at":0} for now. Got: {"position":41,"state":{"a":"v3"}}
	ChangeAt linearizability.Kind = calls.ChangeAt // optional: ReadAt and ChangeMany in one transaction. Got has the position of the change
)

// Versions is a workload for stores that keep old versions. Its clients change keys, and read them as they were at earlier positions.
var Versions = Workload{
	Name:      "versions",
	About:     "change keys, and read them at old positions, also inside a transaction; the past never changes, and a refused transaction has no effect",
	Functions: []linearizability.Kind{Change, ReadAt},
	Optional:  []linearizability.Kind{ChangeMany, ChangeAt},
	Reads:     []linearizability.Kind{ReadAt},
	New:       newVersions,
	Checkers:  checkersOf("versions"),
}

type versions struct {
	changer
	inside bool           // the system has ChangeAt
	finals map[string]int // by node: the number of feeds that it has read at the end
}

func newVersions(c Config) (Generator, error) {
	g := &versions{inside: c.offers(ChangeAt), finals: map[string]int{}}
	if err := cmp.Or(g.init(c, "v"), c.require(Change, ReadAt)); err != nil {
		return nil, err
	}
	return g, nil
}

func (g *versions) Next(r *rand.Rand, client int) (linearizability.Operation, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if r.IntN(2) == 0 {
		return g.change(r, client), true
	}
	return g.readAt(r, client, g.inside), true
}

func (g *versions) NextRead(r *rand.Rand, client int) (linearizability.Operation, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.readAt(r, client, false), true
}

// readAt returns a read of a feed. If `mayChange` is true, some reads of the past are part of a transaction that changes keys.
func (g *versions) readAt(r *rand.Rand, client int, mayChange bool) linearizability.Operation {
	f := g.feeds[r.IntN(len(g.feeds))]
	op := linearizability.Operation{Kind: ReadAt, Client: client, Key: f.name}

	var input calls.Version
	if r.IntN(4) > 0 {
		input.At = f.earlier(r)
	}
	if mayChange && input.At > 0 && r.IntN(3) == 0 {
		op.Kind = ChangeAt
		input.Changes = g.changes(r, 2)
	} else if r.IntN(16) == 0 { // the node must refuse, unless it has reached the position meanwhile
		input.At = f.later(r)
	}

	op.Value = encode(input)
	return op
}

func (g *versions) Observe(op linearizability.Operation) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if op.Kind != ReadAt && op.Kind != ChangeAt { // the positions of plain changes are enough to aim at
		g.acknowledge(op)
	}
}

// Final lets the node read each feed as it is now.
func (g *versions) Final(node string) (linearizability.Operation, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.finals[node] == len(g.feeds) {
		return linearizability.Operation{}, false
	}
	g.finals[node]++
	return linearizability.Operation{Kind: ReadAt, Key: g.feeds[g.finals[node]-1].name, Value: encode(calls.Version{})}, true
}
