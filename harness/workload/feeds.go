package workload

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

const feedKeys = "abcde"

// changer is the part of Watches and Versions that changes the keys of feeds, and remembers the positions of these changes.
type changer struct {
	many bool // the system has ChangeMany

	mu     sync.Mutex // also guards the generator that embeds the changer
	feeds  []*feed
	values int
}

type feed struct {
	name      string
	positions []calls.Number // of the acknowledged changes, in order
}

// back returns the position before the last n acknowledged changes.
func (f *feed) back(n int) calls.Number {
	if n >= len(f.positions) {
		return 0
	}
	return f.positions[len(f.positions)-1-n]
}

// earlier returns a random position, or 0. A node may not have the newest position yet, and may have dropped an old one.
func (f *feed) earlier(r *rand.Rand) calls.Number { return f.back(r.IntN(1 << r.IntN(11))) }

// later returns a position beyond that of the last acknowledged change. The feed reaches some at once, and others late or never.
func (f *feed) later(r *rand.Rand) calls.Number {
	return f.back(0) + 1 + calls.Number(r.IntN(1<<r.IntN(11)))
}

func (g *changer) init(c Config, letter string) error {
	keys, err := c.keys()
	g.many = c.offers(ChangeMany)
	for i := 0; i*len(feedKeys) < keys; i++ {
		g.feeds = append(g.feeds, &feed{name: fmt.Sprintf("%s%s%d", c.Prefix, letter, i)})
	}
	return err
}

// change returns a put, a delete or a transaction.
func (g *changer) change(r *rand.Rand, client int) linearizability.Operation {
	op := linearizability.Operation{Kind: Change, Client: client, Key: g.feeds[r.IntN(len(g.feeds))].name}
	keys := 1
	if g.many && r.IntN(3) == 0 {
		op.Kind = ChangeMany
		keys = 2 + r.IntN(len(feedKeys)-1)
	}
	op.Value = encode(g.changes(r, keys))
	return op
}

// changes returns changes of so many keys. Each transaction has a put, because its unique value identifies the event.
func (g *changer) changes(r *rand.Rand, keys int) calls.Changes {
	changes := calls.Changes{}
	for i, k := range r.Perm(len(feedKeys))[:keys] {
		if changes[feedKeys[k:k+1]] = nil; i == 0 && keys > 1 || r.IntN(4) > 0 {
			g.values++
			changes[feedKeys[k:k+1]] = linearizability.Value("v" + strconv.Itoa(g.values))
		}
	}
	return changes
}

// acknowledge remembers the position of a change, if it has one.
func (g *changer) acknowledge(op linearizability.Operation) {
	i := slices.IndexFunc(g.feeds, func(f *feed) bool { return f.name == op.Key })
	if i < 0 || op.Outcome != linearizability.OK || op.Got == nil {
		return
	}
	position, _ := decode[calls.Number](*op.Got) // the checker reports an invalid output
	at, _ := slices.BinarySearch(g.feeds[i].positions, position)
	g.feeds[i].positions = slices.Insert(g.feeds[i].positions, at, position)
}
