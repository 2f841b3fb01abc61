package sim

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/linearizability"
	"raftlab/node/internal/driver"
	"raftlab/node/internal/format"
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// violation is a test case that violates one rule during a run. The check with the name `check` must then fail, with a message
// that contains `text`.
type violation struct {
	name, check, text string
	violate           func(*world)
}

// run plants the violation in a small cluster, and returns the failure of the run.
func (v violation) run(t *testing.T) *Failure {
	w := smallWorld(t)
	if v.check == "ledger" || v.check == "stale" {
		w.machine(0).Apply(put(1, "one", ""))
	}
	v.violate(w)
	if w.failure == nil {
		w.runToEnd()
	}
	return w.failure
}

// duringRun returns a function that calls `violate` as soon as a leader has committed more than ten entries.
func duringRun(violate func(*world, *node)) func(*world) {
	return func(w *world) {
		w.laterWhen(100*time.Millisecond, func() bool {
			leader := w.cluster.leader()
			return leader != nil && leader.raft.Committed() > 10 && !leader.writing
		}, func() { violate(w, w.cluster.leader()) })
	}
}

// healed returns a function that waits for the end of all faults, heals all nodes, and then calls `violate`.
func healed(violate func(*world)) func(*world) {
	return func(w *world) {
		w.clock.later(w.plan.Until+2*time.Millisecond, func() {
			w.cluster.core = slices.Clone(w.cluster.nodes)
			clear(w.network.cut[:])
			clear(w.network.clientCut[:])
			for _, m := range w.cluster.nodes {
				m.stopped, m.stuckTill = false, 0
				m.start()
			}
			violate(w)
		})
	}
}

// quiet is like healed, but calls `violate` only after all client calls have ended.
func quiet(violate func(*world, *node)) func(*world) {
	return healed(func(w *world) {
		w.laterWhen(0, func() bool {
			return w.cluster.leader() != nil && w.workload.served() && !slices.ContainsFunc(w.workload.clients, func(c *client) bool { return c.busy })
		}, func() { violate(w, w.cluster.leader()) })
	})
}

// atEnd returns a function that waits for the end of all faults, and then passes the recorded answer of a read to `change`. The
// key of this read existed.
func atEnd(change func(*answer)) func(*world) {
	return func(w *world) {
		w.clock.later(w.plan.Until, func() {
			i := slices.IndexFunc(w.history.calls, func(c *call) bool { return c.kind == linearizability.Get && c.answer.Existed })
			change(&w.history.calls[i].answer)
		})
	}
}

func (w *world) laterWhen(after time.Duration, condition func() bool, do func()) {
	w.clock.later(after, func() {
		if condition() {
			do()
			return
		}
		w.laterWhen(100*time.Microsecond, condition, do)
	})
}

func (w *world) repeat(every time.Duration, do func()) {
	do()
	w.clock.later(every, func() { w.repeat(every, do) })
}

func (w *world) other(than *node) *node { return w.cluster.nodes[(than.slot+1)%len(w.cluster.nodes)] }

// machine returns an empty state machine for a node.
func (w *world) machine(slot int) replica {
	r := w.cluster.nodes[slot].replica()
	r.Store = kv.New()
	return r
}

func put(index raft.Index, value, idempotencyKey string) raft.Entry {
	return putSince(index, value, idempotencyKey, 0)
}

func putSince(index raft.Index, value, idempotencyKey string, since raft.Index) raft.Entry {
	command := kv.Command{Op: kv.Put, Key: "k", Value: []byte(value), IdempotencyKey: idempotencyKey, Since: since}
	return raft.Entry{Term: 1, Index: index, Data: encoded(command)}
}

