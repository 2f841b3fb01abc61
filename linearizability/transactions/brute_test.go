package transactions

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// brute decides a level by trying every outcome of the unknown transactions and every order of the writes to each key, and by
// computing all paths in the graph of each combination. It shares no code with the checker.
type brute struct {
	txns      []Transaction
	committed []bool
	writes    map[string][]write // by key, in the order that is tried now
	level     Level
}

type write struct {
	txn, at int
	value   int64
}

type relation [][]bool

func (b *brute) holds(l Level) bool {
	b.level, b.committed = l, make([]bool, len(b.txns))
	return b.tryOutcomes(0)
}

func (b *brute) tryOutcomes(t int) bool {
	if t == len(b.txns) {
		b.writes = map[string][]write{}
		for t, txn := range b.txns {
			for at, o := range txn.Operations {
				if o.Kind == Append || o.Kind == Write {
					b.writes[o.Key] = append(b.writes[o.Key], write{t, at, o.Value})
				}
			}
		}
		keys := []string{}
		for key := range b.writes {
			keys = append(keys, key)
		}
		return b.tryOrders(keys)
	}
	for _, committed := range []bool{true, false} {
		if committed && b.txns[t].Outcome == Aborted || !committed && b.txns[t].Outcome == Committed {
			continue
		}
		b.committed[t] = committed
		if b.tryOutcomes(t + 1) {
			return true
		}
	}
	return false
}

func (b *brute) tryOrders(keys []string) bool {
	if len(keys) == 0 {
		return b.allowed()
	}
	return permute(b.writes[keys[0]], 0, func() bool { return b.plausible(keys[0]) && b.tryOrders(keys[1:]) })
}

// permute calls f for each order of the list, until f returns true.
func permute[T any](list []T, fixed int, f func() bool) bool {
	if fixed == len(list) {
		return f()
	}
	for i := fixed; i < len(list); i++ {
		list[fixed], list[i] = list[i], list[fixed]
		found := permute(list, fixed+1, f)
		list[fixed], list[i] = list[i], list[fixed]
		if found {
			return true
		}
	}
	return false
}

// plausible reports whether an order of writes agrees with the reads of lists and with the order within each transaction. A register
// has one version for each transaction, so the other writes of a transaction must be directly before its last one.
func (b *brute) plausible(key string) bool {
	order := b.writes[key]
	for i, w := range order {
		for _, later := range order[i+1:] {
			if b.committed[w.txn] && later.txn == w.txn && later.at < w.at {
				return false
			}
		}
	}
	longest := 0
	for t, txn := range b.txns {
		var read []Operation
		for at, o := range txn.Operations {
			switch {
			case o.Key != key || txn.Outcome != Committed:
			case o.Kind == ReadList:
				longest = max(longest, len(o.List))
				for i, element := range o.List {
					if order[i].value != element {
						return false
					}
				}
			case o.Kind == ReadValue:
				read = append(read, o)
			case o.Kind == Write:
				// What a transaction read before it wrote is older than its write.
				for _, r := range read {
					from := slices.IndexFunc(order, func(w write) bool { return w.value == r.Value })
					mine := slices.IndexFunc(order, func(w write) bool { return w.txn == t && w.at == at })
					if from > mine && b.committed[order[from].txn] && b.final(key, order[from]) && order[from].txn != t && b.final(key, order[mine]) {
						return false
					}
				}
			}
		}
	}
	for i := longest; i < len(order); i++ { // an element of an aborted transaction that was not read is nowhere in the list
		if b.txns[order[i].txn].Operations[order[i].at].Kind == Append && !b.committed[order[i].txn] && i+1 < len(order) && b.committed[order[i+1].txn] {
			return false // one place for it is enough
		}
	}
	return true
}

func (b *brute) final(key string, w write) bool {
	return !slices.ContainsFunc(b.txns[w.txn].Operations[w.at+1:], func(o Operation) bool {
		return o.Key == key && (o.Kind == Append || o.Kind == Write)
	})
}

// allowed reports whether the level allows the present outcomes and orders.
func (b *brute) allowed() bool {
	n := len(b.txns)
	depends, anti := newRelation(n), newRelation(n)
	for key, all := range b.writes {
		var order []write
		for _, w := range all {
			if b.committed[w.txn] && (b.txns[w.txn].Operations[w.at].Kind == Append || b.final(key, w)) {
				order = append(order, w)
			}
		}
		for i := 1; i < len(order); i++ {
			depends[order[i-1].txn][order[i].txn] = true
		}
		if b.level.Isolation > ReadUncommitted && !b.read(key, all, order, depends, anti) {
			return false
		}
	}
	for i, first := range b.txns {
		for j, second := range b.txns {
			before := first.Outcome == Committed && first.Return < second.Call && b.committed[j]
			if before && (b.level.Order == RealTime || b.level.Order == Session && first.Process == second.Process) {
				depends[i][j] = true
			}
		}
	}
	for i := range n { // dependencies of a transaction on itself are none
		depends[i][i], anti[i][i] = false, false
	}
	switch b.level.Isolation {
	case ReadUncommitted, ReadCommitted:
		return depends.closure().acyclic()
	case ConsistentView:
		paths := depends.closure()
		return paths.acyclic() && paths.then(anti).acyclic()
	case SnapshotIsolation:
		return depends.or(depends.then(anti)).closure().acyclic()
	}
	return depends.or(anti).closure().acyclic()
}

