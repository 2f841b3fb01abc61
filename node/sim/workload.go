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

// workload runs the clients. Each client has one call at a time: it gets the call from the generator, sends it over the network to the
// server of a node, repeats it where that is safe, and records it in the history. The workload owns the clients and their keys.
type workload struct {
	env
	rng       dice
	cluster   *cluster
	network   *network
	server    *server
	generator *generator
	history   *history

	clients   []*client
	keys      []*keyUse     // the keys that the clients currently use
	keysMade  int           // number of keys that clients have used
	processes int           // number of process numbers that clients have got
	restTill  time.Duration // end of the fault Rest

	// The calls that have succeeded in the second phase:
	healed struct {
		since time.Duration // only calls that began at this time or later count
		done  int
		wrote bool
	}
}

// client is the state of one client between its calls.
type client struct {
	number  int
	process int // process number in the history; the client gets a new number after each call with an unknown outcome
	leader  int // slot of the node that the client believes to be the leader
	busy    bool
	seen    raft.Index // the highest index in an answer to this client
}

// keyUse counts the operations on a key. The simulator limits these counts, because the linearizability check is slow if many
// operations on a key are concurrent. An operation with an unknown outcome is concurrent with all later operations.
type keyUse struct {
	name          string
	ops, unknowns int
	inFlight      int
	value         string     // the last value that a client saw
	etag          raft.Index // the ETag that belongs to `value`
}

const (
	keyOpsMax      = 80
	keyUnknownsMax = 4
	keyInFlightMax = 5
)

// begin starts the clients.
func (l *workload) begin() {
	for range l.plan.Keys {
		l.keys = append(l.keys, l.newKey())
	}
	for i := range l.plan.Clients {
		l.processes++
		c := &client{number: i, process: l.processes, leader: i % l.plan.Members, seen: 1}
		l.clients = append(l.clients, c)
		l.nextAfter(c, l.rng.upTo(l.plan.Think))
	}
}

// resume sends all clients to the healed nodes, and counts their answers from now on.
func (l *workload) resume() {
	l.healed.since, l.healed.done, l.healed.wrote = l.clock.now, 0, false
	for _, c := range l.clients {
		c.leader = l.cluster.core[0].slot
		l.nextAfter(c, time.Millisecond)
	}
}

// healedCalls is the number of calls that must be answered in the second phase, with at least one write.
const healedCalls = 5

// served reports whether the clients have got enough answers in the second phase.
func (l *workload) served() bool { return l.healed.done >= healedCalls && l.healed.wrote }

func (l *workload) newKey() *keyUse {
	l.keysMade++
	return &keyUse{name: fmt.Sprintf("k%d", l.keysMade)}
}

func (l *workload) nextAfter(c *client, pause time.Duration) {
	l.clock.later(pause, func() { l.next(c) })
}

// next begins the next call of a client, unless the clients have done enough in this phase.
func (l *workload) next(c *client) {
	healing := l.clock.healing
	if c.busy || !healing && len(l.history.calls) >= l.plan.Ops || healing && l.served() {
		return
	}
	if rest := l.restTill - l.clock.now; rest > 0 && !healing {
		if rest > l.plan.electionTimeout() {
			l.mark("clients-paused")
		}
		l.nextAfter(c, rest)
		return
	}

	at := l.rng.IntN(len(l.keys))
	k := l.keys[at]
	if k.ops >= keyOpsMax || k.unknowns >= keyUnknownsMax {
		k = l.newKey()
		l.keys[at] = k
	}
	if k.inFlight >= keyInFlightMax {
		l.nextAfter(c, l.plan.Think+time.Millisecond)
		return
	}

	x := &call{client: c, process: c.process, use: k, key: k.name, began: l.clock.now, judged: true, floor: l.cluster.committed()}
	l.history.add(x)
	l.generator.choose(x)
	k.ops++
	k.inFlight++
	c.busy = true
	if l.tracing() {
		l.tell("client %d calls #%d: %s", c.number+1, x.id, x)
	}

	slot := c.leader
	if x.kind == linearizability.Get || l.rng.oneIn(4) {
		slot = l.randomSlot()
	}
	l.try(x, slot)
}

// randomSlot returns the slot of a random node. In the second phase, it chooses only healed nodes.
func (l *workload) randomSlot() int {
	if len(l.cluster.core) > 0 {
		return pick(l.rng, l.cluster.core...).slot
	}
	return l.cluster.random(l.rng).slot
}

// healedPatience is the minimum timeout of a client request after the end of all faults. With a shorter timeout, a slow cluster
// would mostly handle requests for which no client waits any more. With a longer timeout, clients would lose too much time when
// they call removed nodes.
const healedPatience = time.Second

// try sends a call to the node in a slot.
func (l *workload) try(x *call, slot int) {
	x.attempt++
	x.waits = false
	x.asked = slot
	attempt := x.attempt

	back := func(a answer) {
		if l.network.clientCut[slot] > 0 {
			return
		}
		l.clock.later(l.network.clientLatency(), func() {
			if x.awaits(attempt) {
				l.returned(x, a)
			}
		})
	}

	patience := l.plan.Patience
	if l.clock.healing {
		patience = max(patience, healedPatience)
	}

	l.clock.schedule(event{at: l.clock.now + patience, kind: evTimeout, slot: -1, do: func() {
		if x.awaits(attempt) {
			x.doubt = true
			l.outcomeUnknown(x)
		}
	}})
	if l.network.clientCut[slot] > 0 {
		return
	}
	l.clock.later(l.network.clientLatency(), func() { l.server.request(l.cluster.nodes[slot], x, back) })
}