// Before each of these violations, the first node has applied entry 1, which writes "one" to the key k.
var ledgerViolations = []violation{
	{"two nodes apply entries of different terms at the same index", "ledger", "another node applied an entry of term 1", func(w *world) {
		other := put(1, "one", "")
		other.Term = 2
		w.machine(1).Apply(other)
	}},
	{"one entry has different results on two nodes", "ledger", "but another node had", func(w *world) {
		w.ledger.checkApplied(w.cluster.nodes[1].replica(), put(1, "one", ""), kv.Result{Index: 1, Term: 1}, w.ledger.agreed[1].hash)
	}},
	{"two nodes apply different entries at the same index", "ledger", "but another node had", func(w *world) {
		w.machine(1).Apply(put(1, "two", ""))
	}},
	{"a repeated request is applied twice", "ledger", "a second time", func(w *world) {
		first, forgetful := w.machine(0), w.machine(0)
		first.Store.Apply(put(1, "one", ""))
		first.Apply(put(2, "two", "once"))
		forgetful.Store.Apply(put(1, "one", ""))
		forgetful.Store.Apply(put(2, "two", ""))
		forgetful.Apply(put(3, "two", "once"))
	}},
	{"an idempotency key is remembered for too long", "ledger", "expected", func(w *world) {
		*w.ledger = *newLedger(w.env)
		w.ledger.model.keysMax = 1
		store := w.machine(0)
		for i, key := range []string{"a", "b", "a"} {
			store.Apply(put(raft.Index(i+1), "one", key))
		}
	}},
	{"an entry is skipped", "ledger", "no node has applied", func(w *world) {
		w.ledger.checkApplied(w.cluster.nodes[0].replica(), put(5, "one", ""), kv.Result{}, 1)
	}},
	{"a restored snapshot has a state that no other node had", "ledger", "restored a snapshot", func(w *world) {
		w.ledger.checkRestored(w.cluster.nodes[1].id, 1, 99)
	}},
	{"a node with an old release gets an entry of a newer format level", "formats", "needs format level 2", func(w *world) {
		w.cluster.nodes[0].level = format.First
		w.machine(0).Apply(putSince(1, "two", "once", 1))
	}},
	{"an entry cannot be decoded as a command", "ledger", "cannot be decoded", func(w *world) {
		w.ledger.checkApplied(w.cluster.nodes[0].replica(), raft.Entry{Index: 2, Term: 1, Data: []byte{255}}, kv.Result{}, 1)
	}},
	{"a repeated write with Idempotency-Since is executed twice", "ledger", "at entry 2 and at entry 3", func(w *world) {
		first, forgetful := w.machine(0), w.machine(0)
		first.Store.Apply(put(1, "one", ""))
		first.Apply(putSince(2, "two", "once", 1))
		forgetful.Store.Apply(put(1, "one", ""))
		forgetful.Store.Apply(put(2, "two", ""))
		forgetful.Apply(putSince(3, "two", "once", 1))
	}},
	{"a node executes a write although the store may have forgotten its idempotency key", "ledger", "expected {", func(w *world) {
		w.ledger.model.keysMax = 1
		remembersMore := w.machine(0)
		remembersMore.Store.Apply(put(1, "one", ""))
		remembersMore.Apply(putSince(2, "two", "twice", 1))
		remembersMore.Apply(putSince(3, "three", "thrice", 2))
		remembersMore.Apply(putSince(4, "four", "once", 1))
	}},
	{"a read returns a state that is older than the committed state at the start of the read", "stale", "was committed before", func(w *world) {
		w.ledger.checkAnswer(&call{id: 1, kind: linearizability.Get, key: "k", floor: 2}, answer{Result: kv.Result{Index: 1, Existed: true}, value: "one"})
	}},
	{"a read gets a read index below the commit index at the start of the read", "stale", "got the read index 4", func(w *world) {
		w.server.checkReadIndex(w.cluster.nodes[0], &call{id: 1}, 4, 5)
	}},
	{"a write gets an index that was committed before the write began", "stale", "wrote entry", func(w *world) {
		w.ledger.checkAnswer(&call{id: 1, kind: linearizability.Put, key: "k", value: "one", attempt: 1, floor: 2}, answer{Result: kv.Result{Index: 1}})
	}},
	{"a read returns a value that was never written", "ledger", "expected", func(w *world) {
		w.ledger.checkAnswer(&call{id: 1, kind: linearizability.Get, key: "k"}, answer{Result: kv.Result{Index: 1, Existed: true}, value: "two"})
	}},
	{"a node acknowledges a write that no node has applied", "ledger", "no node has applied more", func(w *world) {
		w.ledger.checkAnswer(&call{id: 1, kind: linearizability.Put, key: "k", value: "v"}, answer{Result: kv.Result{Index: 7}})
	}},
	{"the reply to a write names the entry of a different write", "ledger", "which wrote", func(w *world) {
		w.ledger.checkAnswer(&call{id: 1, kind: linearizability.Put, key: "k", value: "two", attempt: 2}, answer{Result: kv.Result{Index: 1}})
	}},
	{"a failed write takes effect later", "ledger", "contains its write", func(w *world) {
		w.ledger.rejectWrite(&call{id: 3, key: "k", value: "two"})
		store := w.machine(0)
		store.Store.Apply(put(1, "one", ""))
		store.Apply(put(2, "two", ""))
	}},
	{"a client is told that a successful write failed", "ledger", "contains its write", func(w *world) {
		c := w.workload.clients[0]
		w.workload.end(&call{id: 3, client: c, use: w.workload.keys[0], kind: linearizability.Put, key: "k", value: "one"}, linearizability.Failed)
	}},
	{"a node reports that a committed command certainly failed", "ledger", "definitely failed", func(w *world) {
		command := put(2, "two", "").Data
		w.server.propose(w.cluster.nodes[0], command, func(driver.Applied, error) {})
		w.machine(0).Store.Apply(put(1, "one", ""))
		w.ledger.checkApplied(w.cluster.nodes[0].replica(), put(2, "two", ""), kv.Result{Index: 2, Term: 1, Done: true, Existed: true, Current: 2}, 1)
		w.ledger.endProposal(command)
	}},
	{"a node reports that a command certainly failed, but a log still has it", "ledger", "can still commit it", func(w *world) {
		first, _ := w.cluster.nodes[0].raft.EntryAt(1) // at the start, no entry is committed yet
		w.monitor.checkRefused(w.cluster.nodes[0], first.Data)
	}},
	{"a node would refuse a delete on a full disk", "ledger", "refuse the delete", func(w *world) {
		w.server.checkAddsData(w.cluster.nodes[0], &call{id: 1, kind: linearizability.Delete})
	}},
	{"a node executes only one step of a transaction", "ledger", "expected", func(w *world) {
		t := &kv.Txn{Then: []kv.Step{{Op: kv.Put, Key: "a"}, {Op: kv.Put, Key: "b"}}}
		half := kv.New()
		half.Apply(put(1, "one", ""))
		t.Then = t.Then[:1]
		result := half.Apply(raft.Entry{Index: 2, Term: 1, Data: encoded(t)}).(kv.Result)
		t.Then = t.Then[:2]
		w.ledger.checkApplied(w.cluster.nodes[0].replica(), raft.Entry{Index: 2, Term: 1, Data: encoded(t)}, result, half.Hash())
	}},
	{"a transaction reads a value that was never written", "ledger", "the transaction 1 returned", func(w *world) {
		read := &kv.Txn{Then: []kv.Step{{Op: kv.Get, Key: "k"}}}
		got := kv.Result{Index: 1, Term: 1, Done: true, Txn: &kv.TxnResult{Steps: []kv.StepResult{{Existed: true, ModIndex: 1, Value: []byte("two")}}}}
		w.ledger.checkAnswer(&call{id: 1, kind: linearizability.Get, txn: read}, answer{Result: got})
	}},
	{"a list lacks a key", "ledger", "listed 0 keys", func(w *world) {
		w.ledger.checkList(w.cluster.nodes[0].id, nil, 1)
	}},
	{"a list contains a wrong value", "ledger", "listed key", func(w *world) {
		w.ledger.checkList(w.cluster.nodes[0].id, []kv.Entry{{Key: "k", Item: &kv.Item{Value: []byte("two"), ModIndex: 1}}}, 1)
	}},
}

