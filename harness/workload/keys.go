package workload

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// limits say when the generator stops using a key. Zero means no limit.
type limits struct {
	keys       int // number of keys in use at the same time
	clients    int // largest number of operations in flight on one key
	operations int // number of operations after which a key is replaced
	unknown    int // number of writes of unknown outcome after which a key is replaced
}

// short keeps the history of each key short, so that a report can show it, and later writes hide few lost ones. Any number of clients can use
// a key at the same time, because the checkers find the order of unique values without a search.
var short = limits{operations: 100, unknown: 5}

// brief is for registers whose reads may be stale. Only the last writes to a key can then show a loss, so many writes must be the last.
var brief = limits{operations: 20, unknown: 2}

// searched is for the bank, whose checker searches for an order of the transfers. The search time grows exponentially with the number of open
// operations. An operation of unknown outcome stays open until the end of the history.
var searched = limits{clients: 5, operations: 100, unknown: 5}

// generator chooses the key of each operation. When a key has reached its limits, generator uses a new key instead.
type generator struct {
	limits
	prefix string // start of the name of each key
	// choose returns the next operation of a client, normally for the key k. To use another key, choose sets Operation.Key. For
	// example, a client can only release a lock that it holds.
	choose func(r *rand.Rand, client int, k *key) linearizability.Operation
	// observe is optional. The generator calls it after each operation.
	observe func(k *key, op linearizability.Operation)
	// last is the operation that each node executes on each used key at the end of a run. If drain is true, the node repeats it
	// until the key is empty, for example to dequeue all elements.
	last  linearizability.Operation
	drain bool
	reads bool // whether the operation `last` is a read

	mu     sync.Mutex // protects all fields below; held during the calls of choose and observe
	active []*key
	all    []*key // in the order in which they were made
	byName map[string]*key
	values map[int]int    // number of values that each client has written
	final  map[string]int // by node: how many keys of `all` have had their last operation

	preserved int // number of calls of Preserve
}

type key struct {
	name      string
	used      int
	inFlight  int
	unknown   int
	readsLeft int      // above zero if the key is preserved
	values    []string // the last values of the key, oldest first; only for registers
}

// generator applies the settings in c to g. If the system does not support one of `functions`, generator returns an error.
func (c Config) generator(g *generator, functions ...linearizability.Kind) (Generator, error) {
	keys, err := c.keys()
	if err = cmp.Or(err, c.require(functions...)); err != nil {
		return nil, err
	}
	g.prefix, g.keys = c.Prefix+g.prefix, keys
	g.start()

	if g.reads || g.last.Kind == Txn { // the last transaction reads all keys
		return readingGenerator{g}, nil
	}
	return g, nil
}

// readingGenerator is a generator whose operation `last` changes nothing.
type readingGenerator struct{ *generator }

func (g readingGenerator) NextRead(r *rand.Rand, client int) (linearizability.Operation, bool) {
	return g.next(r, client, true)
}

func (g *generator) start() *generator {
	g.byName, g.values, g.final = map[string]*key{}, map[int]int{}, map[string]int{}
	for range g.keys {
		g.active = append(g.active, g.add())
	}
	return g
}

func (g *generator) add() *key {
	added := &key{name: fmt.Sprintf("%s%d", g.prefix, len(g.all))}
	g.all = append(g.all, added)
	g.byName[added.name] = added
	return added
}

// Next returns false if each key already has the largest allowed number of operations in flight.
func (g *generator) Next(r *rand.Rand, client int) (linearizability.Operation, bool) {
	return g.next(r, client, false)
}

func (g *generator) next(r *rand.Rand, client int, onlyReads bool) (linearizability.Operation, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()

	free := sets.Filter(g.active, func(k *key) bool { return g.clients == 0 || k.inFlight < g.clients })
	if len(free) == 0 {
		return linearizability.Operation{}, false
	}

	k := free[r.IntN(len(free))]
	op := g.last
	if k.readsLeft == 0 && !onlyReads {
		op = g.choose(r, client, k)
	}
	if op.Key == "" {
		op.Key = k.name
	}

	k = g.byName[op.Key]
	k.inFlight++
	k.used++
	if k.used == g.operations {
		g.retire(k)
	}
	return op, true
}

func (g *generator) Reread(op linearizability.Operation) (linearizability.Operation, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	k := g.byName[op.Key]
	if k == nil || !g.reads || op.Outcome != linearizability.OK || op.Kind == g.last.Kind || g.clients > 0 && k.inFlight >= g.clients {
		return linearizability.Operation{}, false
	}
	k.inFlight++
	read := g.last
	read.Key = op.Key
	return read, true
}

// ReadFirst ignores limits.clients, because the client sends op only after the read has returned.
func (g *generator) ReadFirst(op linearizability.Operation) (linearizability.Operation, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	k := g.byName[op.Key]
	if k == nil || !g.reads || op.Kind == g.last.Kind {
		return linearizability.Operation{}, false
	}
	k.inFlight++
	read := g.last
	read.Key = op.Key
	return read, true
}

func (g *generator) Observe(op linearizability.Operation) {
	g.mu.Lock()
	defer g.mu.Unlock()
	k := g.byName[op.Key]
	if k == nil {
		return
	}
	k.inFlight--
	if op.Outcome == linearizability.Unknown && op.Kind != g.last.Kind {
		if k.unknown++; k.unknown == g.limits.unknown {
			g.retire(k)
		}
	}
	g.observePreserved(k, op)
	if g.observe != nil {
		g.observe(k, op)
	}
	if n, ending := g.final[op.Node]; ending && g.drain && op.Outcome == linearizability.OK && op.Got == nil && n < len(g.all) && g.all[n] == k {
		g.final[op.Node]++
	}
}

func (g *generator) retire(old *key) {
	if i := slices.Index(g.active, old); i >= 0 {
		g.active[i] = g.add()
	}
}

// newValue returns a value that the workload has not used before.
func (g *generator) newValue(client int) string {
	g.values[client]++
	return fmt.Sprintf("c%d-%d", client, g.values[client])
}

func (g *generator) Final(node string) (linearizability.Operation, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	n := g.final[node]
	for n < len(g.all) && g.all[n].used == 0 {
		n++
	}
	g.final[node] = n
	if n == len(g.all) {
		return linearizability.Operation{}, false
	}
	if !g.drain {
		g.final[node]++
	}
	g.all[n].inFlight++
	op := g.last
	op.Key = g.all[n].name
	return op, true
}
