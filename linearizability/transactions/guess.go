package transactions

import (
	"cmp"
	"slices"
	"sort"
)

// moments returns for each free version a time near the middle of the period in which it was current. Sorted by these times, the versions
// of a key are in an order that real time allows, if it allows one: version A must come before version B if A was written before
// the writer or a reader of B began (Gibbons and Korach, "Testing shared memories", 1997). The dependencies narrow the times.
//
// The parameter `order` sorts the nodes of the graph, which has no cycle.
func (n *nodes) moments(order []int32) []int32 {
	// Positions among the calls stand for times.
	from, until := make([]int32, n.total), slices.Repeat([]int32{int32(len(n.byCall))}, int(n.total))
	for i, t := range n.byCall {
		from[t] = int32(i)
		if after := n.afterReturn[t]; after != none {
			until[n.commits+t] = after
		}
	}
	for _, node := range order {
		n.successors(node, func(to int32) { from[to] = max(from[to], from[node]) })
	}
	for _, node := range slices.Backward(order) {
		n.successors(node, func(to int32) { until[node] = min(until[node], until[to]) })
	}
	// A reader that writes the key itself installs the next version, so such a chain of versions has one period.
	head := make([]int32, len(n.writer)) // by version: the first version of its chain, or 0 if that is the version itself
	end := make([]int32, len(n.writer))
	replaced := n.replacements()
	for _, node := range order {
		t := node - n.commits
		if t < 0 || int(t) >= len(n.h.txns) {
			continue
		}
		ops, first := n.h.operations(t)
		for i, o := range ops {
			version := n.of[first+int32(i)]
			if version == none || !n.free[version] || o.kind != Write && o.kind != Append {
				continue
			}
			chain := cmp.Or(head[version], version)
			end[chain] = max(end[chain], from[node])
			for _, r := range n.readersOf(version) {
				if !n.stale(r.txn(), replaced[version]) {
					end[chain] = max(end[chain], from[r.txn()])
				}
				if r&writesNext != 0 {
					if next := n.installed(r.txn(), o.key); next != none {
						head[next] = chain
					}
				}
			}
		}
	}
	moments := make([]int32, len(n.writer))
	for version, free := range n.free {
		if chain := cmp.Or(head[version], int32(version)); free {
			moments[version] = until[n.commits+n.writer[chain]] + end[chain]
		}
	}
	return moments
}

// replacements returns for each free version the version that real time proves to be later, and whose writer ended first. It is 0 if
// there is none.
func (v *versions) replacements() []int32 {
	if v.replaced != nil {
		return v.replaced
	}
	v.replaced = make([]int32, len(v.writer))
	writer := func(version int32) *txn { return &v.h.txns[v.writer[version]] }
	var byCall, firstEnd []int32
	for _, first := range v.groups {
		byCall = byCall[:0]
		v.eachFree(first, func(version int32) {
			if writer(version).outcome == Committed {
				byCall = append(byCall, version)
			}
		})
		slices.SortFunc(byCall, func(a, b int32) int { return cmp.Compare(writer(a).call, writer(b).call) })
		firstEnd = append(append(firstEnd[:0], byCall...), 0) // of each suffix of byCall
		for i := len(byCall) - 2; i >= 0; i-- {
			if writer(firstEnd[i+1]).end < writer(firstEnd[i]).end {
				firstEnd[i] = firstEnd[i+1]
			}
		}
		for _, version := range byCall {
			v.replaced[version] = firstEnd[sort.Search(len(byCall), func(i int) bool { return writer(byCall[i]).call > writer(version).end })]
		}
	}
	return v.replaced
}

// stale reports whether a reader began after the writer of the version `replacement` had ended.
func (v *versions) stale(reader, replacement int32) bool {
	return replacement != 0 && v.h.txns[v.writer[replacement]].end < v.h.txns[reader].call
}

// staleRead returns the cycle of a transaction that read a version although an acknowledged write had replaced it before the
// transaction began, or nil. Real time alone proves such a cycle.
func (v *versions) staleRead() []link {
	replaced := v.replacements()
	for t := range int32(len(v.h.txns)) {
		ops, first := v.h.operations(t)
		for i, o := range ops {
			if old := v.of[first+int32(i)]; o.kind == ReadValue && old != none && v.stale(t, replaced[old]) {
				writer := v.writer[replaced[old]]
				return []link{{t, edge{writer, rw, o.key, old, replaced[old]}}, {writer, edge{to: t, kind: realTime}}}
			}
		}
	}
	return nil
}
