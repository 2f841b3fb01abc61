package sim

import (
	"fmt"
	"slices"
	"time"

	"raftlab/linearizability"
	"raftlab/node/internal/driver"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/upkeep"
	"raftlab/raft"
)

// expiringKeys are the keys that clients write with a TTL. Only the ledger checks them.
var expiringKeys = []string{"e0", "e1", "e2", "e3"}

const (
	ttlMax = 3 * time.Second
	// tickPatience is how long a leader waits for the answer to a tick, as in the server.
	tickPatience = time.Second
	// quietLooksMax is how often a leader may look at keys with a TTL without a tick. Its successor loses this time.
	quietLooksMax = int(600 * time.Millisecond / upkeep.Every)
)

// chooseExpiring makes a write with a TTL, a renewal, a write that makes a key permanent, or a transaction that also counts
// and renews. Some writes keep the TTL.
func (c *client) chooseExpiring(x *call) {
	w, d := c.w, draw{c.w.chance.clients}
	x.kind, x.key, x.value, x.judged = linearizability.Put, pick(d, expiringKeys...), w.newValue(), false
	w.ledger.writes[x.value] = x
	ttl := d.between(kv.TTLMin, pick(d, 3*kv.TTLMin, ttlMax))
	x.command = kv.Command{Op: kv.Put, Key: x.key, Value: []byte(x.value), ContentType: "text/plain", TTL: ttl}
	switch d.IntN(8) {
	case 0:
		x.command.TTL = 0
	case 1, 2:
		x.command.IfExists = true
	case 3, 4:
		x.txn = &kv.Txn{Then: []kv.Step{
			{Op: kv.Put, Key: x.key, Value: x.command.Value, ContentType: "text/plain", TTL: ttl},
			{Op: kv.Add, Key: pick(d, "en", "en", "en", "e0"), By: d.Int64N(9) - 4, TTL: pick(d, 0, ttl)},
		}}
	case 5, 6, 7: // a key without renewals, so that a long time spans elections
		x.key = fmt.Sprintf("e%d", len(expiringKeys)+d.IntN(20))
		x.command.Key, x.command.IfNoneMatch = x.key, true
	}
	x.command.KeepTTL = x.txn == nil && d.IntN(4) == 0
	if x.txn != nil {
		x.txn.Then[1].KeepTTL = d.IntN(2) == 0
		if d.IntN(2) == 0 {
			x.txn.Then = append(x.txn.Then, kv.Step{Op: kv.Renew, Key: fmt.Sprintf("e%d", d.IntN(2*len(expiringKeys)))})
		}
	}
	if d.Float64() < w.plan.Sessions {
		c.openSession(x)
	}
	x.encode()
}

// beginUpkeep runs the Keeper of a node that has just started. Each process has a monotonic clock with its own origin.
func (w *world) beginUpkeep(m *simNode) {
	if w.plan.Expiring == 0 && w.plan.Trees == 0 { // trees have locks
		return
	}
	origin := time.Duration(mix(w.plan.Seed, uint64(m.slot), uint64(m.life)) % uint64(time.Hour))
	keeper := &upkeep.Keeper{
		Store: m.store, Now: func() time.Duration { return origin + w.now },
		Leadership: func() (l upkeep.Leadership) {
			if r := m.raft(); r.Role() == raft.Leader {
				l.Term = r.Term()
			}
			return l
		},
	}
	var waitsTill time.Duration
	var quiet quietLooks
	var look func()
	look = func() {
		w.laterFor(m, upkeep.Every, look)
		if w.now < waitsTill {
			return
		}
		if keeper.Leadership().Term != 0 && w.chance.upkeep.IntN(50) == 0 { // the results of a run are too small for the keeper
			w.propose(m, forgetAll, func(driver.Applied, error) {})
		}
		command, _ := keeper.Next()
		if timers := m.store.Timers(); command != nil || timers.Keys == 0 || timers.At.Term != keeper.Leadership().Term {
			quiet = quietLooks{}
		} else {
			w.checkQuietLook(m, &quiet, timers.At.Term)
		}
		if command != nil {
			waitsTill = w.now + tickPatience
			w.sendTick(m, command, func() { waitsTill = 0 })
		}
	}
	w.laterFor(m, upkeep.Every, look)
}

// quietLooks counts how often in a row the leader of a term has looked at keys with a TTL without a tick.
type quietLooks struct {
	term  raft.Term
	count int
}

// checkQuietLook counts a further look. A node can be deposed and elected again between two looks, and its clock then begins anew.
func (w *world) checkQuietLook(m *simNode, quiet *quietLooks, term raft.Term) {
	if quiet.term != term {
		*quiet = quietLooks{term: term}
	}

	quiet.count++
	if quiet.count > quietLooksMax {
		w.fail("expiry", "%v is the leader and has keys with a TTL, but has not advanced the expiry clock for %v", m.id, time.Duration(quiet.count)*upkeep.Every)
	}
}

