package transactions

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"raftlab/internal/testenv"
)

// store is a database in memory that keeps all versions. Each transaction runs at a random moment between its call and its return.
type store struct {
	lists    bool // lists instead of registers
	snapshot bool // transactions read one snapshot, and the first of two writers of a key wins; otherwise they run one after another
	stale    int  // one of so many transactions only reads, and sees an old state; 0 for none
}

type version struct {
	commit int
	value  int64
	list   []int64
}

// running is a transaction of a client.
type running struct {
	Transaction
	snapshot int
	stage    int // 0 called, 1 executed, 2 committed or aborted
	writes   map[string]version
}

type run struct {
	store
	r        *rand.Rand
	versions map[string][]version
	commits  int
	values   int64
	firstKey int
}

func (s store) history(t *testing.T, transactions int, seed uint64) *History {
	t.Helper()
	run := &run{store: s, r: rand.New(rand.NewPCG(seed, 2)), versions: map[string][]version{}}
	h := &History{}
	clients := make([]*running, 10)
	for step := int64(0); h.Len() < transactions; step++ {
		i := run.r.IntN(len(clients))
		c := clients[i]
		switch {
		case c == nil:
			clients[i] = &running{Transaction: Transaction{ID: step, Process: int64(i), Call: step, Outcome: Committed}, writes: map[string]version{}}
		case c.stage == 0:
			run.execute(c)
			if c.stage = 1; !s.snapshot {
				run.commit(c)
			}
		case c.stage == 1:
			run.commit(c)
		default:
			c.Return, clients[i] = step, nil
			if err := h.Add(c.Transaction); err != nil {
				t.Fatal(err)
			}
			run.firstKey = h.Len() / 15
		}
	}
	for _, c := range clients {
		if c != nil {
			c.Outcome = Unknown
			if err := h.Add(c.Transaction); err != nil {
				t.Fatal(err)
			}
		}
	}
	return h
}

func (run *run) at(key string, snapshot int) version {
	versions := run.versions[key]
	for _, version := range slices.Backward(versions) {
		if version.commit <= snapshot {
			return version
		}
	}
	return version{}
}

func (run *run) execute(c *running) {
	c.snapshot = run.commits
	stale := run.stale > 0 && run.r.IntN(run.stale) == 0
	if stale {
		c.snapshot = max(0, run.commits-20)
	}
	for range 1 + run.r.IntN(4) {
		o := Operation{Key: fmt.Sprint("k", run.firstKey+run.r.IntN(10)), Kind: ReadEmpty}
		now, own := c.writes[o.Key]
		if !own {
			now = run.at(o.Key, c.snapshot)
		}
		switch {
		case !stale && run.r.IntN(2) == 0:
			run.values++
			o.Kind, o.Value = Write, run.values
			if run.lists {
				o.Kind = Append
			}
			c.writes[o.Key] = version{value: o.Value, list: append(now.list[:len(now.list):len(now.list)], o.Value)}
		case now.value == 0:
		case run.lists:
			o.Kind, o.List = ReadList, now.list
		default:
			o.Kind, o.Value = ReadValue, now.value
		}
		c.Operations = append(c.Operations, o)
	}
}

func (run *run) commit(c *running) {
	c.stage = 2
	for key := range c.writes {
		if run.at(key, run.commits).commit > c.snapshot {
			c.Outcome = Aborted
			return
		}
	}
	run.commits++
	for key, written := range c.writes {
		written.commit = run.commits
		run.versions[key] = append(run.versions[key], written)
	}
}

func TestCheckerNamesTheLevelThatAStoreKeeps(t *testing.T) {
	for _, c := range []struct {
		about string
		store store
		holds string
	}{
		{"serial execution", store{}, "serializable serializable serializable"},
		{"snapshots", store{snapshot: true}, "snapshot-isolation snapshot-isolation snapshot-isolation"},
		{"serial execution with reads of an old state", store{stale: 100}, "serializable read-committed read-committed"},
	} {
		for _, c.store.lists = range []bool{true, false} {
			for seed := range uint64(3) {
				r, err := Check(t.Context(), c.store.history(t, 1500, seed))
				if err != nil || holds(r) != c.holds {
					t.Errorf("%s, lists=%t, seed %d: holds %s, not %s (%v)", c.about, c.store.lists, seed, holds(r), c.holds, err)
				}
			}
		}
	}
}

func TestRealTimeProvesAStaleReadWithoutASearch(t *testing.T) {
	h := store{}.history(t, 300, 1)
	for i, o := range []Operation{{Kind: Write, Value: 1}, {Kind: Write, Value: 2}, {Kind: ReadValue, Value: 1}} {
		o.Key = "x"
		at := int64(1_000_000 + 10*i)
		if err := h.Add(Transaction{ID: at, Process: at, Call: at, Return: at + 1, Outcome: Committed, Operations: []Operation{o}}); err != nil {
			t.Fatal(err)
		}
	}
	noTime, cancel := context.WithCancel(t.Context())
	cancel()
	r, err := Check(noTime, h)
	if err != nil {
		t.Fatal(err)
	}
	if a, _ := r.Violation(StrictSerializable); r.Verdict(StrictSerializable) != Fail || a.Name != "G-single-realtime" || len(a.Cycle) != 2 {
		t.Errorf("the verdict is %s with the anomaly %+v, want FAIL because of the last read", r.Verdict(StrictSerializable), a)
	}
}

// The allocated bytes stand for the time, because they do not depend on the machine.
func TestTenTimesTheTransactionsOnRegistersCostAtMostFifteenTimesAsMuch(t *testing.T) {
	testenv.Long(t)
	allocated := func(transactions int) uint64 {
		h := store{}.history(t, transactions, 1)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if r, err := Check(t.Context(), h); err != nil || r.Verdict(StrictSerializable) != Pass {
			t.Fatalf("%d transactions do not pass: %v", transactions, err)
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	if small, large := allocated(6000), allocated(60_000); large > 15*small {
		t.Errorf("the check allocates %d bytes for 6,000 transactions, and %d for 60,000", small, large)
	}
}
