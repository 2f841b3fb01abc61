package workload

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

// object simulates a system in virtual time. The simulated system has one state for each key.
type object struct {
	further  []linearizability.Kind // functions that the store has for other workloads
	workload Workload
	clients  int // default 10
	// change is optional and can plant a violation. It receives the correct states before and after an operation, and the correct
	// output. It returns the state and the output that the simulated system uses instead.
	change func(op linearizability.Operation, before, after string, got *string) (string, *string)
	// execute is optional, and takes the place of Apply for a system with a clock or with one state for all keys. Such a system has the
	// optional functions too.
	execute func(op linearizability.Operation, now time.Duration) *string
}

// run returns the history of n operations by some clients. Each operation takes effect at one moment between its call and
// its return. One operation in fifty has an unknown outcome. Half of the operations of unknown outcome never take effect,
// and the other half take effect at some later time.
func (o object) run(t testing.TB, n, keys int, seed uint64) []linearizability.Operation {
	t.Helper()
	config := Config{Keys: keys}
	if o.execute != nil {
		config.Functions = slices.Concat(o.workload.Functions, o.workload.Optional, o.further)
	}
	g, err := o.workload.New(config)
	if err != nil {
		t.Fatal(err)
	}
	clients := cmp.Or(o.clients, 10)
	r := rand.New(rand.NewPCG(seed, 1))
	type event struct {
		at     time.Duration
		client int // -1 if the client does not wait for the operation, because its outcome is unknown
		op     *linearizability.Operation
		does   bool // the operation takes effect at this time; otherwise it returns
	}
	var queue []event // sorted by time; a slice is fast enough for the few events in it
	push := func(e event) {
		i, _ := slices.BinarySearchFunc(queue, e, func(a, b event) int { return int(a.at - b.at) })
		queue = slices.Insert(queue, i, e)
	}
	states, last := map[string]string{}, time.Duration(0)
	apply := func(op *linearizability.Operation) *string {
		if o.execute != nil {
			return o.execute(*op, last)
		}
		before := states[op.Key]
		var after string
		var got *string
		if o.workload.Apply != nil {
			after, got = o.workload.Apply(before, *op)
		} else {
			after, got = applyRegister(before, op)
		}
		if o.change != nil {
			after, got = o.change(*op, before, after, got)
		}
		states[op.Key] = after
		return got
	}
	var history []*linearizability.Operation
	processes := clients
	process := make([]int, clients)
	for i := range clients {
		process[i] = i
		push(event{at: time.Duration(i + 1), client: i})
	}
	for len(queue) > 0 {
		e := queue[0]
		queue = queue[1:]
		last = max(last+1, e.at)
		switch {
		case e.does:
			got := apply(e.op)
			if e.client >= 0 {
				e.op.Got, e.op.Outcome = got, linearizability.OK
				if got == refusal {
					e.op.Got, e.op.Outcome = nil, linearizability.Failed
				}
				push(event{at: last + 1 + time.Duration(r.IntN(2e7)), client: e.client, op: e.op})
			}
			continue
		case e.op != nil:
			e.op.Return = last
			last++ // the next call of this process begins after the return
			g.Observe(*e.op)
		}
		if len(history) >= n {
			continue
		}
		next, ok := g.Next(r, e.client)
		if !ok {
			push(event{at: last + 1000, client: e.client})
			continue
		}
		next.ID, next.Client, next.Process, next.Node, next.Call = int64(len(history)+1), e.client, process[e.client], "n1", last
		op := &next
		history = append(history, op)
		if r.IntN(50) > 0 {
			push(event{at: last + 1 + time.Duration(r.IntN(2e7)), client: e.client, op: op, does: true})
			continue
		}
		op.Outcome, op.Return = linearizability.Unknown, last+1
		g.Observe(*op)
		process[e.client] = processes
		processes++
		if r.IntN(2) == 0 {
			late := *op
			push(event{at: last + 1 + time.Duration(r.IntN(1e9)), client: -1, op: &late, does: true})
		}
		push(event{at: last + 2 + time.Duration(r.IntN(2e7)), client: e.client})
	}
	ops := make([]linearizability.Operation, len(history))
	for i, op := range history {
		ops[i] = *op
	}
	return ops
}

// refusal is the result of object.execute for an operation that fails.
var refusal = new(string)

// applyRegister is Apply for registers. It also sets op.Swapped.
func applyRegister(state string, op *linearizability.Operation) (string, *string) {
	switch {
	case op.Kind == linearizability.Get && state != "":
		return state, &state
	case op.Kind == linearizability.Get, op.Kind == linearizability.CAS && state != op.Expect:
		return state, nil
	}
	op.Swapped = op.Kind == linearizability.CAS
	return op.Value, nil
}

// worstFinding returns the worst finding of the workload's checkers.
func worstFinding(t testing.TB, w Workload, ops []linearizability.Operation) linearizability.Finding {
	t.Helper()
	worst := linearizability.Finding{Verdict: linearizability.Pass}
	for _, c := range w.Checkers {
		if f := c.Check(t.Context(), ops); f.Verdict != worst.Verdict && f.Verdict.Worse(worst.Verdict) == f.Verdict {
			worst = f
		}
	}
	return worst
}

