package workload

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"

	"raftlab/internal/calls"
	"raftlab/linearizability"
)

// These are the functions of the workload `watch`. The key of an operation names a feed, which has the keys a to e. harness/CLIENTS.md has the details.
const (
	Change     linearizability.Kind = calls.Change     // Value: {"a":"v7"}, or {"a":null} to delete. Got: the position, or nothing if nothing changed
	ChangeMany linearizability.Kind = calls.ChangeMany // optional: as Change, with several keys in one transaction
	Watch      linearizability.Kind = calls.Watch      // Value: {"after":41,"continues":17,"wait":20}. Got: the next messages of the stream
)

// Watches is a workload whose clients change keys, and read these changes from streams.
var Watches = Workload{
	Name:      "watch",
	About:     "change keys and watch them; each stream has all events in one order, each once, also after it is resumed at another node",
	Functions: []linearizability.Kind{Change, Watch},
	Optional:  []linearizability.Kind{ChangeMany},
	Reads:     []linearizability.Kind{Watch},
	New:       newWatches,
	Checkers:  checkersOf("watch"),
}

const (
	feedKeys  = "abcde"
	watchWait = 20 // milliseconds
	// A final watch waits longer. After finalSilence calls without a message, the checker has enough evidence that the stream hangs.
	finalWait    = 500
	finalSilence = 70
	finalEvents  = 1000 // each node must deliver so many of the last events of each feed
)

// watches generates the operations of Watches. Each client has one stream. A client with an even number stays at its node, and keeps its
// stream for long, so that the stream lives through faults. Sometimes it stops reading for a while. A client with an odd number often opens
// a new stream, at an old position or at another node.
type watches struct {
	many bool // the system has ChangeMany

	mu       sync.Mutex
	feeds    []*feed
	watchers map[int]*watcher
	finals   map[string]*watcher // by node
	values   int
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

type watcher struct {
	calls.Watching
	feed   int
	asleep int // number of operations for which the client does not read its stream
	silent int // number of calls since the last event or gap
}

func newWatches(c Config) (Generator, error) {
	keys, err := c.keys()
	if err = cmp.Or(err, c.require(Change, Watch)); err != nil {
		return nil, err
	}
	g := &watches{many: c.offers(ChangeMany), watchers: map[int]*watcher{}, finals: map[string]*watcher{}}
	for i := 0; i*len(feedKeys) < keys; i++ {
		g.feeds = append(g.feeds, &feed{name: fmt.Sprintf("%sw%d", c.Prefix, i)})
	}
	return g, nil
}

func (g *watches) Next(r *rand.Rand, client int) (linearizability.Operation, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	w := g.watchers[client]
	if w == nil {
		w = &watcher{feed: client / 2 % len(g.feeds)}
		g.watchers[client] = w
	}
	if w.asleep = max(w.asleep-1, 0); w.asleep > 0 || r.IntN(2) == 0 {
		return g.change(r, client), true
	}
	switch restless := client%2 == 1; {
	case restless && r.IntN(4) == 0, r.IntN(500) == 0:
		g.reopen(r, w)
	case client%4 == 2 && r.IntN(30) == 0:
		w.asleep = 10 << r.IntN(6)
	}
	w.Wait, w.Progress = watchWait, r.IntN(3) == 0
	return g.watch(w, client), true
}

// reopen gives the watcher a new stream.
func (g *watches) reopen(r *rand.Rand, w *watcher) {
	w.Continues = 0
	if r.IntN(4) == 0 {
		return // the stream resumes where the last one ended
	}
	w.feed = r.IntN(len(g.feeds))
	// The node may not have the newest position yet, and may have dropped an old one.
	w.After = g.feeds[w.feed].back(r.IntN(1 << r.IntN(11)))
}

func (g *watches) watch(w *watcher, client int) linearizability.Operation {
	return linearizability.Operation{Kind: Watch, Client: client, Key: g.feeds[w.feed].name, Value: encode(w.Watching)}
}

// change returns a put, a delete or a transaction. Each transaction has a put, because its unique value identifies the event.
func (g *watches) change(r *rand.Rand, client int) linearizability.Operation {
	op := linearizability.Operation{Kind: Change, Client: client, Key: g.feeds[r.IntN(len(g.feeds))].name}
	keys := 1
	if g.many && r.IntN(3) == 0 {
		op.Kind, keys = ChangeMany, 2+r.IntN(2)
	}
	changes := calls.Changes{}
	for i, k := range r.Perm(len(feedKeys))[:keys] {
		if changes[feedKeys[k:k+1]] = nil; i == 0 && keys > 1 || r.IntN(4) > 0 {
			g.values++
			changes[feedKeys[k:k+1]] = linearizability.Value("v" + strconv.Itoa(g.values))
		}
	}
	op.Value = encode(changes)
	return op
}

// Reread lets a client with an odd number resume its stream at another node.
func (g *watches) Reread(op linearizability.Operation) (linearizability.Operation, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	w := g.watchers[op.Client]
	if w == nil || op.Client%2 == 0 || op.Kind != Watch || op.Outcome != linearizability.OK {
		return linearizability.Operation{}, false
	}
	w.Continues = 0
	return g.watch(w, op.Client), true
}

// ReadFirst returns false, because a change cannot hide the loss of an earlier event.
func (*watches) ReadFirst(linearizability.Operation) (linearizability.Operation, bool) {
	return linearizability.Operation{}, false
}

func (g *watches) Observe(op linearizability.Operation) {
	g.mu.Lock()
	defer g.mu.Unlock()
	succeeded := op.Outcome == linearizability.OK && op.Got != nil
	if op.Kind != Watch {
		if i := slices.IndexFunc(g.feeds, func(f *feed) bool { return f.name == op.Key }); i >= 0 && succeeded {
			position, _ := decode[calls.Number](*op.Got) // the checker reports an invalid output
			at, _ := slices.BinarySearch(g.feeds[i].positions, position)
			g.feeds[i].positions = slices.Insert(g.feeds[i].positions, at, position)
		}
		return
	}
	w := cmp.Or(g.watchers[op.Client], g.finals[op.Node])
	if w == nil {
		return
	}
	if w.Continues, w.silent = 0, w.silent+1; !succeeded { // messages may be lost with the reply, so the stream cannot go on
		return
	}
	w.Continues = op.ID
	messages, _ := decode[[]calls.Message](*op.Got)
	for _, m := range messages {
		if m.Position > w.After {
			w.After, w.silent = m.Position, 0
		}
	}
}

// Final lets the node deliver the last events of each feed.
func (g *watches) Final(node string) (linearizability.Operation, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	w := g.finals[node]
	if w == nil {
		w = &watcher{feed: -1}
		g.finals[node] = w
	}
	for w.feed < 0 || w.After >= g.feeds[w.feed].back(0) || w.silent >= finalSilence {
		if w.feed+1 == len(g.feeds) {
			return linearizability.Operation{}, false
		}
		*w = watcher{feed: w.feed + 1, Watching: calls.Watching{After: g.feeds[w.feed+1].back(finalEvents), Wait: finalWait}}
	}
	return g.watch(w, 0), true
}