// returned handles the answer to an attempt.
func (l *workload) returned(x *call, a answer) {
	switch {
	case a.err == nil:
		l.ok(x, a)
	case errors.Is(a.err, driver.ErrUnknown):
		x.doubt = true
		l.outcomeUnknown(x)
	case errors.Is(a.err, errNotHere) && l.cluster.byID[a.toward] != nil && x.hops < 3:
		x.hops++
		x.client.leader = l.cluster.byID[a.toward].slot
		l.try(x, x.client.leader)
	default:
		if errors.Is(a.err, driver.ErrMemberTooOld) {
			l.mark("command-refused-member-too-old")
		}
		if errors.Is(a.err, raft.ErrOverloaded) {
			l.mark("overloaded")
		}
		if x.kind == linearizability.Get {
			l.mark("read-given-up")
		}
		x.client.leader = l.randomSlot()
		if x.doubt {
			l.outcomeUnknown(x) // the last attempt had no effect, but an earlier attempt may have taken effect
			return
		}
		l.end(x, linearizability.Failed)
	}
}

// ok handles an answer with a result. The result may still refuse the idempotency key.
func (l *workload) ok(x *call, a answer) {
	c, k := x.client, x.use
	x.answer = a
	c.seen = max(c.seen, a.Index)
	l.history.answered(x)
	if x.txn != nil {
		l.generator.learn(x)
	}

	switch {
	case a.refused(kv.ErrKeyForgotten), a.refused(kv.ErrTracesFull):
		l.keyForgotten(x, a)
		return
	case x.judged && a.refused(kv.ErrKeyReused) && x.doubt && l.plan.Remembered > 0: // an earlier attempt may have taken effect before the store forgot the idempotency key and another call used it
		l.end(x, linearizability.Unknown)
		return
	case x.judged && a.refused(kv.ErrKeyReused): // another call used the idempotency key first
		l.end(x, linearizability.Failed)
		return
	case !x.judged, x.txn != nil:
	case x.kind == linearizability.Get && a.Existed:
		k.value, k.etag = a.value, a.Current
	case x.kind == linearizability.Delete:
		k.etag = 0
	case a.Current != 0 && a.Done:
		k.value, k.etag = x.value, a.Current
	}
	l.end(x, linearizability.OK)
}

// outcomeUnknown repeats a call after an attempt that may have taken effect. It ends the call instead if the call has no
// idempotency key or no attempts left.
func (l *workload) outcomeUnknown(x *call) {
	x.client.leader = l.randomSlot()
	x.changeToken()
	switch {
	case x.once == "", x.attempt >= attemptsMax && (l.clock.healing || !x.since || x.attempt >= sinceAttemptsMax):
		l.end(x, linearizability.Unknown)
	case x.since:
		l.wait(x)
	default:
		l.try(x, x.client.leader)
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

// wait repeats a call after a pause.
func (l *workload) wait(x *call) {
	x.waits = true
	most := min(waitMin<<min(x.attempt-1, 5), waitMax)
	l.clock.later(most/2+l.rng.below(most/2), func() { l.try(x, x.client.leader) })
}

// keyForgotten handles kv.ErrKeyForgotten: the store refused a write, because it may have forgotten the idempotency key. If
// no earlier attempt can have taken effect, the client repeats the write with a new key.
func (l *workload) keyForgotten(x *call, a answer) {
	switch {
	case x.doubt:
		l.mark("retry-refused-key-forgotten")
		l.end(x, linearizability.Unknown)
	case a.Index > x.command.Since && x.newKeys < newKeysMax:
		l.mark("write-restarted-with-a-new-key")
		x.newKeys++
		x.once = fmt.Sprintf("once-%d.%d", x.id, x.newKeys)
		x.command.IdempotencyKey, x.command.Since = x.once, x.client.seen
		x.encode()
		l.try(x, x.asked)
	default:
		l.end(x, linearizability.Failed)
	}
}

const newKeysMax = 20

// end records the outcome of a call, and schedules the next call of its client.
func (l *workload) end(x *call, outcome linearizability.Outcome) {
	c, k := x.client, x.use
	x.outcome, x.ended = outcome, l.clock.now
	l.history.ended(x)
	k.inFlight--
	c.busy = false
	if outcome == linearizability.Unknown {
		l.processes++
		c.process = l.processes
		if x.judged && x.txn == nil && x.kind != linearizability.Get {
			k.unknowns++
		}
	}

	if l.tracing() {
		l.tell("client %d: call #%d returned %s at entry %d", c.number+1, x.id, outcome, x.answer.Index)
	}

	l.sum(uint64(x.id), uint64(len(outcome))<<32|uint64(x.answer.Index))
	if outcome == linearizability.OK && l.clock.healing && x.began >= l.healed.since {
		l.healed.done++
		l.healed.wrote = l.healed.wrote || x.kind != linearizability.Get
	}

	think := l.plan.Think
	if outcome == linearizability.Failed {
		think += failedPause // the client pauses longer, because there may be no leader
	}
	l.nextAfter(c, l.burst(l.rng.upTo(think)))
}

// burst extends the pause of a client, so that the pause ends at a multiple of Plan.Burst.
func (l *workload) burst(pause time.Duration) time.Duration {
	if l.plan.Burst == 0 {
		return pause
	}
	return (l.clock.now+pause)/l.plan.Burst*l.plan.Burst + l.plan.Burst - l.clock.now
}

// failedPause is the maximum additional pause of a client after a failed call.
const failedPause = 50 * time.Millisecond

// addWrites proposes writes for which no client waits, with a key that no client uses.
func (l *workload) addWrites(m *node, writes int) {
	for range writes {
		l.server.propose(m, l.generator.filler("pile"), func(driver.Applied, error) {})
	}
}
