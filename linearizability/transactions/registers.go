package transactions

// While v.of of a read does not contain a version yet, it contains readsEmpty, or readsWrite minus the operation that wrote the value.
const (
	readsEmpty = none - 1
	readsWrite = none - 2
)

// matchValues finds the write of each value that was read from a register.
func (v *versions) matchValues(k int32, accesses []access, writers *finder) {
	ofOne(accesses, func(mine []access) {
		own := none // the last own write
		for _, a := range mine {
			v.of[a.op] = none
			switch o := v.h.ops[a.op]; {
			case o.kind == Write:
				own = a.op
			case v.h.txns[a.txn].outcome != Committed:
			case o.kind == ReadEmpty:
				v.of[a.op] = readsEmpty
			default:
				v.of[a.op] = v.matchValue(k, a, own, accesses, writers.find(o.arg))
			}
			if own != none && v.of[a.op] != none {
				v.found.ownWriteMissing(k, a.txn, v.h.ops[own].arg)
			}
		}
	})
}

func (v *versions) matchValue(k int32, a access, own int32, accesses []access, i int) int32 {
	value := v.h.ops[a.op].arg
	if i < 0 {
		v.found.neverWritten(k, a.txn, value)
		return none
	}
	w := accesses[i]
	switch {
	case w.txn == a.txn && w.op > a.op:
		v.found.futureRead(k, a.txn, value)
	case w.txn == a.txn && w.op != own:
		v.found.ownWriteMissing(k, a.txn, v.h.ops[own].arg)
	case w.txn == a.txn:
	case v.h.txns[w.txn].outcome == Aborted:
		v.found.abortedRead(k, a.txn, w.txn, value)
	default:
		v.committed[w.txn] = true
		for _, later := range accesses[i+1:] {
			if later.txn != w.txn {
				break
			}
			if v.h.ops[later.op].kind == Write {
				v.found.intermediateRead(k, a.txn, w.txn, value)
				break
			}
		}
		return readsWrite - w.op
	}
	return none
}

// orderRegister gives the last write of each committed transaction a version.
func (v *versions) orderRegister(k int32, accesses []access) {
	var finals []access
	ofOne(accesses, func(mine []access) {
		final := access{none, mine[0].txn}
		for _, a := range mine {
			if v.h.ops[a.op].kind == Write {
				final.op = a.op
			}
		}
		if final.op != none && v.committed[final.txn] {
			finals = append(finals, final)
		}
	})
	first := v.install(none, false)
	if len(finals) > 1 {
		v.groups = append(v.groups, first+1)
	}
	for _, a := range finals {
		v.of[a.op] = v.install(a.txn, len(finals) > 1)
	}
	var readings []reading
	ofOne(accesses, func(mine []access) {
		before := len(readings)
		for _, a := range mine {
			if v.h.ops[a.op].kind == Write {
				for ; before < len(readings); before++ {
					readings[before].by |= writesNext
				}
				continue
			}
			switch read := v.of[a.op]; {
			case read == none:
				continue
			case read == readsEmpty:
				v.of[a.op] = first
			default:
				v.of[a.op] = v.of[readsWrite-read] // none if the value was not the last one of its writer
			}
			if v.of[a.op] != none {
				readings = append(readings, reading{v.of[a.op], reader(a.txn)})
			}
		}
	})
	v.addReaders(k, first, readings)
}
