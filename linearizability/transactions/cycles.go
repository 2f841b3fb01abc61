package transactions

import (
	"context"
	"slices"
)

// link is an edge with the transaction where it begins.
type link struct {
	from int32
	edge
}

// search finds short cycles in the strongly connected components of a graph.
type search struct {
	*nodes
	component []int32
	members   [][]int32 // by component: its transactions in the order of their calls
	seen      []int32   // by state: the search that has reached it last
	origins   []bool    // by transaction: find begins a cycle there; nil for all
	round     int32
	hops      []hop
	work      int // edges that the search may still follow
	complete  bool
	ctx       context.Context
	found     bool // find has yielded a cycle
}

// hop is a step of a breadth-first search. The state after it is the transaction, and whether an anti-dependency led there.
type hop struct {
	edge
	before int32 // index of the hop before
	length int32
}

func newSearch(ctx context.Context, n *nodes, rest []bool, work int) *search {
	component, count := n.components(rest)
	s := &search{nodes: n, component: component, members: make([][]int32, count+1), seen: make([]int32, 2*len(n.h.txns)), work: work, complete: true, ctx: ctx}
	for _, t := range n.byCall {
		for _, c := range slices.Compact([]int32{component[t], component[n.commits+t]}) {
			if c != 0 {
				s.members[c] = append(s.members[c], t)
			}
		}
	}
	return s
}

// everything returns a search that is not limited to one component.
func everything(ctx context.Context, n *nodes) *search {
	return &search{nodes: n, component: make([]int32, n.total), members: [][]int32{n.byCall}, seen: make([]int32, 2*len(n.h.txns)), work: searchSteps, ctx: ctx}
}

// continues reports whether the search may follow more edges. After the end of ctx, it stops as soon as it has a cycle, and has only a
// little work left to find one. Up to read committed, the first cycle takes linear time, and the stronger levels rely on the answer.
func (s *search) continues() bool {
	switch {
	case s.ctx.Err() == nil:
	case s.found:
		s.work = 0
	case s.level.Isolation > ReadCommitted:
		s.work = min(s.work, lateSteps)
	}
	return s.work > 0
}

// find yields cycles. The caller returns the length that the next cycle may have at most, or zero to stop.
func (s *search) find(yield func([]link) (longest int)) {
	longest := len(s.h.txns)
	defer func() { s.complete = s.complete && (longest < 2 || s.work > 0) }()
	for c, members := range s.members {
		for _, t := range members {
			if longest < 2 || !s.continues() {
				return
			}
			if s.origins != nil && !s.origins[t] {
				continue
			}
			// What the history proves has no cycle without anti-dependencies here, because it keeps read committed.
			if (s.level.Isolation != ConsistentView || s.tried) && s.component[s.commits+t] == int32(c) {
				if cycle := s.path(t, t, int32(c), longest); cycle != nil {
					s.found, longest = true, yield(cycle)
				}
			}
			if s.level.Isolation != ConsistentView {
				continue
			}
			// Consistent view also forbids the cycles with one anti-dependency. The rest of such a cycle has none.
			s.expanded(t, func(e edge) {
				if e.kind != rw || longest < 2 || s.component[t] != int32(c) || s.component[s.commits+e.to] != int32(c) {
					return
				}
				if rest := s.path(e.to, t, int32(c), longest-1); rest != nil {
					s.found, longest = true, yield(append([]link{{t, e}}, rest...))
				}
			})
		}
	}
}

// expanded is like each, but yields an edge to each writer of a group.
func (s *search) expanded(t int32, yield func(edge)) {
	s.each(t, func(e edge) {
		if e.to != group {
			yield(e)
			return
		}
		s.eachFree(e.into, func(into int32) {
			yield(edge{s.writer[into], rw, e.key, e.older, into})
		})
	})
}

// path returns a shortest path from the commit of one transaction to another one, or nil if there is none up to this length.
func (s *search) path(from, to, c int32, longest int) []link {
	s.round++
	s.hops = append(s.hops[:0], hop{edge: edge{to: from, kind: rw}, before: none})
	unreached := len(s.members[c]) // in real time, members[c][unreached:] are reached
	end := none
	reach := func(at int32, e edge) {
		s.work--
		state, node := 2*e.to, e.to
		if e.kind == rw {
			node += s.commits
			if s.split {
				state++
			}
		}
		if end != none || s.component[node] != c || s.seen[state] == s.round {
			return
		}
		s.seen[state] = s.round
		s.hops = append(s.hops, hop{e, at, s.hops[at].length + 1})
		if e.to == to {
			end = int32(len(s.hops) - 1)
		}
	}
	for at := int32(0); int(at) < len(s.hops) && end == none && int(s.hops[at].length) < longest && s.continues(); at++ {
		h := s.hops[at]
		t := h.to
		committed := s.component[s.commits+t] == c // the cycle may continue after the commit
		s.expanded(t, func(e edge) {
			// After an anti-dependency, the transaction is at its commit, which no other anti-dependency may follow.
			if e.kind == rw && (!s.split || s.level.Isolation == SnapshotIsolation && h.kind != rw) || e.kind != rw && committed {
				reach(at, e)
			}
		})
		if !committed {
			continue
		}
		if s.level.Order != Plain {
			s.eachNext(t, func(next int32) { reach(at, edge{to: next, kind: process}) })
		}
		if after := s.afterReturn[t]; s.level.Order == RealTime && after != none {
			for unreached > 0 && s.h.txns[s.members[c][unreached-1]].call > s.h.txns[t].end {
				unreached--
				reach(at, edge{to: s.members[c][unreached], kind: realTime})
			}
		}
	}
	if end == none {
		return nil
	}
	var links []link
	for at := end; s.hops[at].before != none; at = s.hops[at].before {
		links = append(links, link{s.hops[s.hops[at].before].to, s.hops[at].edge})
	}
	slices.Reverse(links)
	return links
}
