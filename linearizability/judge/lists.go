package judge

import (
	"cmp"
	"math"
	"slices"

	"raftlab/linearizability"
)

func listKey(ops []linearizability.Operation, f *findings) { collectionKey(ops, f, true) }
func setKey(ops []linearizability.Operation, f *findings)  { collectionKey(ops, f, false) }

// version is the result of one read: all elements of a list or set.
type version struct {
	read     *linearizability.Operation
	elements []string
}

// collectionKey checks one list or set. Because elements are never removed, each version must contain all shorter versions. The
// sizes of the versions therefore give the order of the reads. Each element was added just before the first read that shows it.
// The history is linearizable if this order respects real time.
func collectionKey(ops []linearizability.Operation, f *findings, ordered bool) {
	added := map[string]*linearizability.Operation{}
	var versions []version
	for i := range ops {
		op := &ops[i]
		switch {
		case op.Kind != "read" && added[op.Value] != nil:
			f.unclear = added[op.Value].Name() + " and " + op.Name() + " use the same element: elements must be unique"
			return
		case op.Kind != "read":
			added[op.Value] = op
		case op.Outcome == linearizability.OK:
			elements, ok := elementsOf(op, f)
			if !ok {
				return
			}
			versions = append(versions, version{op, elements})
		}
	}
	broken := len(f.found)
	for _, version := range versions {
		version.check(added, f)
	}
	slices.SortStableFunc(versions, func(a, b version) int { return cmp.Compare(len(a.elements), len(b.elements)) })
	// In a list, first is the position of each element, from 1. In a set, it is the size of the smallest version with this element.
	first := map[string]int{}
	for i, version := range versions {
		if i > 0 {
			version.extends(versions[i-1], ordered, f)
		}
		for n, element := range version.elements {
			if _, known := first[element]; !known {
				first[element] = len(version.elements)
				if ordered {
					first[element] = n + 1
				}
			}
		}
	}
	if len(f.found) > broken {
		return // the versions contradict each other, so no order exists
	}
	var order []linearizability.Placed // positions: 2n-1 for adding element n, and 2n for a read of n elements
	for _, version := range versions {
		order = append(order, linearizability.Placed{Op: version.read, Position: 2 * len(version.elements)})
	}
	for element, op := range added {
		if size, seen := first[element]; seen {
			order = append(order, linearizability.Placed{Op: op, Position: 2*size - 1})
		} else if op.Outcome == linearizability.OK {
			order = append(order, linearizability.Placed{Op: op, Position: math.MaxInt})
		}
	}
	linearizability.OutOfOrder(order, func(earlier, later linearizability.Placed) { explainCollection(earlier, later, f) })
}

// check reports elements that the version contains twice, and elements that no operation can have added.
func (r version) check(added map[string]*linearizability.Operation, f *findings) {
	seen := map[string]bool{}
	for _, element := range r.elements {
		op := added[element]
		switch {
		case seen[element]:
			f.add("duplicate-element", r.read, nil, "%s shows %s twice", r.read.Name(), element)
		case op == nil:
			f.add(linearizability.NeverWritten, r.read, nil, "%s shows %s, which no operation added", r.read.Name(), element)
		case op.Outcome == linearizability.Failed:
			f.add(linearizability.PhantomFailure, r.read, nil, "%s shows %s, although %s had failed", r.read.Name(), element, op.Name())
		}
		seen[element] = true
	}
}

// extends reports a violation if the version lacks an element of a shorter version. A list must also begin with the same elements
// in the same order.
func (r version) extends(shorter version, ordered bool, f *findings) {
	later, earlier := r.read, shorter.read
	if later.Call < earlier.Call {
		later, earlier = earlier, later
	}
	has := map[string]bool{}
	for _, element := range r.elements {
		has[element] = true
	}
	for _, element := range shorter.elements {
		if !has[element] {
			f.add(linearizability.Unordered, later, nil, "%s and %s each show elements that the other one lacks, such as %s", earlier.Name(), later.Name(), element)
			return
		}
	}
	if ordered && !slices.Equal(shorter.elements, r.elements[:len(shorter.elements)]) {
		f.add(linearizability.Unordered, later, nil, "%s and %s show the elements in different orders", earlier.Name(), later.Name())
	}
}

func explainCollection(earlier, later linearizability.Placed, f *findings) {
	a, b := earlier.Op, later.Op
	lost := earlier.Position == math.MaxInt
	switch {
	case a.Kind != "read" && b.Kind == "read" && lost:
		f.add(linearizability.LostWrite, b, []*linearizability.Operation{a}, "%s does not show %s, although %s was acknowledged %s before the read began; no read ever showed %s", b.Name(), a.Value, a.Name(), a.Gap(b), a.Value)
	case a.Kind != "read" && b.Kind == "read":
		f.add(linearizability.StaleRead, b, []*linearizability.Operation{a}, "%s is stale: it does not show %s, although %s was acknowledged %s before the read began", b.Name(), a.Value, a.Name(), a.Gap(b))
	case b.Kind == "read":
		f.add(linearizability.StaleRead, b, []*linearizability.Operation{a}, "%s is stale: it shows %d elements, although %s showed %d elements %s earlier", b.Name(), later.Position/2, a.Name(), earlier.Position/2, a.Gap(b))
	case a.Kind == "read":
		f.add(linearizability.FutureRead, a, nil, "%s shows %s, although %s began only %s later", a.Name(), b.Value, b.Name(), a.Gap(b))
	default:
		f.add("wrong-order", b, []*linearizability.Operation{a}, "a read shows %s but does not show %s before it, although %s was acknowledged %s before %s began",
			b.Value, a.Value, a.Name(), a.Gap(b), b.Name())
		f.found[len(f.found)-1].at = never // reported last, because other violations are easier to understand
	}
}
