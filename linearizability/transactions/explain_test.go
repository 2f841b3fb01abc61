package transactions

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestExplanationsSayOnlyWhatTheHistoryShows(t *testing.T) {
	for _, c := range []struct{ about, history, says, never string }{
		{"the list shows which of two updates came first",
			`1 1-9 read x nil, append x 1
			 2 1-9 read x nil, append x 2
			 3 1-9 read x [2 1]`, "T1 read x before T2 changed it, and then changed it", "T2 read x before T1"},
		{"nothing shows which of two updates came first",
			`1 1-9 read x nil, write x 1
			 2 1-9 read x nil, write x 2`, "T1 and T2 read the same state of x, and both changed it", "and then changed it"},
		{"two transactions read the same list after their appends",
			`1 1-9 append x 1, read x [1 2 3]
			 2 1-9 append x 2, read x [1 2 3]
			 3 1-9 append x 3`, "G1c", "lost update"},
		{"only the second of two incompatible reads shows an append",
			`1 1-2 append x 1, append y 1
			 2 1-2 append x 2, append y 2
			 3 3-4 read x [1], read y [2 1]
			 3 5-6 read x [2 1]`, "incompatible-order", "no read shows it"},
		{"an incompatible read shows an aborted append",
			`1 1-9 append x 1
			 2 1-9 append x 2!
			 3 1-9 read x [1]
			 4 1-9 read x [2 1]`, "T4 read 2 from x, although T2, which wrote it, was aborted", "lost"},
		{"an incompatible read lacks the own append",
			`1 1-9 append x 1
			 2 1-9 append x 2, read x [2]
			 3 1-9 append x 3, read x [1]`, "T3 wrote 3 to x, but its next read of x did not return it", "T2 wrote"},
		{"one transaction has both incompatible reads",
			`1 1-9 append x 1
			 2 1-9 read x [1], append x 2, read x [2]`, "T2 read the list x twice", "T2 and T2"},
		{"a single read ends between two appends",
			`1 1-9 append x 1, append x 2
			 2 1-9 read x [1]`, "G1b", "twice"},
		{"the cycle depends on an order of writes that no read shows",
			`1 1-9 read x nil, append y 1, append z 1
			 2 1-9 read y nil, append x 1, append z 2`, "every order leads to a contradiction such as this one: T", "G0"},
		{"a cycle with overwritten values is no long fork",
			`1 1-9 read a nil, append d 2
			 2 1-9 append a 1, append b 1
			 3 1-9 append b 2, read c nil
			 4 1-9 append c 1, append d 1
			 5 1-9 read b [1 2], read d [1 2]`, "G-nonadjacent", "long fork"},
	} {
		r, err := Check(t.Context(), parse(t, c.history))
		if err != nil {
			t.Fatalf("%s: %v", c.about, err)
		}
		var said string
		for _, a := range r.Anomalies {
			said += a.String() + "\n"
		}
		if !strings.Contains(said, c.says) || strings.Contains(said, c.never) {
			t.Errorf("%s: the report must say %q, and not %q:\n%s", c.about, c.says, c.never, said)
		}
	}
}

func TestALongCycleHasAShortExplanation(t *testing.T) {
	const n = 300
	var ring strings.Builder
	for i := range n {
		fmt.Fprintf(&ring, "%d 1-9 read k%[1]d nil, append k%d 1\n", i, (i+1)%n)
	}
	r, err := Check(t.Context(), parse(t, ring.String()))
	if err != nil || len(r.Anomalies) != 1 {
		t.Fatalf("%v, %+v", err, r)
	}
	if a := r.Anomalies[0]; len(a.Cycle) != n || !strings.Contains(a.Explanation, ", and 290 more such steps lead back to T1.") {
		t.Errorf("the cycle has %d steps, and the explanation is %.600s", len(a.Cycle), a.Explanation)
	}
}