// read enters the dependencies of the reads of one key. It returns false if the level forbids a read in itself.
func (b *brute) read(key string, all, order []write, depends, anti relation) bool {
	for t, txn := range b.txns {
		if txn.Outcome != Committed {
			continue
		}
		for at, o := range txn.Operations {
			if o.Key != key || o.Kind == Append || o.Kind == Write {
				continue
			}
			seen := o.List
			if o.Kind == ReadValue {
				seen = []int64{o.Value}
			}
			own := slices.IndexFunc(txn.Operations[:at], func(o Operation) bool { return o.Key == key && (o.Kind == Append || o.Kind == Write) })
			last := -1 // the version that was read
			missing := own >= 0
			for i, value := range seen {
				w := all[slices.IndexFunc(all, func(w write) bool { return w.value == value })]
				end := i == len(seen)-1
				if !b.committed[w.txn] || w.txn == t && w.at > at || w.txn != t && end && !b.final(key, w) {
					return false
				}
				last = slices.Index(order, w)
				if w.txn == t && !slices.ContainsFunc(txn.Operations[w.at+1:at], func(o Operation) bool { return o.Key == key && (o.Kind == Append || o.Kind == Write) }) {
					missing = false
				}
				if w.txn == t && end {
					last = -2
				}
			}
			if missing && b.level.Isolation >= ConsistentView {
				return false
			}
			if last >= 0 {
				depends[order[last].txn][t] = true
			}
			if last >= -1 && last+1 < len(order) {
				anti[t][order[last+1].txn] = true
			}
		}
	}
	return true
}

func newRelation(n int) relation {
	r := make(relation, n)
	for i := range r {
		r[i] = make([]bool, n)
	}
	return r
}

func (r relation) or(other relation) relation {
	result := newRelation(len(r))
	for i := range r {
		for j := range r {
			result[i][j] = r[i][j] || other[i][j]
		}
	}
	return result
}

func (r relation) then(other relation) relation {
	result := newRelation(len(r))
	for i := range r {
		for j := range r {
			for k := range r {
				result[i][k] = result[i][k] || r[i][j] && other[j][k]
			}
		}
	}
	return result
}

func (r relation) closure() relation {
	for range r {
		r = r.or(r.then(r))
	}
	return r
}

func (r relation) acyclic() bool {
	for i := range r {
		if r[i][i] {
			return false
		}
	}
	return true
}

// smallHistory returns random transactions with random results, most of which no database would give.
func smallHistory(r *rand.Rand, registers bool) []Transaction {
	txns := make([]Transaction, 2+r.IntN(4))
	keys := []string{"x", "y", "z"}[:1+r.IntN(3)]
	values := map[string][]int64{}
	at := map[int64]int64{} // by process: the end of its last transaction
	writes := 0
	for i := range txns {
		t := &txns[i]
		t.ID, t.Process, t.Outcome = int64(i), int64(r.IntN(3)), []Outcome{Committed, Committed, Committed, Committed, Committed, Aborted, Unknown}[r.IntN(7)]
		t.Call = max(at[t.Process]+1, int64(2*r.IntN(8)))
		t.Return = t.Call + int64(r.IntN(10))
		at[t.Process] = t.Return
		if t.Outcome == Unknown {
			t.Process = int64(10 + i)
		}
		for range 1 + r.IntN(3) {
			o := Operation{Key: keys[r.IntN(len(keys))], Kind: ReadEmpty}
			if r.IntN(2) == 0 && writes < 6 {
				writes++
				o.Kind, o.Value = Append, int64(writes)
				if registers {
					o.Kind = Write
				}
				values[o.Key] = append(values[o.Key], o.Value)
			}
			t.Operations = append(t.Operations, o)
		}
	}
	for _, key := range keys {
		list := values[key]
		if r.IntN(3) == 0 {
			r.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
		}
	}
	for i := range txns {
		for j := range txns[i].Operations {
			o := &txns[i].Operations[j]
			list := values[o.Key]
			if n := r.IntN(len(list) + 1); o.Kind == ReadEmpty && n > 0 {
				if registers {
					o.Kind, o.Value = ReadValue, list[n-1]
				} else {
					o.Kind, o.List = ReadList, list[:n]
				}
			}
		}
	}
	return txns
}

func TestBruteForceGivesTheSameVerdicts(t *testing.T) {
	histories := uint64(800)
	if !testing.Short() {
		histories = 40000
	}
	counts := map[string]int{}
	for seed := range histories {
		txns := smallHistory(rand.New(rand.NewPCG(seed, 1)), seed%2 == 0)
		r := checked(t, seed, txns)
		b := &brute{txns: txns}
		for l := range allLevels {
			want := Fail
			if b.holds(l) {
				want = Pass
			}
			counts[fmt.Sprint(l, " ", want)]++
			if got := r.Verdict(l); got != want {
				for _, txn := range txns {
					t.Logf("%+v", txn)
				}
				t.Fatalf("seed %d: %v is %v, but a search over all orders gives %v; anomalies: %+v", seed, l, got, want, r.Anomalies)
			}
		}
	}
	for l := range allLevels {
		for _, v := range []Verdict{Pass, Fail} {
			if counts[fmt.Sprint(l, " ", v)] < int(histories)/50 {
				t.Errorf("only %d of %d histories have the verdict %v for %v, so the test says little", counts[fmt.Sprint(l, " ", v)], histories, v, l)
			}
		}
	}
}