// applied returns the workloads that have a sequential specification.
func applied() []Workload {
	return slices.DeleteFunc(All(), func(w Workload) bool { return w.Apply == nil })
}

func TestCorrectHistoriesPass(t *testing.T) {
	for _, w := range applied() {
		t.Run(w.Name, func(t *testing.T) {
			t.Parallel()
			for seed := range uint64(5) {
				ops := object{workload: w}.run(t, 1000, 3, seed)
				if n := linearizability.Count(ops).Unknown; n == 0 {
					t.Fatal("the generated history contains no operation of unknown outcome")
				}
				if f := worstFinding(t, w, ops); f.Verdict != linearizability.Pass {
					t.Fatalf("seed %d: the checkers returned %+v for a correct history, want PASS", seed, f)
				}
			}
		})
	}
}

func TestFiftyClientsShareOneKeyAndTheCheckersStillDecide(t *testing.T) {
	testenv.Long(t)
	for _, w := range slices.DeleteFunc(All(), func(w Workload) bool {
		return w.Name == Banks.Name || w.Name == Watches.Name || w.Name == Leases.Name || w.Name == Versions.Name || w.Repeats // the last four have no Apply
	}) {
		t.Run(w.Name, func(t *testing.T) {
			g, err := w.New(Config{Keys: 1})
			if err != nil {
				t.Fatal(err)
			}
			for client := range 50 {
				if _, ok := g.Next(rand.New(rand.NewPCG(1, 1)), client); !ok {
					t.Fatalf("client %d gets no operation while the others have one", client)
				}
			}
			for seed := range uint64(3) {
				if f := worstFinding(t, w, object{workload: w, clients: 50}.run(t, 600, 1, seed)); f.Verdict != linearizability.Pass {
					t.Errorf("seed %d: the checkers returned %+v for a correct history, want PASS", seed, f)
				}
			}
		})
	}
}

// Every workload must find violations in a system that loses one change in fifty, or that returns to an old state.
func TestWorkloadsFindLostChangesAndOldStates(t *testing.T) {
	testenv.Long(t)
	for _, goesBack := range []bool{false, true} {
		for _, w := range applied() {
			t.Run(fmt.Sprintf("%s, returns to an old state: %v", w.Name, goesBack), func(t *testing.T) {
				t.Parallel()
				r, old := rand.New(rand.NewPCG(7, 7)), map[string]string{}
				o := object{workload: w, change: func(op linearizability.Operation, before, after string, got *string) (string, *string) {
					switch {
					case before == after || r.IntN(50) > 0:
						return after, got
					case goesBack && old[op.Key] != "":
						return old[op.Key], got
					case goesBack:
						old[op.Key] = after
						return after, got
					}
					return before, got
				}}
				f := worstFinding(t, w, o.run(t, 4000, 2, 1))
				if f.Verdict != linearizability.Fail {
					t.Errorf("the checkers returned %+v for a history with a planted violation, want FAIL", f)
				}
				t.Log(f.Reason)
			})
		}
	}
}

func TestAHistoryHasTheSameVerdictAfterExportToEDN(t *testing.T) {
	for _, w := range []Workload{Lists, Sets, Queues, Locks, IDs} {
		for _, want := range []linearizability.Verdict{linearizability.Pass, linearizability.Fail} {
			n := 0
			ops := object{workload: w, change: func(_ linearizability.Operation, before, after string, got *string) (string, *string) {
				if before != after {
					n++
				}
				if want == linearizability.Fail && n%10 == 0 {
					return before, got // the system loses this change
				}
				return after, got
			}}.run(t, 1000, 3, 1)
			var exported bytes.Buffer
			if err := linearizability.WriteEDN(&exported, ops, "", nil); err != nil {
				t.Fatal(err)
			}
			path := filepath.Join(t.TempDir(), "history.edn")
			if err := os.WriteFile(path, exported.Bytes(), 0o600); err != nil {
				t.Fatal(err)
			}
			again, err := linearizability.ReadAny(path)
			if err != nil {
				t.Errorf("%s: ReadAny cannot read the export: %v", w.Name, err)
				continue
			}
			before, after := worstFinding(t, w, ops), worstFinding(t, w, again.Operations)
			if before.Verdict != want || after.Verdict != want {
				t.Errorf("%s: the verdict is %s, and after the export %s (%s); want %s", w.Name, before.Verdict, after.Verdict, after.Reason, want)
			}
		}
	}
}

func BenchmarkCheckersOf100000Operations(b *testing.B) {
	for _, w := range applied() {
		ops := object{workload: w}.run(b, 100_000, 10, 1)
		b.Run(w.Name, func(b *testing.B) {
			for b.Loop() {
				if f := worstFinding(b, w, ops); f.Verdict != linearizability.Pass {
					b.Fatalf("the checkers returned %+v for a correct history, want PASS", f)
				}
			}
		})
	}
}