var historyViolations = []violation{
	{"a client gets a value that the key did not have", "linearizability", "", atEnd(func(a *answer) { a.value = "never written" })},
	{"a client gets a value with the version of another value", "log-order", "unique-index", atEnd(func(a *answer) { a.Current++ })},
	{"two clients get different terms for one index", "log-order", "one-term", atEnd(func(a *answer) { a.Term += 1000 })},
	{"a transaction misses the writes of earlier ones", "transactions", "G", func(w *world) {
		w.plan.Txns = 0.8
		w.clock.later(w.plan.Until, func() {
			for _, x := range slices.Backward(w.history.calls) {
				if x.txn == nil || !x.judged || x.answer.Txn == nil || !slices.ContainsFunc(x.answer.Txn.Steps, func(r kv.StepResult) bool { return len(r.Value) > 0 }) {
					continue
				}
				x.answer.Txn = &kv.TxnResult{Failed: x.answer.Txn.Failed, Steps: make([]kv.StepResult, len(x.answer.Txn.Steps))}
				return
			}
		})
	}},
	{"a log lacks an acknowledged write", "log-order", "log-complete", func(w *world) {
		w.clock.later(w.plan.Until, func() {
			for i := range w.ledger.agreed {
				w.ledger.agreed[i].result.Repeat = true
			}
		})
	}},
	{"two operations in the history have the same id", "simulator", "has no verdict", func(w *world) {
		get := &call{id: 1, client: w.workload.clients[0], kind: linearizability.Get, key: "k", judged: true}
		w.history.calls = append(w.history.calls, get, get)
		w.history.check()
	}},
	{"the log order check gets two operations with the same id", "simulator", "has no verdict", func(w *world) {
		get := (&call{id: 1, client: w.workload.clients[0], kind: linearizability.Get, key: "k"}).operation()
		w.history.checkLogOrder([]linearizability.Operation{get, get})
	}},
}

