package transactions

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// execution decides snapshot isolation and serializability for registers without any graph: it tries to execute the transactions as a
// database would. It can handle more transactions than brute, so that the checker needs its solver.
type execution struct {
	txns  []Transaction
	level Level
	seen  map[progress]bool
}

const (
	executedMax = 10 // transactions
	registers   = 3
)

// progress is the state of the database. Each transaction waits, runs or has ended. For a register, 0 means empty.
type progress struct {
	values         [registers]int64
	running, ended uint16 // sets of transactions
}

func register(o Operation) int { return int(o.Key[0] - 'a') }

func (e *execution) finishes(p progress) bool {
	if e.seen[p] {
		return false
	}
	e.seen[p] = true
	done := true
	for t, txn := range e.txns {
		bit, next := uint16(1)<<t, p
		done = done && (txn.Outcome != Committed || p.ended&bit != 0)
		switch {
		case p.running&bit != 0:
			next.values, _ = execute(txn, p.values)
			next.running, next.ended = p.running&^bit, p.ended|bit
		case p.ended&bit == 0 && e.mayBegin(txn, p):
			next.running |= bit
		}
		if e.finishes(next) {
			return true
		}
	}
	return done
}

// execute returns the values after a transaction, and whether its reads have the recorded results.
func execute(txn Transaction, values [registers]int64) (after [registers]int64, same bool) {
	same = true
	for _, o := range txn.Operations {
		if o.Kind == Write {
			values[register(o)] = o.Value
		}
		same = same && values[register(o)] == o.Value
	}
	return values, same
}

func (e *execution) mayBegin(txn Transaction, p progress) bool {
	for t, other := range e.txns {
		ordered := e.level.Order == RealTime || e.level.Order == Session && other.Process == txn.Process
		if ordered && other.Outcome == Committed && other.Return < txn.Call && p.ended&(1<<t) == 0 {
			return false
		}
		if p.running&(1<<t) != 0 && (e.level.Isolation == Serializable || conflict(txn, other)) {
			return false
		}
	}
	_, same := execute(txn, p.values)
	return same || txn.Outcome == Unknown
}

func conflict(a, b Transaction) bool {
	for _, x := range a.Operations {
		for _, y := range b.Operations {
			if x.Kind == Write && y.Kind == Write && x.Key == y.Key {
				return true
			}
		}
	}
	return false
}

// nearlySerial returns transactions that ran one after another, except that some of them read an older snapshot.
func nearlySerial(r *rand.Rand) []Transaction {
	txns := make([]Transaction, 6+r.IntN(executedMax-5))
	states := [][registers]int64{{}}
	var value int64
	var free [4]int64 // by process: the end of its last transaction
	for i := range txns {
		now, process := int64(10*i+50), r.IntN(len(free))
		t := Transaction{ID: int64(i), Process: int64(process), Outcome: Committed, Call: max(free[process]+1, now-r.Int64N(40))}
		t.Return = max(t.Call, now) + r.Int64N(20)
		if r.IntN(10) == 0 {
			t.Process, t.Outcome = int64(len(free)+i), Unknown
		}
		free[process] = t.Return
		snapshot := states[max(0, i-r.IntN(2)*r.IntN(4))]
		for range 1 + r.IntN(4) {
			o := Operation{Key: string(rune('a' + r.IntN(registers))), Kind: ReadValue}
			if r.IntN(5) < 2 {
				value++
				o.Kind, snapshot[register(o)] = Write, value
			}
			if o.Value = snapshot[register(o)]; o.Value == 0 {
				o.Kind = ReadEmpty
			}
			t.Operations = append(t.Operations, o)
		}
		after, _ := execute(t, states[i])
		txns[i], states = t, append(states, after)
	}
	r.Shuffle(len(txns), func(i, j int) { txns[i], txns[j] = txns[j], txns[i] })
	return txns
}

func TestALevelHoldsIfADatabaseCanExecuteTheTransactions(t *testing.T) {
	histories := uint64(150)
	if !testing.Short() {
		histories = 5000
	}
	counts := map[string]int{}
	for seed := range histories {
		txns := nearlySerial(rand.New(rand.NewPCG(seed, 4)))
		r := checked(t, seed, txns)
		for l := range allLevels {
			if l.Isolation < SnapshotIsolation {
				continue
			}
			want := Fail
			if (&execution{txns, l, map[progress]bool{}}).finishes(progress{}) {
				want = Pass
			}
			counts[fmt.Sprint(l, " ", want)]++
			if got := r.Verdict(l); got != want {
				t.Fatalf("seed %d: %v is %v, but an execution gives %v: %+v", seed, l, got, want, txns)
			}
		}
	}
	if len(counts) != 2*2*orders || slices.Min(slices.Collect(maps.Values(counts))) < int(histories)/50 {
		t.Errorf("some verdicts are too rare, so the test says little: %v", counts)
	}
}
