package sim

import (
	"errors"
	"fmt"
	"time"

	"raftlab/linearizability"
	"raftlab/node/internal/driver"
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// healedPatience is the minimum timeout of a client request after the end of all faults. With a shorter timeout, a slow cluster
// would mostly handle requests for which no client waits any more. With a longer timeout, clients would lose too much time when
// they call removed nodes.
const healedPatience = time.Second

func (w *world) clientLatency() time.Duration {
	if w.plan.Near {
		return 0
	}
	return w.network.latency(w)
}

// answer is the reply of a node to a client. In the reply to a read, Index and Term are those of the last applied entry. Existed
// means that the key exists, and Current is the version of the key.
type answer struct {
	kv.Result
	value  string
	err    error   // the reason why the node returned no result
	toward raft.ID // if err is errNotHere: the leader that this node knows
}

func (a answer) refused(why error) bool { return errors.Is(a.Err, why) }

var errNotHere = errors.New("sim: this node is not the leader")
var errRefused = errors.New("sim: connection refused")

// request simulates the HTTP server of a node. It passes the request of a client to the driver, and later passes the answer to the
// callback.
func (w *world) request(m *simNode, x *call, back func(answer)) {
	if !m.up {
		back(answer{err: errRefused})
		return
	}
	if w.options.handler != nil && w.options.handler(w, m, x, back) {
		return
	}
	life := m.life
	if x.kind == linearizability.Get {
		floor := w.watch.Committed()
		m.inbox.Reads = append(m.inbox.Reads, once(w, m, func(granted raft.Index, err error) {
			if m.life != life || !m.up || m.store.Unloaded(kv.Position{Index: m.store.Applied()}) {
				return
			}
			if err != nil {
				back(answer{err: err})
				return
			}
			w.checkReadIndex(m, x, granted, floor)
			if x.txn != nil {
				result, _ := m.store.Read(x.txn)
				back(answer{Result: result})
				return
			}
			item, ok, at := m.store.Get(x.key)
			if x.list {
				w.checkList(m, m.list(), at.Index)
			}
			if m.role != raft.Leader {
				w.mark("read-at-a-follower")
			}
			back(answer{Result: kv.Result{Index: at.Index, Term: at.Term, Existed: ok, Current: item.ModIndex}, value: string(item.Value)})
		}))
		w.scheduleWake(m)
		return
	}
	if r := m.raft(); r.Role() != raft.Leader {
		back(answer{err: errNotHere, toward: r.Leader()})
		return
	}
	if m.store.AddsData(x.data) {
		w.checkAddsData(m, x)
		if m.full {
			back(answer{err: driver.ErrDiskFull})
			return
		}
	}
	w.propose(m, x.data, func(a driver.Applied, err error) {
		if err != nil {
			w.checkMemoryRefusal(m, x, err)
			back(answer{err: err})
			return
		}
		back(answer{Result: a.Result.(kv.Result)})
	})
}

// propose passes a command to the driver of a node. If the driver reports that the command certainly failed, no node may
// commit it later. The simulator checks this even if the client no longer waits for the answer.
func (w *world) propose(m *simNode, command []byte, answer func(driver.Applied, error)) {
	w.ledger.proposed[string(command)]++
	m.inbox.Proposals = append(m.inbox.Proposals, driver.Proposal{Command: command, Answer: once(w, m, func(a driver.Applied, err error) {
		if err != nil && !errors.Is(err, driver.ErrUnknown) {
			w.endProposal(command)
			w.laterFor(m, 0, func() { w.checkRefused(m, command) }) // after this event, the simulator knows the new commit index
		}
		answer(a, err)
	})})
	w.scheduleWake(m)
}

// once returns a callback for the driver of a node. The driver must call it exactly once: in production, a second call closes a
// closed channel, and without a call the client waits until its timeout.
func once[T any](w *world, m *simNode, answer func(T, error)) func(T, error) {
	counts, answered := !w.healing, false
	if counts {
		m.unanswered++
	}
	return func(result T, err error) {
		if answered {
			w.fail("answers", "%v answered a request twice; the second answer is %v with the error %v", m.id, result, err)
			return
		}
		if answered = true; counts {
			m.unanswered--
		}
		answer(result, err)
	}
}

func (m *simNode) list() (all []kv.Entry) {
	for after, more := "", true; more; {
		var page []kv.Entry
		if page, more, _ = m.store.List("", after, 2); len(page) > 0 {
			after = page[len(page)-1].Key
		}
		all = append(all, page...)
	}
	return all
}

// openSession gives a call an idempotency key, so that the client can repeat the call. After the cluster has forgotten the key,
// a repeated write may take effect again. If the call also gets the request header Idempotency-Since, the cluster refuses such
// a write.
func (c *client) openSession(x *call) {
	w, rng := c.w, c.w.chance.clients
	x.once = fmt.Sprintf("once-%d", x.id)
	lent := rng.IntN(12) == 0 // sometimes the client wrongly uses the key of another request
	if lent {
		x.once = fmt.Sprintf("once-%d", 1+rng.Int64N(x.id))
		x.unjudged()
	}
	x.since = w.plan.Since > 0 && !lent && rng.Float64() < w.plan.Since
	if w.plan.Remembered > 0 && !x.since { // a repeated write may take effect twice, which the linearizability check would report as a violation
		x.unjudged()
	}
	x.command.IdempotencyKey = x.once
	if x.since {
		x.command.Since = c.seen
	}
}

// outcomeUnknown repeats a call after an attempt that may have taken effect. It ends the call instead if the call has no
// idempotency key or no attempts left.
func (c *client) outcomeUnknown(x *call, k *keyUse) {
	w := c.w
	c.leader = w.randomSlot()
	x.changeToken()
	switch {
	case x.once == "", x.attempt >= attemptsMax && (w.healing || !x.since || x.attempt >= sinceAttemptsMax):
		c.end(x, k, linearizability.Unknown)
	case x.since:
		c.wait(x, k)
	default:
		x.asked = c.leader
		c.try(x, k)
	}
}

const (
	attemptsMax = 6
	// A call with Idempotency-Since has more attempts. During these attempts, the cluster may forget the idempotency key of the
	// call.
	sinceAttemptsMax = 20
	// The pause between two attempts doubles after each attempt, as in the Go client of raftd (node/client).
	waitMin = 20 * time.Millisecond
	waitMax = 500 * time.Millisecond
)

func (c *client) wait(x *call, k *keyUse) {
	w := c.w
	x.waits = true
	most := min(waitMin<<min(x.attempt-1, 5), waitMax)
	w.later(most/2+time.Duration(w.chance.clients.Int64N(int64(most/2))), func() {
		x.asked = c.leader
		c.try(x, k)
	})
}

// keyForgotten handles kv.ErrKeyForgotten: the store refused a write, because it may have forgotten the idempotency key. If
// no earlier attempt can have taken effect, the client repeats the write with a new key.
func (c *client) keyForgotten(x *call, k *keyUse, a answer) {
	w := c.w
	switch {
	case x.doubt:
		w.mark("retry-refused-key-forgotten")
		c.end(x, k, linearizability.Unknown)
	case a.Index > x.command.Since && x.newKeys < newKeysMax:
		w.mark("write-restarted-with-a-new-key")
		x.newKeys++
		x.once = fmt.Sprintf("once-%d.%d", x.id, x.newKeys)
		x.command.IdempotencyKey, x.command.Since = x.once, c.seen
		x.encode()
		c.try(x, k)
	default:
		c.end(x, k, linearizability.Failed)
	}
}

const newKeysMax = 20
