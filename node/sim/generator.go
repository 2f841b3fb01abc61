package sim

import (
	"fmt"
	"strings"
	"time"

	"raftlab/linearizability"
	"raftlab/node/internal/kv"
)

// generator draws the operations of the clients: what each call reads or writes. It sends nothing, and changes only itself and the call.
type generator struct {
	plan *Plan
	rng  dice

	values int               // number of values so far, all different
	seen   map[string]keyUse // what clients last saw of the keys of transactions; only the fields value and etag
}

// choose fills in a new call.
func (g *generator) choose(x *call) {
	switch {
	case g.rng.happens(g.plan.Trees):
		g.chooseTree(x)
	case g.rng.happens(g.plan.Expiring):
		g.chooseExpiring(x)
	case g.rng.happens(g.plan.Txns):
		g.chooseTxn(x)
	default:
		g.chooseSingle(x)
	}
}

// chooseSingle makes a read, a delete, a compare-and-swap or a write of the call's key.
func (g *generator) chooseSingle(x *call) {
	command := kv.Command{Op: kv.Put, ContentType: "text/plain"}
	switch roll := g.rng.IntN(100); {
	case roll < 40:
		x.kind, x.list = linearizability.Get, roll < 4
		return
	case roll < 48:
		x.kind, command = linearizability.Delete, kv.Command{Op: kv.Delete}
	case roll < 65 && x.use.etag != 0:
		x.kind, x.expect = linearizability.CAS, x.use.value
		command.IfMatch = x.use.etag
	case roll < 72: // the ledger checks IfExists and IfNoneMatch, the linearizability check does not
		x.kind = linearizability.Put
		x.unjudged()
		command.IfExists = roll < 68
		command.IfNoneMatch = !command.IfExists
	default:
		x.kind = linearizability.Put
	}

	if command.Op == kv.Put {
		x.value = g.newValue()
		command.Value = []byte(x.value)
	}
	x.command = command
	g.maybeOpenSession(x)
	x.command.Key = x.key
	x.encode()
}

// newValue returns a value that no client has written.
func (g *generator) newValue() string {
	g.values++
	value := fmt.Sprintf("v%d", g.values)
	if pad := g.plan.Value - len(value); pad > 0 {
		value += strings.Repeat(".", g.rng.IntN(pad))
	}
	return value
}

// maybeOpenSession gives some calls an idempotency key, so that the client can repeat them. After the cluster has forgotten the key,
// a repeated write may take effect again. If the call also gets the request header Idempotency-Since, the cluster refuses such
// a write.
func (g *generator) maybeOpenSession(x *call) {
	rng := g.rng
	if rng.Float64() >= g.plan.Sessions {
		return
	}

	x.once = fmt.Sprintf("once-%d", x.id)
	lent := rng.oneIn(12) // sometimes the client wrongly uses the key of another request
	if lent {
		x.once = fmt.Sprintf("once-%d", 1+rng.Int64N(x.id))
		x.unjudged()
	}
	x.since = !lent && rng.happens(g.plan.Since)
	if g.plan.Remembered > 0 && !x.since { // a repeated write may take effect twice, which the linearizability check would report as a violation
		x.unjudged()
	}
	x.command.IdempotencyKey = x.once
	if x.since {
		x.command.Since = x.client.seen
	}
}

// filler returns a write of a new value to a key that no client uses.
func (g *generator) filler(key string) []byte {
	g.values++
	return encoded(kv.Command{Op: kv.Put, Key: key, Value: fmt.Appendf(nil, "%s %d", key, g.values)})
}

func putStep(key, value string, ttl time.Duration) kv.Step {
	return kv.Step{Op: kv.Put, Key: key, Value: []byte(value), ContentType: "text/plain", TTL: ttl}
}

// txnKeys is the number of keys that the transactions of a run use. It is small, so that many transactions use the same keys.
const txnKeys = 4

// chooseTxn makes a transaction. The check for strict serializability knows neither deletes nor writes in the branch Else, and finds a
// violation if a repeated transaction may take effect twice. Such transactions use other keys, and only the ledger checks them.
func (g *generator) chooseTxn(x *call) {
	rng := g.rng
	x.key, x.judged = fmt.Sprintf("t%d", rng.IntN(txnKeys)), true
	if rng.oneIn(4) {
		x.unjudged()
	}

	t := &kv.Txn{}
	x.txn, x.kind = t, linearizability.Get
	if rng.IntN(3) > 0 {
		x.kind, x.value = linearizability.Put, g.newValue()
		g.maybeOpenSession(x)
		t.Then = []kv.Step{putStep(x.key, x.value, 0)}
	}

	t.Then = append(t.Then, g.steps(x, x.kind == linearizability.Put)...)
	for range rng.IntN(3) {
		t.If = append(t.If, g.condition(x))
	}

	if rng.oneIn(2) {
		t.Else = g.steps(x, x.kind == linearizability.Put && !x.judged)
	}
	x.encode()
}

func (g *generator) txnKey(x *call) string {
	key := fmt.Sprintf("t%d", g.rng.IntN(txnKeys))
	if !x.judged {
		key += "x"
	}
	return key
}

