package workload

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"raftlab/linearizability"
)

// The checker can decide a history only if each key has few operations, few open calls and few unknown outcomes. The workload
// must therefore keep the limits, whether the operations succeed, fail or have an unknown outcome.
func TestWorkloadKeepsItsLimitsForEachKey(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := limits{
			keys:       rapid.IntRange(1, 4).Draw(t, "keys"),
			clients:    rapid.IntRange(1, 5).Draw(t, "clients per key"),
			operations: rapid.IntRange(1, 20).Draw(t, "operations per key"),
			unknown:    rapid.IntRange(1, 3).Draw(t, "unknowns per key"),
		}
		w := registers(l, registerFunctions, false, "").start()
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		var open []linearizability.Operation
		var inFlight, asked, unknown = map[string]int{}, map[string]int{}, map[string]int{}
		written, shown := map[string]bool{}, map[string]bool{}
		for range rapid.IntRange(1, 200).Draw(t, "steps") {
			if len(open) > 0 && r.IntN(2) == 0 {
				op := open[0]
				open = open[1:]
				inFlight[op.Key]--
				op.Result = outcome(r, op)
				if op.Outcome == linearizability.Unknown && op.Kind != linearizability.Get {
					unknown[op.Key]++
				}
				if op.Outcome == linearizability.OK && (op.Kind == linearizability.Put || op.Swapped) {
					shown[op.Key+"="+op.Value] = true
				}
				w.Observe(op)
				continue
			}
			op, ok := w.Next(r, r.IntN(10))
			if !ok {
				continue
			}
			if unknown[op.Key] >= l.unknown {
				t.Fatalf("the workload still uses key %s after %d unknown outcomes", op.Key, unknown[op.Key])
			}
			if inFlight[op.Key]++; inFlight[op.Key] > l.clients {
				t.Fatalf("%d operations are in flight on key %s, want at most %d", inFlight[op.Key], op.Key, l.clients)
			}
			if asked[op.Key]++; asked[op.Key] > l.operations {
				t.Fatalf("the workload has made %d operations on key %s, want at most %d", asked[op.Key], op.Key, l.operations)
			}
			if op.Value != "" && written[op.Value] {
				t.Fatalf("the workload wrote the value %q twice, want each value once", op.Value)
			}
			written[op.Value] = true
			if op.Kind == linearizability.CAS && !shown[op.Key+"="+op.Expect] {
				t.Fatalf("a cas on key %s expects %q, but no successful write has stored this value", op.Key, op.Expect)
			}
			open = append(open, op)
		}
		for _, node := range []string{"n1", "n2"} {
			read := map[string]bool{}
			for op, more := w.Final(node); more; op, more = w.Final(node) {
				if op.Kind != linearizability.Get || read[op.Key] || asked[op.Key] == 0 {
					t.Fatalf("the final operation on key %s at node %s is a %s; want exactly one get for each used key", op.Key, node, op.Kind)
				}
				read[op.Key] = true
			}
			if len(read) != len(asked) {
				t.Fatalf("the workload used %d keys, but read %d keys at the end", len(asked), len(read))
			}
		}
	})
}

func outcome(r *rand.Rand, op linearizability.Operation) linearizability.Result {
	switch r.IntN(5) {
	case 0:
		return linearizability.Result{Outcome: linearizability.Unknown}
	case 1:
		return linearizability.Result{Outcome: linearizability.Failed}
	}
	return linearizability.Result{Outcome: linearizability.OK, Swapped: op.Kind == linearizability.CAS && r.IntN(2) == 0}
}

func TestSameSeedAndRepliesGiveTheSameOperations(t *testing.T) {
	transcript := func(seed uint64) string {
		w, err := Registers.New(Config{})
		if err != nil {
			t.Fatal(err)
		}
		r := rand.New(rand.NewPCG(seed, 0))
		var lines []string
		for i := range 300 {
			op, ok := w.Next(r, i%7)
			if !ok {
				t.Fatal("Next returned no operation, although no operation is in flight")
			}
			lines = append(lines, fmt.Sprint(op.Kind, op.Key, op.Value, op.Expect))
			op.Result = linearizability.Result{Outcome: linearizability.OK}
			w.Observe(op)
		}
		return strings.Join(lines, "\n")
	}
	first := transcript(1)
	if first != transcript(1) {
		t.Error("the same seed gave different operations, want the same")
	}
	if first == transcript(2) {
		t.Error("different seeds gave the same operations, want different ones")
	}
}

func TestTheDefaultWorkloadUsesEveryFunction(t *testing.T) {
	w, err := Registers.New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	r := rand.New(rand.NewPCG(7, 7))
	kinds := map[linearizability.Kind]int{}
	for range 1000 {
		op, _ := w.Next(r, 0)
		kinds[op.Kind]++
		op.Result = linearizability.Result{Outcome: linearizability.OK}
		w.Observe(op)
	}
	for _, kind := range []linearizability.Kind{linearizability.Get, linearizability.Put, linearizability.Delete, linearizability.CAS} {
		if kinds[kind] < 50 {
			t.Errorf("only %d of 1000 operations are %s, want at least 50: %v", kinds[kind], kind, kinds)
		}
	}
}

func TestTheErrorSaysWhyAWorkloadCannotRun(t *testing.T) {
	for _, c := range []struct {
		workload Workload
		config   Config
		says     string
	}{
		{Registers, Config{Keys: -1}, "Keys is -1"},
		{Registers, Config{Functions: []linearizability.Kind{linearizability.Get}}, "lacks the function put"},
		{Lists, Config{Functions: []linearizability.Kind{linearizability.Get, linearizability.Put}}, "lacks the function append"},
	} {
		if _, err := c.workload.New(c.config); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("for the workload %q and the settings %+v, New returned the error %v, want one that contains %q", c.workload.Name, c.config, err, c.says)
		}
	}
	if _, err := Find("register"); err == nil || !strings.Contains(err.Error(), "use one of registers, sessions, lists") {
		t.Errorf("Find of an unknown workload returned %v, want an error that lists the workloads", err)
	}
}

func TestSessionsNeedARepeatedWriteThatSucceeded(t *testing.T) {
	op := func(attempts int, outcome linearizability.Outcome) linearizability.Operation {
		return linearizability.Operation{Kind: linearizability.Put, Result: linearizability.Result{Outcome: outcome, Attempts: attempts}}
	}
	if f := Sessions.Checkers[1].Check(t.Context(), []linearizability.Operation{op(0, linearizability.OK), op(3, linearizability.Unknown)}); f.Verdict != linearizability.Undecided {
		t.Errorf("without a successful repeated write, the checker returned %+v, want the verdict undecided", f)
	}
	if f := Sessions.Checkers[1].Check(t.Context(), []linearizability.Operation{op(2, linearizability.OK)}); f.Verdict != linearizability.Pass {
		t.Errorf("after a successful repeated write, the checker returned %+v, want PASS", f)
	}
}
