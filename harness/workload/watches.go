package workload

import (
	"cmp"
	"math/rand/v2"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// These are the functions of the workload `watch`. The key of an operation names a feed, which has the keys a to e. harness/docs/reference/workloads.md has the details.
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
	watchWait = 20 // milliseconds
	// A final watch waits longer. After finalSilence calls without a message, the checker has enough evidence that the stream hangs.
	finalWait    = 500
	finalSilence = 70
	finalEvents  = 1000 // each node must deliver so many of the last events of each feed
)

// watches generates the operations of Watches. Each client has one stream, and habits.
type watches struct {
	changer
	// ahead lets some streams begin beyond the newest position. Only a store of versions must honour such a position, as it must for
	// ReadAt. A log may begin at its end instead, as JetStream does (selectStartingSeqNo in server/consumer.go of nats-server).
	ahead bool

	watchers map[int]*watcher
	finals   map[string]*watcher // by node
}

// habits are how a client treats its stream. Each is drawn on its own, so that all mixes occur. A client without the first two keeps its
// stream for long, so that the stream lives through faults.
type habits struct {
	restless bool // it often opens a new stream, mostly at an old position
	roams    bool // it resumes its stream at another node
	sleepy   bool // it sometimes stops reading for a while
	curious  bool // it often asks for a notice of progress
}

func drawHabits(r *rand.Rand) habits {
	return habits{restless: r.IntN(2) == 0, roams: r.IntN(3) == 0, sleepy: r.IntN(3) == 0, curious: r.IntN(3) > 0}
}

type watcher struct {
	calls.Watching
	habits
	feed   int
	asleep int // number of operations for which the client does not read its stream
	silent int // number of calls since the last event or gap
}

func newWatches(c Config) (Generator, error) {
	g := &watches{ahead: c.offers(ReadAt), watchers: map[int]*watcher{}, finals: map[string]*watcher{}}
	if err := cmp.Or(g.init(c, "w"), c.require(Change, Watch)); err != nil {
		return nil, err
	}
	return g, nil
}

func (g *watches) Next(r *rand.Rand, client int) (linearizability.Operation, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()

	w := g.takeTurn(r, client)
	if w.asleep > 0 || r.IntN(2) == 0 {
		return g.change(r, client), true
	}
	return g.nextWatch(r, w, client), true
}

// NextRead returns false while the client does not read its stream.
func (g *watches) NextRead(r *rand.Rand, client int) (linearizability.Operation, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()

	w := g.takeTurn(r, client)
	if w.asleep > 0 {
		return linearizability.Operation{}, false
	}
	return g.nextWatch(r, w, client), true
}

// takeTurn returns the watcher of a client, whose sleep is now one turn shorter.
func (g *watches) takeTurn(r *rand.Rand, client int) *watcher {
	w := g.watchers[client]
	if w == nil {
		w = &watcher{feed: r.IntN(len(g.feeds)), habits: drawHabits(r)}
		g.watchers[client] = w
	}
	w.asleep = max(w.asleep-1, 0)
	return w
}

// nextWatch lets a watcher follow its habits, and read its stream.
func (g *watches) nextWatch(r *rand.Rand, w *watcher, client int) linearizability.Operation {
	if r.IntN(100) == 0 { // so that a few clients have many mixes too
		w.habits = drawHabits(r)
	}

	reopensEvery := 4
	if g.ahead && w.After > g.feeds[w.feed].back(0) { // so that a stream of the future meets faults while it waits
		reopensEvery = 40
	}
	if w.restless && r.IntN(reopensEvery) == 0 || r.IntN(500) == 0 {
		g.reopen(r, w)
	}
	if w.sleepy && r.IntN(30) == 0 {
		w.asleep = 10 << r.IntN(6)
	}

	w.Wait = watchWait
	w.Progress = w.curious && r.IntN(2) == 0
	return g.watch(w, client)
}

// reopen gives the watcher a new stream.
func (g *watches) reopen(r *rand.Rand, w *watcher) {
	w.Continues = 0
	if r.IntN(4) == 0 {
		return // the stream resumes where the last one ended
	}

	w.feed = r.IntN(len(g.feeds))
	w.After = g.feeds[w.feed].earlier(r)
	if g.ahead && r.IntN(16) == 0 {
		w.After = g.feeds[w.feed].later(r)
	}
}

func (g *watches) watch(w *watcher, client int) linearizability.Operation {
	return linearizability.Operation{Kind: Watch, Client: client, Key: g.feeds[w.feed].name, Value: encode(w.Watching)}
}

// Reread lets a client that roams resume its stream at another node.
func (g *watches) Reread(op linearizability.Operation) (linearizability.Operation, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	w := g.watchers[op.Client]
	if w == nil || !w.roams || op.Kind != Watch || op.Outcome != linearizability.OK {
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
		g.acknowledge(op)
		if w := g.watchers[op.Client]; w != nil && op.Outcome != linearizability.OK {
			w.asleep = 0 // it may be the only client of a node that is cut off, and could sleep through the whole fault
		}
		return
	}
	w := cmp.Or(g.watchers[op.Client], g.finals[op.Node])
	if w == nil {
		return
	}
	w.Continues, w.silent = 0, w.silent+1
	if !succeeded { // messages may be lost with the reply, so the stream cannot go on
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