var livenessViolations = []violation{
	{"the healed nodes cannot exchange messages", "liveness", "no leader was elected", func(w *world) {
		w.clock.later(w.plan.Until+2*time.Millisecond, func() { w.network.cutAll(func(int, int) bool { return true }, 1) })
	}},
	{"one healed node is cut off", "liveness", "does not follow the leader", healed(func(w *world) {
		alone := w.other(w.cluster.leader())
		w.network.cutAll(func(from, to int) bool { return from == alone.slot || to == alone.slot }, 1)
	})},
	{"clients get no answers", "liveness", "clients got too few responses", healed(func(w *world) {
		for i := range w.network.clientCut {
			w.network.clientCut[i] = 1
		}
	})},
	{"the leader has not committed an acknowledged entry", "liveness", "acknowledged", healed(func(w *world) { w.history.acknowledged = 1 << 40 })},
	{"a healed node is down", "liveness", "is down", healed(func(w *world) {
		m := w.other(w.cluster.leader())
		m.crash(true)
		m.stopped = true
	})},
	{"elections did not stop", "liveness", "elections did not stop", healed(func(w *world) {
		alone := w.other(w.cluster.leader()) // this node receives no messages, so that the run does not end at once
		w.liveness.rest = deaf
		w.cluster.core = []*node{w.cluster.leader(), w.other(alone)}
		w.network.cutAll(func(_, to int) bool { return to == alone.slot }, 1)
		w.repeat(2*w.plan.electionTimeout(), func() {
			if m := w.cluster.leader(); m != nil && w.clock.now < w.liveness.until-2*w.plan.electionTimeout() { // no new term near the end, so that the run ends with a leader
				w.transport.send(alone, &raft.Message{Type: raft.MsgAppendReply, Cluster: clusterID, From: alone.id, To: m.id, Term: m.term + 1, Reject: true})
			}
		})
	})},
	{"the states of a healed node and the leader differ", "liveness", "different states", quiet(func(w *world, m *node) {
		w.other(m).store = kv.New()
	})},
	{"the leader cannot commit its entries", "liveness", "uncommitted or unapplied", quiet(func(w *world, m *node) {
		for _, other := range w.cluster.nodes {
			if other != m { // the other nodes still reply, but their disks hang
				other.stuckTill = w.liveness.until + time.Second
			}
		}
		w.workload.addWrites(m, 1)
	})},
	{"the configuration has an old address of a healed node", "liveness", "an old address", beforeEachProgressCheck(func(w *world) {
		w.cluster.nodes[0].address += "x"
	})},
	{"a node on an older copy of its disk never becomes a normal voter again", "liveness", "still does not count", beforeEachProgressCheck(func(w *world) {
		if m := w.cluster.leader(); m != nil {
			restored := w.other(m)
			restored.crash(false)
			if err := markCopied(restored.fs.Mem, 1); err != nil { // a new first term at each start would prevent a stable leader
				panic(err)
			}
			restored.start()
		}
	})},
	{"a healed node never has all committed entries", "liveness", "does not report that it has caught up", quiet(func(w *world, m *node) {
		late := w.other(m)
		w.laterWhen(0, func() bool { return w.other(late).raft.Applied() == m.raft.Committed() }, func() {
			w.plan.Apply = time.Hour
			late.crashFor(false, time.Millisecond)
		})
	})},
	{"a healed node never answers a request", "liveness", "has not answered", healed(func(w *world) { w.cluster.leader().unanswered++ })},
	{"a healed node takes no snapshot after many entries", "liveness", "does not take a new snapshot", healed(func(w *world) { w.plan.Snapshot = 10 })},
	{"a healed node takes no snapshot after many bytes", "liveness", "does not take a new snapshot", healed(func(w *world) { w.plan.SnapshotBytes = 100 })},
	{"a learner is never promoted", "liveness", "was not promoted", beforeEachProgressCheck(func(w *world) {
		if m := w.cluster.leader(); m != nil {
			m.config.Members = slices.Clone(m.config.Members)
			m.config.Members[w.other(m).slot].Learner = true
		}
	})},
	{"no event is left in the queue", "simulator", "no event is left", duringRun(func(w *world, _ *node) { w.clock.queue = nil })},
}

func beforeEachProgressCheck(violate func(*world)) func(*world) {
	return healed(func(w *world) {
		w.clock.later(w.workload.healed.since+liveEvery-w.clock.now-1, func() { w.repeat(liveEvery, func() { violate(w) }) })
	})
}

func TestEachCheckFindsItsViolation(t *testing.T) {
	testenv.Long(t)
	for _, v := range slices.Concat(ledgerViolations, membershipViolations, messageViolations, diskViolations, historyViolations, livenessViolations, keyViolations) {
		t.Run(v.name, func(t *testing.T) {
			if f := v.run(t); f == nil || f.Check != v.check || !strings.Contains(f.Message, v.text) {
				t.Fatalf("the run ended with %v; want a failure of the check %s with a message that contains %q", f, v.check, v.text)
			}
		})
	}
}

func TestARunWithoutAViolationPassesAllChecks(t *testing.T) {
	w := smallWorld(t)
	if w.runToEnd(); w.failure != nil {
		t.Fatalf("a run without a planted violation failed: %v", w.failure)
	}
}

func smallWorld(t *testing.T) *world {
	t.Helper()
	p, err := ParsePlan(smallPlan)
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(p, Options{})
	w.begin()
	return w
}
