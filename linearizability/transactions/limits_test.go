package transactions

import (
	"errors"
	"runtime"
	"testing"

	"raftlab/internal/history/memory"
)

var onlyStrict = Limits{Needed: []Level{StrictSerializable}}

// addStaleRead appends two writes of one process, and its read of the first one.
func addStaleRead(t *testing.T, h *History) {
	t.Helper()
	for i, o := range []Operation{{Kind: Write, Value: 1}, {Kind: Write, Value: 2}, {Kind: ReadValue, Value: 1}} {
		o.Key = "x"
		at := int64(10_000_000 + 10*i)
		if err := h.Add(Transaction{ID: at, Process: -1, Call: at, Return: at + 1, Outcome: Committed, Operations: []Operation{o}}); err != nil {
			t.Fatal(err)
		}
	}
}

// The allocated bytes stand for the time, because they do not depend on the machine.
func TestOneStaleReadCostsAtMostThreeTimesTheCorrectHistory(t *testing.T) {
	h := store{}.history(t, 20_000, 4)
	check := func() (*Report, uint64) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		r, err := onlyStrict.Check(t.Context(), h)
		if err != nil {
			t.Fatal(err)
		}
		runtime.ReadMemStats(&after)
		return r, after.TotalAlloc - before.TotalAlloc
	}

	_, correct := check()
	addStaleRead(t, h)
	r, wrong := check()
	if wrong > 3*correct {
		t.Errorf("the check allocates %d bytes for the correct history, and %d with a stale read", correct, wrong)
	}
	if holds(r) != "serializable read-committed read-committed" || len(r.Undecided()) > 0 {
		t.Errorf("the strongest level is %q", r.Strongest())
	}
}

func TestOnlyALevelThatIsNotNeededGetsTheSmallBudget(t *testing.T) {
	serializable := Level{Serializable, Plain}
	j := judge{versions: &versions{h: &History{}}, r: &Report{}, limits: Limits{Needed: []Level{serializable}}}
	if j.budgetOf(StrictSerializable).steps != searchSteps {
		t.Error("a level that can decide the needed one has the small budget")
	}
	j.set(serializable, Fail)
	if j.budgetOf(Level{SnapshotIsolation, Plain}).steps != extraSteps || j.budgetOf(Level{ReadCommitted, Plain}).steps != searchSteps {
		t.Error("after the verdict, snapshot isolation must have the small budget, and read committed the whole one")
	}
}

func TestASearchThatExceedsItsMemoryIsUndecided(t *testing.T) {
	r, err := Limits{MemoryBytes: 1}.Check(t.Context(), store{}.history(t, 1500, 1))
	if err != nil {
		t.Fatal(err)
	}
	if r.Verdict(StrictSerializable) != Undecided || len(r.Breaks()) > 0 || !errors.Is(r.OutOfMemory(), memory.ErrNoRoom) {
		t.Errorf("the strongest level is %q, with the error %v; want an undecided one for lack of memory", r.Strongest(), r.OutOfMemory())
	}
}
