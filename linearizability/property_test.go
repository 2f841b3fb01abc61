package linearizability

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"raftlab/internal/testenv"
)

func TestTheCheckersAgreeWithABruteForceSearch(t *testing.T) {
	testenv.Long(t)
	const histories = 12000
	var legals, illegals, explained int
	for seed := range uint64(histories) {
		random := rand.New(rand.NewPCG(seed, 2))
		ops := legal(random.IntN, shape{
			operations: 2 + random.IntN(7), spread: random.IntN(4),
			unknowns: random.IntN(60), failures: random.IntN(30), cas: random.IntN(50), deletes: random.IntN(30),
		})
		if !bruteForce(ops) {
			t.Fatalf("seed %d: the generated history is not linearizable:\n%s", seed, transcript(ops))
		}
		for range random.IntN(10) {
			disturb(random.IntN, ops)
		}
		if random.IntN(3) == 0 {
			coarsen(ops)
		}
		want := Fail
		if bruteForce(ops) {
			want = Pass
			legals++
		} else {
			illegals++
		}
		if err := registerHistory(ops); err != nil {
			t.Fatalf("seed %d: the test has generated an invalid history: %v:\n%s", seed, err, transcript(ops))
		}
		c := checker{newRegister: newRegister}
		got, _, err := porcupineAlone(t, ops)
		if err != nil || got != want {
			t.Fatalf("seed %d: porcupine returned %s, %v, but the correct verdict is %s:\n%s",
				seed, got, err, want, transcript(ops))
		}
		found := newValueIndex(ops).contradiction(t.Context())
		if found != nil && want == Pass {
			t.Fatalf("seed %d: the search for contradicting operations found a violation in a linearizable history: %s:\n%s",
				seed, found.Sentence, transcript(ops))
		}
		if found != nil {
			explained++
		}
		if want == Fail {
			culpritIsRight(t, ops)
		}
		k := c.checkKey(t.Context(), ops, Options{}.withDefaults())
		if k.Verdict != want || (k.Explanation == nil) != (want == Pass) {
			t.Fatalf("seed %d: the report has the verdict %s (%s), but the correct verdict is %s:\n%s",
				seed, k.Verdict, k.Message, want, transcript(ops))
		}
	}
	if legals < histories/5 || illegals < histories/5 {
		t.Errorf("%d histories are linearizable and %d are not; want at least %d of each", legals, illegals, histories/5)
	}
	if explained*100 < illegals*95 {
		t.Errorf("the search for contradicting operations found only %d of %d violations, want at least 95 %%", explained, illegals)
	}
	t.Logf("%d histories are linearizable and %d are not; the search for contradicting operations found %d of the violations", legals, illegals, explained)
}

// The culprit is the operation that the explanation blames. culpritIsRight checks that the history is linearizable until the
// culprit returns, and not linearizable afterwards.
func culpritIsRight(t *testing.T, ops []Operation) {
	t.Helper()
	culprit, err := newKeyHistory("k", ops).part(newRegister).culprit(t.Context(), Options{}.withDefaults(), dawn)
	if err != nil {
		t.Fatal(err)
	}
	var last time.Duration // the last time at which an operation returned before the culprit
	for _, op := range ops {
		if op.Outcome == OK && op.Return < culprit.Return {
			last = max(last, op.Return)
		}
	}
	if !bruteForce(cut(ops, last)) || bruteForce(cut(ops, culprit.Return)) {
		t.Fatalf("the explanation blames %s, which returned at %v; want a history that is linearizable before this return, and not after it:\n%s", culprit.Says(), culprit.Return, transcript(ops))
	}
}

// cut returns the history as it was at the given time. Operations that had not returned have an unknown outcome.
func cut(ops []Operation, at time.Duration) []Operation {
	var known []Operation
	for _, op := range ops {
		if op.Outcome == OK && op.Return > at {
			op.Result = Result{Outcome: Unknown}
		}
		if op.Call <= at {
			known = append(known, op)
		}
	}
	return known
}

func TestHistoriesOfACorrectRegisterPass(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ops := legal(rolls(t), shape{
			operations: rapid.IntRange(5, 120).Draw(t, "operations"), spread: rapid.IntRange(0, 2).Draw(t, "spread"),
			unknowns: rapid.IntRange(0, 8).Draw(t, "unknowns"), failures: 5, cas: 20, deletes: 10,
		})
		// Without a successful write and a read, the verdict would be UNKNOWN.
		ops = append(ops, Operation{ID: 1000, Process: 1000, Kind: Put, Key: "other", Value: "v", Call: 1, Return: 2, Result: Result{Outcome: OK}},
			Operation{ID: 1001, Process: 1000, Kind: Delete, Key: "other", Call: 3, Return: 4, Result: Result{Outcome: OK}},
			Operation{ID: 1002, Process: 1000, Kind: Get, Key: "other", Call: 5, Return: 6, Result: Result{Outcome: OK}})
		report := Check(context.Background(), ops, Options{})
		if report.Verdict != Pass {
			t.Fatalf("the verdict is %s: %s; want PASS:\n%s", report.Verdict, report.Message, transcript(ops))
		}
	})
}

func TestOneStaleReadIsFound(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ops := legal(rolls(t), shape{
			operations: rapid.IntRange(30, 120).Draw(t, "operations"), spread: rapid.IntRange(0, 2).Draw(t, "spread"),
			unknowns: rapid.IntRange(0, 8).Draw(t, "unknowns"), failures: 5, cas: 20, deletes: 10,
		})
		if !staleRead(ops) {
			t.Skip("the history has no read that could return an old value")
		}
		report := Check(context.Background(), ops, Options{})
		if report.Verdict != Fail {
			t.Fatalf("the verdict is %s: %s; want FAIL:\n%s", report.Verdict, report.Message, transcript(ops))
		}
		if e := report.Keys[0].Explanation; e.Pattern == Unordered {
			t.Fatalf("the report gives no pattern for a stale read: %s\n%s", e.Sentence, transcript(ops))
		}
	})
}

// rolls returns a random number generator with a seed from rapid. If the test fails, rapid prints the seed. Rapid cannot find a
// shorter history that fails too, because it controls only the seed.
func rolls(t *rapid.T) dice {
	return rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 1)).IntN
}

// transcript formats a history for failure messages.
func transcript(ops []Operation) string {
	var b strings.Builder
	for i := range ops {
		op := &ops[i]
		fmt.Fprintf(&b, "p%d [%d %d] %s %s\n", op.Process, op.Call, op.Return, op.Outcome, op.Says())
	}
	return b.String()
}