var forgetAll, _ = kv.Forget{}.AppendBinary(nil)

// forgetResults applies forgetAll to the model.
func (l *ledger) forgetResults() {
	for _, key := range l.keys {
		s := l.sessions[key]
		if t := s.result.Txn; t != nil && len(t.Steps) > 0 {
			s.result.Txn = &kv.TxnResult{Failed: t.Failed, Forgotten: true}
			l.sessions[key] = s
		}
	}
}

// toldTime is what the simulator knows about a tick without decoding it.
type toldTime struct {
	at      time.Duration
	term    raft.Term
	applied raft.Index
	number  int        // counts the ticks of all nodes
	index   raft.Index // of its entry, once it is applied
}

// sendTick proposes a tick. Like Node.Propose, it may be slow, and forwards the tick if another node leads by then.
func (w *world) sendTick(m *simNode, command []byte, answered func()) {
	w.ledger.ticksSent++
	w.ledger.ticks[string(command)] = toldTime{at: w.now, term: m.raft().Term(), applied: m.store.Applied(), number: w.ledger.ticksSent}
	d := draw{w.chance.upkeep}
	delay := pick(d, 0, 0, d.between(0, 50*time.Millisecond), d.between(0, tickPatience/2))
	w.later(delay, func() {
		to := w.leader()
		if to == nil || to.paused {
			answered()
			return
		}
		w.propose(to, command, func(driver.Applied, error) { answered() })
	})
}

// lifetime is the time of a key with a TTL, as the simulator measures it.
type lifetime struct {
	key     string
	index   raft.Index // of the write
	written time.Duration
	ttl     time.Duration
	// counted is the time since the write between ticks that followed each other in one term, up to upkeep.StepMax for each. A correct
	// cluster loses only the rest.
	counted time.Duration
	ticks   int // applied since the write
	last    toldTime
}

// noteLifetime records a write in the model. The caller is applying its entry for the first time.
func (l *ledger) noteLifetime(key string, v version) {
	if v.keepTTL && l.ttlOf(key) != 0 {
		return
	}
	l.lifetimes = slices.DeleteFunc(l.lifetimes, func(old lifetime) bool { return old.key == key })
	if v.ttl != 0 {
		l.lifetimes = append(l.lifetimes, lifetime{key: key, index: v.index, written: l.now, ttl: v.ttl})
	}
}

func (l *ledger) ttlOf(key string) time.Duration {
	for _, t := range l.lifetimes {
		if t.key == key {
			return t.ttl
		}
	}
	return 0
}

// renew applies a kv.Renew to the model.
func (l *ledger) renew(key string, at raft.Index) {
	if ttl := l.ttlOf(key); ttl != 0 {
		c := l.valueAt(key, at).change(key)
		c.Renewed = true
		l.changes[at] = append(l.changes[at], c)
		l.noteLifetime(key, version{index: at, ttl: ttl})
	}
}

// checkTick checks the keys that a tick has deleted and those that it has left, by the virtual time. It then deletes the same keys in the model.
func (w *world) checkTick(m *simNode, e raft.Entry, tick toldTime) {
	l := &w.ledger
	if tick.term != e.Term {
		w.mark("tick-of-a-deposed-leader")
	}
	tick.index = e.Index
	var gone []lifetime
	for i := range l.lifetimes {
		t := &l.lifetimes[i]
		t.ticks++
		if tick.term == e.Term && tick.applied >= t.index && tick.at > t.last.at {
			if tick.term == t.last.term && tick.number == t.last.number+1 && tick.applied >= t.last.index {
				t.counted += min(tick.at-t.last.at, upkeep.StepMax)
			} else if tick.term != t.last.term && t.counted > 0 {
				w.mark("time-of-a-key-went-on-after-an-election")
			}
			t.last = tick
		}
		switch _, exists, _ := m.store.Get(t.key); {
		case !exists && w.now-t.written < t.ttl:
			w.fail("expiry", "entry %d deleted key %s only %v after its write in entry %d, but its TTL is %v", e.Index, t.key, w.now-t.written, t.index, t.ttl)
		case !exists && time.Duration(t.ticks-1)*upkeep.StepMax < t.ttl:
			w.fail("expiry", "entry %d deleted key %s with TTL %v after only %d ticks, so a pause was counted",
				e.Index, t.key, t.ttl, t.ticks)
		case !exists:
			gone = append(gone, *t)
		case t.counted >= t.ttl:
			w.fail("expiry", "the key %s from entry %d has the TTL %v, but still exists after entry %d, when leaders have counted %v", t.key, t.index, t.ttl, e.Index, t.counted)
		}
	}
	for _, t := range gone {
		w.mark("key-expired")
		l.write(t.key, version{index: e.Index, expired: true})
	}
	if m.store.Len() != l.present {
		w.fail("expiry", "entry %d deleted a key that has no TTL", e.Index)
	}
}