// The ring is a long cycle, and the search begins there. The write skew of the last two transactions is the shortest one.
func TestAtTheTimeLimitTheReportHasTheCycleThatWasFoundFirst(t *testing.T) {
	const n = 50
	var history strings.Builder
	for i := range n {
		fmt.Fprintf(&history, "%d 1-9 read k%[1]d nil, append k%d 1\n", i, (i+1)%n)
	}
	history.WriteString("50 2-9 read x nil, append y 1\n51 2-9 read y nil, append x 1")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for ctx, want := range map[context.Context]int{t.Context(): 2, ended: n} {
		r, err := Check(ctx, parse(t, history.String()))
		if err != nil {
			t.Fatal(err)
		}
		if a, _ := r.Violation(StrictSerializable); a.Name != "G2-item" || len(a.Cycle) != want {
			t.Errorf("the context has the error %v: the anomaly is %q with %d steps, want G2-item with %d", ctx.Err(), a.Name, len(a.Cycle), want)
		}
	}
}

func TestATimeLimitChangesAVerdictOnlyToUndecided(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for seed := range uint64(1000) {
		h := &History{}
		txns := smallHistory(rand.New(rand.NewPCG(seed, 4)), seed%2 == 0)
		for _, txn := range txns {
			if err := h.Add(txn); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		early, err := Check(ended, h)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		full := checked(t, seed, txns)
		for l := range allLevels {
			if v := early.Verdict(l); v != Undecided && v != full.Verdict(l) {
				t.Fatalf("seed %d: %v is %v at the time limit, and %v without one", seed, l, v, full.Verdict(l))
			}
		}
	}
}

func TestTheStrongestLevelIsOnlyALowerBoundIfTheSearchEndedEarly(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	r, err := Check(ended, parse(t, `
		1 1-9 write x 1
		2 1-9 write x 2
		3 1-9 read x 1`))
	if want := "read-committed; the search ended before it decided consistent-view"; err != nil || r.Strongest() != want {
		t.Errorf("the strongest level is %q, want %q (%v)", r.Strongest(), want, err)
	}
}

func TestTheReadsOfListsProveEachStepOfACycle(t *testing.T) {
	steps := 0
	for seed := range uint64(10_000) {
		txns := smallHistory(rand.New(rand.NewPCG(seed, 3)), false)
		r := checked(t, seed, txns)
		for l := range allLevels {
			if _, named := r.Violation(l); named != (r.Verdict(l) == Fail) {
				t.Fatalf("seed %d: %v is %v, but the anomalies are %v", seed, l, r.Verdict(l), r.Anomalies)
			}
		}
		for _, a := range r.Anomalies {
			for i, s := range a.Cycle {
				steps++
				if s.To != a.Cycle[(i+1)%len(a.Cycle)].From || !possible(txns, s) {
					t.Fatalf("seed %d: %+v does not show the step %+v of %v", seed, txns, s, a)
				}
			}
		}
	}
	if steps < 5000 {
		t.Errorf("the cycles had only %d steps, so the test says little", steps)
	}
}

func checked(t *testing.T, seed uint64, txns []Transaction) *Report {
	t.Helper()
	h := &History{}
	for _, txn := range txns {
		if err := h.Add(txn); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
	r, err := Check(t.Context(), h)
	if err != nil {
		t.Fatalf("seed %d: %v", seed, err)
	}
	return r
}

// possible reports whether the transactions show a step. Two appends that no read contains may have either order.
func possible(txns []Transaction, s Step) bool {
	const unread = math.MaxInt
	from, to := txns[s.From], txns[s.To]
	position := func(o Operation) int { // of an append
		for _, txn := range txns {
			for _, read := range txn.Operations {
				if i := slices.Index(read.List, o.Value); i >= 0 && txn.Outcome == Committed {
					return i
				}
			}
		}
		return unread
	}
	if s.Dependency >= process {
		return from.Outcome == Committed && from.Return < to.Call && (s.Dependency == realTime || from.Process == to.Process)
	}
	for _, a := range from.Operations {
		for _, b := range to.Operations {
			switch {
			case a.Key != s.Key || b.Key != s.Key:
			case s.Dependency == ww && a.Kind == Append && b.Kind == Append && position(a) <= position(b),
				s.Dependency == wr && a.Kind == Append && b.Kind != Append && to.Outcome == Committed && position(a) < len(b.List),
				s.Dependency == rw && a.Kind != Append && b.Kind == Append && from.Outcome == Committed && position(b) >= len(a.List):
				return true
			}
		}
	}
	return false
}
