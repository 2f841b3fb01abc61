package transactions

import "slices"

// matchElements finds the append of each element that was read, and stores its position in the list in v.of.
func (v *versions) matchElements(k int32, accesses []access, writers *finder) {
	h := v.h
	for _, a := range accesses {
		v.of[a.op] = none
	}
	key := &h.keys[k]
	for position, element := range key.longest {
		i := writers.find(element)
		if i < 0 {
			v.found.neverWritten(k, key.reader, element)
			continue
		}
		a := accesses[i]
		if v.of[a.op] != none {
			v.found.duplicate(k, key.reader, element)
			continue
		}
		v.of[a.op] = int32(position)
		v.committed[a.txn] = h.txns[a.txn].outcome != Aborted
	}
	for _, a := range accesses {
		if h.ops[a.op].kind == readOdd {
			v.matchOdd(k, a, accesses, writers)
		}
	}
}

// matchOdd says why a read is no prefix of the longest read.
func (v *versions) matchOdd(k int32, a access, accesses []access, writers *finder) {
	seen := map[int64]bool{}
	for _, element := range v.h.list(v.h.ops[a.op]) {
		switch i := writers.find(element); {
		case seen[element]:
			v.found.duplicate(k, a.txn, element)
			return
		case i < 0:
			v.found.neverWritten(k, a.txn, element)
			return
		case v.h.txns[accesses[i].txn].outcome == Aborted:
			v.found.abortedRead(k, a.txn, accesses[i].txn, element)
		}
		seen[element] = true
	}
	v.found.incompatible(k, a.txn, v.h.keys[k].reader)
}

// element is an element that a read of a list returned, with its append.
type element struct {
	access
	cut bool // its transaction appended to the list again, so no other transaction may see the list end here
}

// orderList gives the elements of a list their versions, in the order of the longest read. A committed element that no read
// contains comes after all of them.
func (v *versions) orderList(k int32, accesses []access) {
	h, length := v.h, len(v.h.keys[k].longest)
	elements := make([]element, length)
	for i := range elements {
		elements[i].txn = none
	}
	unread := 0 // transactions that appended an element at the end that was not read
	ofOne(accesses, func(mine []access) {
		if last := v.checkAppends(k, mine, elements); last != none && v.of[last] == none && v.committed[mine[0].txn] {
			unread++
		}
	})
	first := v.install(none, false)
	at := make([]int32, length+1) // by length of a read: the last version that it contains
	at[0] = first
	dirty := length + 1 // the length of the shortest read with an element of an aborted transaction
	for i, a := range elements {
		at[i+1] = at[i]
		switch {
		case a.txn == none:
		case !v.committed[a.txn]:
			dirty = min(dirty, i+1)
		default:
			at[i+1] = v.install(a.txn, false)
		}
	}
	if unread > 1 {
		v.groups = append(v.groups, int32(len(v.writer)))
	}
	var readings []reading
	ofOne(accesses, func(mine []access) {
		if h.txns[mine[0].txn].outcome == Committed {
			readings = v.readLists(k, mine, at, dirty, elements, readings)
		}
	})
	ofOne(accesses, func(mine []access) { v.installAppends(mine, at, unread > 1) })
	v.addReaders(k, first, readings)
}

// checkAppends enters the appends of one transaction into the elements, and returns the last one. A list that shows an append must
// also show the earlier appends of the same transaction before it.
func (v *versions) checkAppends(k int32, mine []access, elements []element) (last int32) {
	last = none
	for _, a := range mine {
		if v.h.ops[a.op].kind != Append {
			continue
		}
		position := v.of[a.op]
		if position != none {
			elements[position].access = a
			if last != none && (v.of[last] == none || v.of[last] > position) && v.committed[a.txn] {
				v.found.disordered(k, a.txn, v.h.ops[a.op].arg)
			}
		}
		if last != none && v.of[last] != none {
			elements[v.of[last]].cut = true
		}
		last = a.op
	}
	return last
}

// installAppends replaces the positions in v.of by versions, and adds a version for an append that was not read.
func (v *versions) installAppends(mine []access, at []int32, free bool) {
	last := none
	for _, a := range mine {
		if v.h.ops[a.op].kind != Append {
			continue
		}
		last = a.op
		switch position := v.of[a.op]; {
		case !v.committed[a.txn]:
			v.of[a.op] = none
		case position != none:
			v.of[a.op] = at[position+1]
		}
	}
	if last != none && v.of[last] == none && v.committed[mine[0].txn] {
		v.of[last] = v.install(mine[0].txn, free)
	}
}

// readLists finds the versions that the reads of one transaction returned.
func (v *versions) readLists(k int32, mine []access, at []int32, dirty int, elements []element, readings []reading) []reading {
	t := mine[0].txn
	own, longest := none, 0 // the last own append, and the longest read so far
	before := len(readings) // the first reading since the last own append
	for _, a := range mine {
		o := v.h.ops[a.op]
		if o.kind == Append {
			if position := v.of[a.op]; position != none && int(position) < longest {
				v.found.futureRead(k, t, o.arg)
				before = len(readings) // this append does not follow what was read
			}
			own = a.op
			for ; before < len(readings); before++ {
				readings[before].by |= writesNext
			}
			continue
		}
		if o.kind == readOdd {
			if own != none && !slices.Contains(v.h.list(o), v.h.ops[own].arg) {
				v.found.ownWriteMissing(k, t, v.h.ops[own].arg)
			}
			continue
		}
		length := int(o.arg)
		longest = max(longest, length)
		if own != none && (v.of[own] == none || int(v.of[own]) >= length) {
			v.found.ownWriteMissing(k, t, v.h.ops[own].arg)
		}
		if length >= dirty {
			v.found.abortedRead(k, t, elements[dirty-1].txn, v.h.keys[k].longest[dirty-1])
		}
		version := at[length]
		if v.writer[version] == t {
			continue
		}
		end := length
		if length >= dirty {
			end, _ = slices.BinarySearch(at, version) // without the aborted elements at the end
		}
		if end > 0 && elements[end-1].cut && elements[end-1].txn == v.writer[version] {
			v.found.intermediateRead(k, t, v.writer[version], v.h.keys[k].longest[end-1])
			continue // the writer installed no such version, so the read has no dependencies
		}
		v.of[a.op] = version
		readings = append(readings, reading{version, reader(t)})
	}
	return readings
}