func (g *generator) steps(x *call, writes bool) []kv.Step {
	rng := g.rng
	most := 4
	if rng.oneIn(8) { // the results can be too large for the store to remember
		most = 30
	}

	steps := make([]kv.Step, rng.IntN(most))
	for i := range steps {
		s := kv.Step{Op: kv.Get, Key: g.txnKey(x)}
		if writes && rng.oneIn(2) {
			s = putStep(s.Key, g.newValue(), 0)
			if !x.judged && rng.oneIn(2) {
				s = kv.Step{Op: kv.Delete, Key: s.Key}
			}
		}
		steps[i] = s
	}
	return steps
}

// condition usually returns a condition that was true when a client last saw the key.
func (g *generator) condition(x *call) kv.Condition {
	key := g.txnKey(x)
	seen := g.seen[key]
	condition := kv.Condition{Key: key, Test: kv.Absent}
	if seen.etag != 0 {
		condition.Test = kv.HasVersion + kv.Test(g.rng.IntN(3))
	}

	switch condition.Test {
	case kv.HasVersion:
		condition.Version = seen.etag
	case kv.HasValue:
		condition.Value = []byte(seen.value)
	}
	return condition
}

// expiringKeys are the keys that clients write with a TTL. Only the ledger checks them.
var expiringKeys = []string{"e0", "e1", "e2", "e3"}

const ttlMax = 3 * time.Second

// chooseExpiring makes a write with a TTL, a renewal, a write that makes a key permanent, or a transaction that also counts
// and renews. Some writes keep the TTL.
func (g *generator) chooseExpiring(x *call) {
	d := g.rng
	x.kind, x.key, x.value, x.judged = linearizability.Put, pick(d, expiringKeys...), g.newValue(), false
	ttl := d.between(kv.TTLMin, pick(d, 3*kv.TTLMin, ttlMax))
	x.command = kv.Command{Op: kv.Put, Key: x.key, Value: []byte(x.value), ContentType: "text/plain", TTL: ttl}
	switch d.IntN(8) {
	case 0:
		x.command.TTL = 0
	case 1, 2:
		x.command.IfExists = true
	case 3, 4:
		x.txn = &kv.Txn{Then: []kv.Step{
			putStep(x.key, x.value, ttl),
			{Op: kv.Add, Key: pick(d, "en", "en", "en", "e0"), By: d.Int64N(9) - 4, TTL: pick(d, 0, ttl)},
		}}
	case 5, 6, 7: // a key without renewals, so that a long time spans elections
		x.key = fmt.Sprintf("e%d", len(expiringKeys)+d.IntN(20))
		x.command.Key, x.command.IfNoneMatch = x.key, true
	}

	x.command.KeepTTL = x.txn == nil && d.oneIn(4)
	if x.txn != nil {
		x.txn.Then[1].KeepTTL = d.oneIn(2)
		if d.oneIn(2) {
			x.txn.Then = append(x.txn.Then, kv.Step{Op: kv.Renew, Key: fmt.Sprintf("e%d", d.IntN(2*len(expiringKeys)))})
		}
	}

	g.maybeOpenSession(x)
	x.encode()
}

// treePrefixes are the prefixes that clients delete. Some contain others, one is a whole key, and the last has the keys that expire. Only the
// ledger checks these keys.
var treePrefixes = []string{"p/", "p/a", "p/a/", "p/b/", "p/b/1", "e"}

func treeKey(d dice) string { return fmt.Sprintf("%s%d", pick(d, "p/a/", "p/ab/", "p/b/"), d.IntN(12)) }

// chooseTree makes the deletion of a prefix alone, as DELETE /v1/kv does, or a transaction that fills a tree and may also delete and read it.
func (g *generator) chooseTree(x *call) {
	d := g.rng
	x.judged = false
	if d.oneIn(4) {
		x.kind, x.key = linearizability.Delete, pick(d, treePrefixes...)
		x.txn = &kv.Txn{Then: []kv.Step{{Op: kv.DeletePrefix, Key: x.key}}}
	} else {
		x.kind, x.key, x.value = linearizability.Put, treeKey(d), g.newValue()
		x.txn = &kv.Txn{Then: []kv.Step{putStep(x.key, x.value, 0)}}
		for range d.IntN(10) {
			x.txn.Then = append(x.txn.Then, treeStep(d))
		}
	}

	g.maybeOpenSession(x)
	x.encode()
}

func treeStep(d dice) kv.Step {
	switch d.IntN(12) {
	case 0:
		return kv.Step{Op: kv.DeletePrefix, Key: pick(d, treePrefixes...)}
	case 1, 2, 3:
		return kv.Step{Op: kv.Get, Key: treeKey(d)}
	case 4:
		return putStep(treeKey(d), contenderValue, ttlMax)
	}
	return putStep(treeKey(d), "leaf", 0)
}

// learn records what the answer to a transaction shows, for the conditions of later transactions.
func (g *generator) learn(x *call) {
	if x.answer.Txn == nil || x.answer.Txn.Forgotten { // the store refused the idempotency key, or no longer has the results
		return
	}

	steps := x.txn.Executed(x.answer.Result)
	for i, r := range x.answer.Txn.Steps {
		value := string(r.Value)
		if steps[i].Op == kv.Put {
			value = string(steps[i].Value)
		}
		g.seen[steps[i].Key] = keyUse{value: value, etag: r.ModIndex}
	}
}
