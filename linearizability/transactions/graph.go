package transactions

import (
	"cmp"
	"fmt"
	"slices"
)

// Dependency is the reason why one transaction comes before another one.
type Dependency uint8

const (
	ww       Dependency = iota // it wrote a version, and the other one wrote a later version of the same key
	wr                         // it wrote the version that the other one read
	rw                         // it read a version before the other one replaced it: an anti-dependency
	process                    // the same process ran it earlier
	realTime                   // it ended before the other one began
)

func (d Dependency) String() string { return [...]string{"ww", "wr", "rw", "process", "realtime"}[d] }

// edge says that the transaction `to` must come later. If older and into are versions of one key, the edge exists because `into` is
// later than `from`.
type edge struct {
	to          int32
	kind        Dependency
	key         int32
	older, into int32
}

// group is the target of an edge to all writers of the free versions from `into` on. Whichever of them is first replaced the version
// that was read.
const group = none

// graph has the dependencies that count for one level. If tried is false, it contains only what the history proves. Otherwise, it
// also contains the order of the free versions that is tried now.
type graph struct {
	*versions
	*clock
	level   Level
	tried   bool
	excused []bool // by transaction: its anti-dependencies are left out; nil for a graph that decides a level
}

// counts reports whether the transaction has edges. For read uncommitted, a transaction of unknown outcome may have aborted,
// although its writes were read.
func (g *graph) counts(t int32) bool {
	return g.committed[t] && (g.level.Isolation > ReadUncommitted || g.h.txns[t].outcome == Committed)
}

// each yields the edges of the transaction that follow from reads and writes.
func (g *graph) each(t int32, yield func(edge)) {
	if !g.counts(t) {
		return
	}
	ops, first := g.h.operations(t)
	for i, o := range ops {
		version := g.of[first+int32(i)]
		switch {
		case version == none:
		case o.kind == Append || o.kind == Write:
			g.after(t, version, ww, o.key, yield)
			g.toReaders(t, version, o.key, yield)
		case g.level.Isolation > ReadCommitted && (g.excused == nil || !g.excused[t]):
			g.after(t, version, rw, o.key, yield)
		}
	}
}

// after yields the edges to the writers of the next version.
func (g *graph) after(t, version int32, kind Dependency, key int32, yield func(edge)) {
	next := g.following(version)
	for next != none && !g.counts(g.writer[next]) {
		next = g.following(next)
	}
	switch {
	case next == none:
	case g.tried || !g.free[next]:
		if w := g.writer[next]; w != t {
			yield(edge{w, kind, key, version, next})
		}
	case g.free[version]: // the order of two free versions is not known
	case kind == rw && !g.installs(t, key):
		yield(edge{group, rw, key, version, next})
	default:
		g.eachFree(next, func(into int32) {
			if w := g.writer[into]; w != t && g.counts(w) {
				yield(edge{w, kind, key, version, into})
			}
		})
	}
}

func (g *graph) following(version int32) int32 {
	if g.tried && g.next != nil {
		return g.next[version]
	}
	if version+1 == int32(len(g.writer)) || g.writer[version+1] == none {
		return none
	}
	return version + 1
}

// installs reports whether the transaction wrote a free version of the key.
func (g *graph) installs(t, key int32) bool {
	v := g.installed(t, key)
	return v != none && g.free[v]
}

// eachFree yields the free versions of a key, of which `first` is the first one.
func (g *versions) eachFree(first int32, yield func(int32)) {
	for v := first; v < int32(len(g.writer)) && g.free[v]; v++ {
		yield(v)
	}
}

// toReaders yields the edges to the readers of a version. For read uncommitted, they count only if the reader then wrote the same
// register, so that its version is the later one.
func (g *graph) toReaders(t, version, key int32, yield func(edge)) {
	for _, r := range g.readersOf(version) {
		switch {
		case r.txn() == t:
		case g.level.Isolation > ReadUncommitted:
			yield(edge{r.txn(), wr, key, version, version})
		case r&writesNext != 0 && g.h.keys[key].register:
			yield(edge{r.txn(), ww, key, version, version})
		}
	}
}

// clock contains the transactions in the order of their calls.
type clock struct {
	byCall      []int32
	afterReturn []int32 // by transaction: the index in byCall of the first one that was called after its end; none if it has no end
	nextOf      []int32 // by transaction: the next one of the same process, or none
}

// newClock returns an error if a process ran two transactions at the same time.
func newClock(v *versions) (*clock, error) {
	txns := v.h.txns
	c := &clock{byCall: make([]int32, len(txns)), afterReturn: make([]int32, len(txns)), nextOf: make([]int32, len(txns))}
	for t := range txns {
		c.byCall[t], c.afterReturn[t], c.nextOf[t] = int32(t), none, none
	}
	slices.SortStableFunc(c.byCall, func(a, b int32) int { return cmp.Compare(txns[a].call, txns[b].call) })
	last := map[int64]int32{} // by process
	for _, t := range c.byCall {
		if !v.committed[t] {
			continue
		}
		if before, known := last[txns[t].process]; known {
			if txns[before].outcome == Committed && txns[before].end >= txns[t].call {
				return nil, fmt.Errorf("%w: process %d began T%d before its previous transaction, T%d, had ended; give each transaction that runs at the same time its own process",
					ErrHistory, txns[t].process, txns[t].id, txns[before].id)
			}
			c.nextOf[before] = t
		}
		last[txns[t].process] = t
	}
	ends := make([]int32, 0, len(txns))
	for t := range txns {
		if txns[t].outcome == Committed {
			ends = append(ends, int32(t))
		}
	}
	slices.SortFunc(ends, func(a, b int32) int { return cmp.Compare(txns[a].end, txns[b].end) })
	at := 0
	for _, t := range ends {
		for at < len(c.byCall) && txns[c.byCall[at]].call <= txns[t].end {
			at++
		}
		c.afterReturn[t] = int32(at)
	}
	return c, nil
}

// eachNext yields the transactions that the process order puts directly after t. A transaction of unknown outcome has no end, so
// the one after it does not depend on it, but on t.
func (g *graph) eachNext(t int32, yield func(int32)) {
	if g.h.txns[t].outcome != Committed {
		return
	}
	for next := g.nextOf[t]; next != none; next = g.nextOf[next] {
		yield(next)
		if g.h.txns[next].outcome == Committed {
			return
		}
	}
}
