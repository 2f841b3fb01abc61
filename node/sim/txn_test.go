package sim

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/linearizability"
	"raftlab/node/internal/driver"
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// txnSeeds is the number of runs in which a planted bug must show its anomaly.
const txnSeeds = 10

// txnWorld returns a cluster whose clients send only transactions. All nodes are killed again and again, and restart from snapshots.
func txnWorld(t *testing.T, seed uint64) *world {
	p, err := ParsePlan(smallPlan)
	if err != nil {
		t.Fatal(err)
	}
	p.Seed, p.Clients, p.Ops, p.Txns, p.Snapshot, p.Until, p.Faults = seed, 4, 300, 1, 3, 2*time.Second, nil
	for at := 400 * time.Millisecond; at < p.Until; at += 400 * time.Millisecond {
		for who := 1; who <= p.Members; who++ {
			p.Faults = append(p.Faults, Fault{At: at, Kind: Kill, Who: who, For: 10 * time.Millisecond})
		}
	}
	return newWorld(p, Options{})
}

// findAnomaly runs a cluster, and returns the first check that failed and the anomaly in the answers to the clients. The checks that look into
// the nodes often fail before a client can notice a bug, so the run continues after them.
func findAnomaly(w *world) (check, named string) {
	w.begin()
	for !w.clock.over && w.clock.now < w.plan.Until {
		if w.loop(); w.failure != nil {
			check, w.failure = cmp.Or(check, w.failure.Check), nil
		}
	}
	if w.history.checkTransactions(); w.failure != nil {
		check, named = cmp.Or(check, w.failure.Check), w.failure.Message
	}
	return check, named
}

func TestTransactionsShowNoAnomalyAcrossRestarts(t *testing.T) {
	for seed := range uint64(3) {
		w := txnWorld(t, seed)
		if check, named := findAnomaly(w); check != "" || !w.marks["transactions-checked"] || !w.marks["restored-state-checked"] {
			t.Errorf("seed %d: the failed check is %q and the anomaly %q; want none, and checked transactions and snapshots", seed, check, named)
		}
	}
}

func TestPlantedBugsInTransactionsAreFoundAndNamed(t *testing.T) {
	testenv.Long(t)
	for _, c := range []struct {
		bug, check, anomaly string
		plant               func(*world)
	}{
		{"a read from local memory", "stale", "read your writes (G-single-process)", func(w *world) { w.server.handler = readLocally }},
		{"conditions checked before the log", "transactions", "lost update (G-single)", func(w *world) {
			w.server.handler = func(m *node, x *call, back func(answer)) bool { return checkConditionsEarly(w.server, m, x, back) }
		}},
		{"half a transaction after a restart", "ledger", "read skew (G-single)", restoreHalves},
	} {
		t.Run(c.bug, func(t *testing.T) {
			var found []string
			for seed := range uint64(txnSeeds) {
				w := txnWorld(t, seed)
				c.plant(w)
				check, named := findAnomaly(w)
				if found = append(found, named); check == c.check && strings.HasPrefix(named, c.anomaly) {
					return
				}
			}
			t.Errorf("no seed below %d failed the check %s and showed a %s; the anomalies are %q", txnSeeds, c.check, c.anomaly, found)
		})
	}
}

// readLocally is the mutant txn-local-read.
func readLocally(m *node, x *call, back func(answer)) bool {
	if x.kind != linearizability.Get {
		return false
	}
	result, _ := m.store.Read(x.txn)
	back(answer{Result: result})
	return true
}

// checkConditionsEarly is the mutant txn-conditions-checked-early.
func checkConditionsEarly(s *server, m *node, x *call, back func(answer)) bool {
	if r, _ := m.store.Read(&kv.Txn{If: x.txn.If}); !r.Done || x.kind == linearizability.Get || m.raft.Role() != raft.Leader {
		return false
	}
	s.propose(m, encoded(&kv.Txn{Then: x.txn.Then}), func(a driver.Applied, err error) {
		result, _ := a.Result.(kv.Result)
		back(answer{Result: result, err: err})
	})
	return true
}

// restoreHalves is the mutant txn-half-restored: a node that has restarted keeps only one key for each log index.
func restoreHalves(w *world) {
	var seen [slotsMax]uint32
	w.repeat(time.Millisecond, func() {
		for _, m := range w.cluster.nodes {
			if !m.up || m.life == seen[m.slot] {
				continue
			}
			seen[m.slot] = m.life
			items, half := listAll(m.store), kv.New()
			slices.SortStableFunc(items, func(a, b kv.Entry) int { return cmp.Compare(a.Item.ModIndex, b.Item.ModIndex) })
			for _, e := range items {
				if at := e.Item.ModIndex; at > half.Applied() {
					half.SkipTo(at - 1)
					half.Apply(raft.Entry{Index: at, Data: encoded(kv.Command{Op: kv.Put, Key: e.Key, Value: e.Item.Value, ContentType: e.Item.ContentType})})
				}
			}
			half.SkipTo(m.store.Applied())
			var snapshot bytes.Buffer
			if err := cmp.Or(half.Freeze()(&snapshot), m.store.Restore(&snapshot)); err != nil {
				panic(err)
			}
		}
	})
}
