package sim

import (
	"cmp"
	"slices"
	"strings"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// tracesPerSession is the number of traces that the store has room for, for each idempotency key that it remembers. No run lasts long
// enough for a leader to drop any.
const tracesPerSession = 100

// chooseStrict makes half of the calls strict that the server would make strict. The others stand for the nodes of the previous release.
// Every other one has a ClientKey, and its token gets another name after each unclear attempt.
func (x *call) chooseStrict() {
	deletesPrefix := x.txn != nil && slices.ContainsFunc(x.txn.Then, func(s kv.Step) bool { return s.Op == kv.DeletePrefix })
	c := &x.command
	if x.id%4 == 0 && x.once != "" {
		c.IdempotencyKey, c.ClientKey = x.name+" "+x.once, x.once
	}
	c.Strict = x.id%2 == 0 && (deletesPrefix || c.ClientKey != "" || x.once != "" && c.Since == 0)

	// A third of the calls are explicit. Their traces have no owner, because no run fills the room of several.
	c.Explicit = x.id%3 == 0 && (c.Strict || x.txn != nil)
	c.Strict = c.Strict || c.Explicit
	c.Lock = c.Explicit && x.id%9 != 0

	// Half of the explicit calls on trees are guarded.
	c.Guarded = c.Explicit && x.id%2 == 1 && x.txn != nil && strings.HasPrefix(x.key, "p/")
	c.Break = c.Guarded && x.id%27 == 9
}

// changeToken lets the next attempt come from another caller.
func (x *call) changeToken() {
	if x.command.ClientKey != "" && x.attempt%2 == 0 {
		x.name += "n"
		x.encode()
	}
}

// identity is a request with the idempotency key that its client has sent.
type identity struct{ key, request string }

func identityOf(c kv.Command, t *kv.Txn) identity {
	return identity{cmp.Or(c.ClientKey, c.IdempotencyKey), requestOf(c, t)}
}

// refusal returns the error for a request that has no session of its own, or nil.
func (l *ledger) refusal(c kv.Command, id identity) error {
	byOtherCaller := slices.ContainsFunc(l.keys, func(key string) bool { return l.sessions[key].identity == id })
	switch {
	case byOtherCaller, c.Since == 0 && l.traces[id]:
		return kv.ErrKeyForgotten
	case c.Strict && c.Since == 0 && len(l.traces) >= tracesPerSession*l.keysMax:
		return kv.ErrTracesFull
	}
	return nil
}

// markRefusal records which rule has kept a strict request from taking effect twice.
func (w *world) markRefusal(c kv.Command, got kv.Result) {
	switch {
	case got.Err != kv.ErrKeyForgotten || !c.Strict || c.Since != 0:
	case c.ClientKey != "":
		w.mark("retry-refused-other-token")
	default:
		w.mark("retry-refused-by-its-trace")
	}
}

// contenderValue is the value of the keys of locks in the trees, and of data that resembles them.
const contenderValue = `{"token":0}`

func (l *ledger) inLock(key string, at raft.Index) bool {
	v := l.valueAt(key, at)
	return v.value == contenderValue && !v.isData && l.ttlOf(key) != 0
}

// contention is what a key is to the locks.
type contention struct{ inLock, isGuarded bool }

// refusedStep returns the position of the first Put that would drop the token of a contender, from 1, or 0. No client stores a token.
func (l *ledger) refusedStep(t *kv.Txn, steps []kv.Step, at raft.Index) int {
	written := map[string]contention{}
	for i, s := range steps {
		old, changed := written[s.Key]
		if !changed {
			old = contention{l.inLock(s.Key, at), l.valueAt(s.Key, at).isGuarded}
		}
		keepsToken := changed && string(s.Value) == contenderValue // all steps of a transaction have one index, and so one token

		switch {
		case s.Op == kv.Put && old.inLock && (t.Guarded || old.isGuarded) && !t.Break && !keepsToken:
			return i + 1
		case s.Op == kv.Put:
			written[s.Key] = contention{string(s.Value) == contenderValue && (t.Lock || !t.Explicit), t.Guarded}
		case s.Op == kv.Delete:
			written[s.Key] = contention{}
		case s.Op == kv.DeletePrefix && !t.Strict:
			for _, other := range steps {
				if strings.HasPrefix(other.Key, s.Key) {
					written[other.Key] = contention{}
				}
			}
		}
	}
	return 0
}
