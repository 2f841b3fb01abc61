package transactions

import "slices"

// none stands for no transaction and no version.
const none = int32(-1)

// versions contains what the reads of a history say about the order of the versions of each key. The versions of a key have
// consecutive numbers: first the empty state, then the versions in their order. At the end are the free versions, whose order
// is not known: the elements of a list that were never read, and the values of a register.
type versions struct {
	h         *History
	committed []bool  // by transaction: it committed, or a committed read proves it
	of        []int32 // by operation: the version that it installed or read; none for a read of an own write
	writer    []int32 // by version; none for the empty state
	free      []bool  // by version: its order is not known
	readers   []reader
	readFrom  []int32 // by version: index of its first reader
	groups    []int32 // the first free version of each key that has several
	next      []int32 // by version: the next version in the order that is tried now; nil for the order of the numbers
	replaced  []int32 // see replacements
	found     findings
}

// reader is a transaction that read a version.
type reader uint32

// writesNext marks a reader that wrote the key after the read.
const writesNext reader = 1 << 31

func (r reader) txn() int32 { return int32(r &^ writesNext) }

// access is an operation and its transaction.
type access struct{ op, txn int32 }

// readVersions finds the versions and their readers.
func readVersions(h *History) (*versions, error) {
	v := &versions{h: h, committed: make([]bool, len(h.txns)), of: make([]int32, len(h.ops)), found: findings{h: h}}
	for t := range h.txns {
		v.committed[t] = h.txns[t].outcome == Committed
	}
	byKey, from := v.byKey()
	writers := finder{h: h}
	for k := range h.keys {
		accesses := byKey[from[k]:from[k+1]]
		if err := writers.index(int32(k), accesses); err != nil {
			return nil, err
		}
		if h.keys[k].register {
			v.matchValues(int32(k), accesses, &writers)
		} else {
			v.matchElements(int32(k), accesses, &writers)
		}
	}
	// Only now it is known for each transaction whether a read proves its commit.
	for k := range h.keys {
		accesses := byKey[from[k]:from[k+1]]
		if h.keys[k].register {
			v.orderRegister(int32(k), accesses)
		} else {
			v.orderList(int32(k), accesses)
		}
	}
	v.readFrom = append(v.readFrom, int32(len(v.readers)))
	return v, nil
}

// byKey groups the operations by key and keeps their order. The operations on key k are those from index from[k] to from[k+1].
func (v *versions) byKey() (sorted []access, from []int32) {
	from = make([]int32, len(v.h.keys)+2)
	for _, o := range v.h.ops {
		from[o.key+2]++
	}
	for k := range v.h.keys {
		from[k+2] += from[k+1]
	}
	sorted = make([]access, len(v.h.ops))
	for t := range v.h.txns {
		ops, first := v.h.operations(int32(t))
		for i, o := range ops {
			sorted[from[o.key+1]] = access{first + int32(i), int32(t)}
			from[o.key+1]++
		}
	}
	return sorted, from
}

// ofOne yields the accesses of each transaction.
func ofOne(accesses []access, yield func([]access)) {
	for len(accesses) > 0 {
		n := 1
		for n < len(accesses) && accesses[n].txn == accesses[0].txn {
			n++
		}
		yield(accesses[:n])
		accesses = accesses[n:]
	}
}

// install adds the next version of the current key.
func (v *versions) install(writer int32, free bool) int32 {
	v.writer = append(v.writer, writer)
	v.free = append(v.free, free)
	return int32(len(v.writer) - 1)
}

// reading is a read of a version, before the readers are sorted by version.
type reading struct {
	version int32
	by      reader
}

// addReaders stores the readers of the versions from first on. Two transactions that read the same version and both replaced it
// lost an update: the second one did not see the first one, in either order.
func (v *versions) addReaders(k int32, first int32, readings []reading) {
	slices.SortStableFunc(readings, func(a, b reading) int { return int(a.version) - int(b.version) })
	i := 0
	for version := first; version < int32(len(v.writer)); version++ {
		v.readFrom = append(v.readFrom, int32(len(v.readers)))
		updater := none
		for ; i < len(readings) && readings[i].version == version; i++ {
			by := readings[i].by
			if i > 0 && readings[i-1].version == version && readings[i-1].by.txn() == by.txn() {
				continue
			}
			v.readers = append(v.readers, by)
			if by&writesNext == 0 {
				continue
			}
			if updater != none {
				v.found.lostUpdate(k, updater, by.txn())
			}
			updater = by.txn()
		}
	}
}

// installed returns the last version of the key that a transaction wrote, or none.
func (v *versions) installed(t, key int32) int32 {
	ops, first := v.h.operations(t)
	for i, o := range slices.Backward(ops) {
		if o.key == key && (o.kind == Append || o.kind == Write) {
			return v.of[first+int32(i)]
		}
	}
	return none
}

func (v *versions) readersOf(version int32) []reader {
	return v.readers[v.readFrom[version]:v.readFrom[version+1]]
}
