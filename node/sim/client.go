package sim

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"raftlab/linearizability"
	"raftlab/node/internal/driver"
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

type client struct {
	w       *world
	number  int
	process int // process number in the history; the client gets a new number after each call with an unknown outcome
	leader  int // slot of the node that the client believes to be the leader
	busy    bool
	seen    raft.Index // the highest index in an answer to this client
}

// call is one operation of a client. If the call has an idempotency key, the client may send it several times.
type call struct {
	id      int64
	client  *client
	process int
	kind    linearizability.Kind
	key     string
	value   string
	expect  string
	once    string // idempotency key
	newKeys int    // number of times that the call has got a new idempotency key
	list    bool   // the call is a read, and also lists all keys
	judged  bool   // the linearizability check includes this call; some kinds of calls are not supported there
	command kv.Command
	txn     *kv.Txn // if not nil, the command has only the idempotency key and Since of this transaction
	data    []byte  // the encoded command or transaction
	since   bool    // the command sets Idempotency-Since
	name    string  // of the token, if the command has a ClientKey

	began, ended time.Duration
	floor        raft.Index // the commit index of the cluster when the call began
	attempt      int
	waits        bool // the client waits before the next attempt
	hops         int  // number of times that a follower has redirected the call to the leader
	doubt        bool // an earlier attempt may have taken effect
	asked        int  // slot of the node that got the last attempt
	outcome      linearizability.Outcome
	answer       answer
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

// load contains the keys that the clients currently use.
type load struct {
	keys      []*keyUse
	made      int // number of keys that clients have used
	called    int
	processes int               // number of process numbers that clients have got
	values    int               // number of values that clients have written, all different
	txns      map[string]keyUse // what clients last saw of the keys of transactions; only the fields value and etag
}

func (w *world) beginClients() {
	w.load.txns = map[string]keyUse{}
	for range w.plan.Keys {
		w.load.keys = append(w.load.keys, w.newKey())
	}
	for i := range w.plan.Clients {
		w.load.processes++
		c := &client{w: w, number: i, process: w.load.processes, leader: i % w.plan.Members, seen: 1}
		w.clients = append(w.clients, c)
		w.later(time.Duration(w.chance.clients.Int64N(int64(w.plan.Think)+1)), c.next)
	}
}

func (w *world) newKey() *keyUse {
	w.load.made++
	return &keyUse{name: fmt.Sprintf("k%d", w.load.made)}
}

func (c *client) next() {
	w, rng := c.w, c.w.chance.clients
	if c.busy || !w.healing && w.load.called >= w.plan.Ops || w.healing && w.live.answered() {
		return
	}
	if w.restTill > w.now && !w.healing {
		if w.restTill-w.now > w.electionTimeout() {
			w.mark("clients-paused")
		}
		w.later(w.restTill-w.now, c.next)
		return
	}
	at := rng.IntN(len(w.load.keys))
	k := w.load.keys[at]
	if k.ops >= keyOpsMax || k.unknowns >= keyUnknownsMax {
		k = w.newKey()
		w.load.keys[at] = k
	}
	if k.inFlight >= keyInFlightMax {
		w.later(w.plan.Think+time.Millisecond, c.next)
		return
	}
	w.load.called++
	x := &call{id: int64(len(w.history.calls) + 1), client: c, process: c.process, key: k.name, began: w.now, judged: true, floor: w.watch.Committed()}
	w.history.calls = append(w.history.calls, x)
	c.choose(x, k)
	k.ops++
	k.inFlight++
	c.busy = true
	if w.story.on() {
		w.tell("client %d calls #%d: %s", c.number+1, x.id, x)
	}
	x.asked = c.leader
	if x.kind == linearizability.Get || rng.IntN(4) == 0 {
		x.asked = w.randomSlot()
	}
	c.try(x, k)
}

// randomSlot returns the slot of a random node. In the second phase, randomSlot chooses only healed nodes.
func (w *world) randomSlot() int {
	if core := w.live.core; len(core) > 0 {
		return core[w.chance.clients.IntN(len(core))].slot
	}
	return w.chance.clients.IntN(len(w.members))
}

func (c *client) choose(x *call, k *keyUse) {
	w, rng := c.w, c.w.chance.clients
	if w.plan.Trees > 0 && rng.Float64() < w.plan.Trees {
		c.chooseTree(x)
		return
	}
	if w.plan.Expiring > 0 && rng.Float64() < w.plan.Expiring {
		c.chooseExpiring(x)
		return
	}
	if w.plan.Txns > 0 && rng.Float64() < w.plan.Txns {
		c.chooseTxn(x)
		return
	}
	dice := rng.IntN(100)
	command := kv.Command{Op: kv.Put, Key: k.name, ContentType: "text/plain"}
	switch {
	case dice < 40:
		x.kind, x.list = linearizability.Get, dice < 4
		return
	case dice < 48:
		x.kind, command.Op, command.ContentType = linearizability.Delete, kv.Delete, ""
	case dice < 65 && k.etag != 0:
		x.kind, x.expect = linearizability.CAS, k.value
		command.IfMatch = k.etag
	case dice < 72: // the ledger checks IfExists and IfNoneMatch, the linearizability check does not
		x.kind = linearizability.Put
		x.unjudged()
		command.IfExists = dice < 68
		command.IfNoneMatch = !command.IfExists
	default:
		x.kind = linearizability.Put
	}
	if command.Op == kv.Put {
		x.value = w.newValue()
		command.Value = []byte(x.value)
		w.ledger.writes[x.value] = x
	}
	x.command = command
	if rng.Float64() < w.plan.Sessions {
		c.openSession(x)
	}
	x.command.Key = x.key
	x.encode()
}

func encoded(c kv.Command) []byte {
	data, err := c.AppendBinary(nil)
	if err != nil {
		panic(fmt.Sprintf("sim: a command of a simulated client cannot be encoded: %v", err))
	}
	return data
}

// unjudged excludes a call from the linearizability check. It also changes the key of the call, because the check must see
// every operation on the original key.
func (x *call) unjudged() {
	if x.judged {
		x.key += "x"
	}
	x.judged = false
}

func (x *call) String() string {
	s := fmt.Sprintf("%s %s", x.kind, x.key)
	if x.txn != nil {
		s = fmt.Sprintf("transaction %+v", *x.txn)
	} else if x.value != "" {
		s += " " + strings.TrimRight(x.value, ".")
	}
	return s
}

// try sends a call to the node in slot x.asked.
func (c *client) try(x *call, k *keyUse) {
	w := c.w
	x.attempt++
	x.waits = false
	attempt, m := x.attempt, w.members[x.asked%len(w.members)]
	back := func(a answer) {
		if w.network.clientCut[m.slot] > 0 {
			return
		}
		w.later(w.clientLatency(), func() {
			if x.awaits(attempt) {
				c.returned(x, k, a)
			}
		})
	}
	patience := w.plan.Patience
	if w.healing {
		patience = max(patience, healedPatience)
	}
	w.schedule(event{at: w.now + patience, kind: evTimeout, slot: -1, do: func() {
		if x.awaits(attempt) {
			x.doubt = true
			c.outcomeUnknown(x, k)
		}
	}})
	if w.network.clientCut[m.slot] > 0 {
		return
	}
	w.later(w.clientLatency(), func() { w.request(m, x, back) })
}

// awaits reports whether the client still waits for the answer to the given attempt of a call.
func (x *call) awaits(attempt int) bool {
	return x.outcome == "" && x.attempt == attempt && !x.waits
}

func (c *client) returned(x *call, k *keyUse, a answer) {
	w := c.w
	switch {
	case a.err == nil:
		c.ok(x, k, a)
	case errors.Is(a.err, driver.ErrUnknown):
		x.doubt = true
		c.outcomeUnknown(x, k)
	case errors.Is(a.err, errNotHere) && w.byID[a.toward] != nil && x.hops < 3:
		x.hops++
		c.leader = w.byID[a.toward].slot
		x.asked = c.leader
		c.try(x, k)
	default:
		if errors.Is(a.err, driver.ErrMemberTooOld) {
			w.mark("command-refused-member-too-old")
		}
		if errors.Is(a.err, raft.ErrOverloaded) {
			w.mark("overloaded")
		}
		if x.kind == linearizability.Get {
			w.mark("read-given-up")
		}
		c.leader = w.randomSlot()
		if x.doubt {
			c.outcomeUnknown(x, k) // the last attempt had no effect, but an earlier attempt may have taken effect
			return
		}
		c.end(x, k, linearizability.Failed)
	}
}

func (c *client) ok(x *call, k *keyUse, a answer) {
	w := c.w
	x.answer = a
	c.seen = max(c.seen, a.Index)
	if a.Repeat {
		w.mark("session-answered-a-retry")
	}
	switch {
	case a.refused(kv.ErrKeyReused):
		w.mark("key-used-for-another-request")
	case x.kind != linearizability.Get && !a.Done && a.Err == nil:
		w.mark("condition-failed")
	}
	w.checkAnswer(x, a)
	if x.txn != nil {
		w.learn(x)
	}
	switch {
	case a.refused(kv.ErrKeyForgotten), a.refused(kv.ErrTracesFull):
		c.keyForgotten(x, k, a)
		return
	case x.judged && a.refused(kv.ErrKeyReused) && x.doubt && w.plan.Remembered > 0: // an earlier attempt may have taken effect before the store forgot the idempotency key and another call used it
		c.end(x, k, linearizability.Unknown)
		return
	case x.judged && a.refused(kv.ErrKeyReused): // another call used the idempotency key first
		c.end(x, k, linearizability.Failed)
		return
	case !x.judged, x.txn != nil:
	case x.kind == linearizability.Get && a.Existed:
		k.value, k.etag = a.value, a.Current
	case x.kind == linearizability.Delete:
		k.etag = 0
	case a.Current != 0 && a.Done:
		k.value, k.etag = x.value, a.Current
	}
	c.end(x, k, linearizability.OK)
}

func (c *client) end(x *call, k *keyUse, outcome linearizability.Outcome) {
	w := c.w
	x.outcome, x.ended = outcome, w.now
	w.history.returned++
	k.inFlight--
	c.busy = false
	if outcome == linearizability.Unknown {
		w.load.processes++
		c.process = w.load.processes
		if x.judged && x.txn == nil && x.kind != linearizability.Get {
			k.unknowns++
		}
	}
	if outcome == linearizability.Failed && x.value != "" {
		if at := w.ledger.writtenAt(x); at > 0 {
			w.fail("ledger", "call %d was reported as failed, but entry %d contains its write", x.id, at)
		}
	}
	if w.story.on() {
		w.tell("client %d: call #%d returned %s at entry %d", c.number+1, x.id, outcome, x.answer.Index)
	}
	w.sum(uint64(x.id), uint64(len(outcome))<<32|uint64(x.answer.Index))
	if outcome == linearizability.OK && w.healing && x.began >= w.live.began {
		w.live.done++
		w.live.wrote = w.live.wrote || x.kind != linearizability.Get
	}
	think := w.plan.Think
	if outcome == linearizability.Failed {
		think += failedPause // the client pauses longer, because there may be no leader
	}
	w.later(w.burst(time.Duration(w.chance.clients.Int64N(int64(think)+1))), c.next)
}

// burst extends the pause of a client, so that the pause ends at a multiple of Plan.Burst.
func (w *world) burst(pause time.Duration) time.Duration {
	if w.plan.Burst == 0 {
		return pause
	}
	return (w.now+pause)/w.plan.Burst*w.plan.Burst + w.plan.Burst - w.now
}

// failedPause is the maximum additional pause of a client after a failed call.
const failedPause = 50 * time.Millisecond
