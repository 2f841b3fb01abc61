package server

import (
	"net/http"
	"slices"
	"strings"

	"raftlab/node/internal/kv"
	"raftlab/node/internal/lockqueue"
)

// This file chooses the kv.Head of a write. A write has only the level that makes a difference to it, because the first command of the latest
// level closes the way back to the previous release.

// headOf returns the head that the caller and the headers of a write need, before its steps are known. It converts the idempotency key of the
// command into that of its caller.
func headOf(x *exchange, c *kv.Command) (h kv.Head, f *failure) {
	switch mark := x.r.Header.Get(lockqueue.HeaderLock); mark {
	case "true":
		h.Lock = true
	case "false":
		h.Break = true
	case "":
	default:
		return h, refuse(http.StatusBadRequest, "bad_parameter", "%s: %.64q: must be true or false", lockqueue.HeaderLock, mark)
	}

	own := x.rights.ownIdempotencyKey(c.IdempotencyKey)
	if own != c.IdempotencyKey {
		h.ClientKey = c.IdempotencyKey
		c.IdempotencyKey = own
	}

	leavesTrace := c.IdempotencyKey != "" && c.Since == 0
	if leavesTrace {
		h.Owner = x.rights.owner()
	}
	h.Explicit = h.Owner != 0
	h.Strict = leavesTrace || h.ClientKey != ""
	return h, nil
}

// resemblesContender reports whether a write would count as a contender if its head did not say what it is.
func resemblesContender(s kv.Step) bool {
	return s.Op == kv.Put && (s.TTL != 0 || s.KeepTTL) && lockqueue.HasContenderForm(s.Key, s.Value)
}

// canContend reports whether the header of a lock fits a write.
func canContend(s kv.Step) bool { return s.TTL != 0 && resemblesContender(s) }

func notAContender() *failure {
	return refuse(http.StatusBadRequest, "bad_parameter",
		`%s: true needs a write with a ttl, a key such as NAME/RANDOM, and the value {"token":0} or {"token":0,"value":…}`, lockqueue.HeaderLock)
}

// mayReplaceContender reports whether Head.Break can make a difference to a write.
func mayReplaceContender(s kv.Step) bool { return s.Op == kv.Put && strings.Contains(s.Key, "/") }

// declareRole completes the head of a PUT that has its value, or of a DELETE.
func declareRole(x *exchange, c *kv.Command) *failure {
	write := kv.Step{Op: c.Op, Key: c.Key, Value: c.Value, TTL: c.TTL, KeepTTL: c.KeepTTL}
	if c.Lock && !canContend(write) {
		return notAContender()
	}

	resembles := resemblesContender(write)
	c.Break = c.Break && (resembles || mayReplaceContender(write) && !c.IfNoneMatch)
	if !c.Break && !resembles {
		return nil
	}

	// Before the header existed, this request was the way to join a queue. If it stored plain data, its lock would have two holders.
	joinsWithoutHeader := x.r.Header.Get(lockqueue.HeaderLock) == "" && c.IfNoneMatch && lockqueue.IsFirstValue(c.Value)
	c.Lock = c.Lock || joinsWithoutHeader
	c.Head = c.Guard()
	c.LockNames = resembles
	return nil
}

// encodeTxn encodes a transaction with the headers that prepareWrite has copied into a command.
func encodeTxn(t *kv.Txn, headers kv.Command, sizeHint int) ([]byte, error) {
	t.IdempotencyKey = headers.IdempotencyKey
	t.Since = headers.Since
	t.Head = headers.Head
	t.LockNames = hasStep(t, resemblesContender)
	t.Lock = t.Lock && t.LockNames
	t.Break = t.Break && hasStep(t, mayReplaceContender)
	switch {
	case t.Break || hasStep(t, needsGuard):
		t.Head = t.Guard()
	case hasStep(t, needsExplicit):
		t.Strict = true
		t.Explicit = true
	}
	return t.AppendBinary(make([]byte, 0, sizeHint))
}

func needsGuard(s kv.Step) bool {
	mayReadContender := s.Op == kv.Get && strings.Contains(s.Key, "/")
	return mayReadContender || resemblesContender(s)
}

func needsExplicit(s kv.Step) bool {
	return s.Op == kv.DeletePrefix || s.Op == kv.Add || s.Op == kv.Get
}

// lockRefused returns the reply to a write of a key that the state machine has refused for the sake of a lock.
func lockRefused(refusal kv.LockRefusal, key string) *failure {
	if refusal == kv.TokenLost {
		return refuse(http.StatusPreconditionFailed, "condition_failed",
			"nothing was done: key %q is not a contender with this token, so its place in the lock's queue is lost; to queue again, write a new key with the token 0. "+
				"If the value is plain data, send %s: false", key, lockqueue.HeaderLock)
	}
	return refuse(http.StatusConflict, "key_is_lock", "nothing was done: key %q belongs to a lock or an election, and this write would drop its token. "+
		`To keep the lock, write {"token":TOKEN,"value":…} with a ttl and %s: true; to break it, delete the key, or send %[2]s: false with a value that lacks the token`,
		key, lockqueue.HeaderLock)
}

func hasStep(t *kv.Txn, is func(kv.Step) bool) bool {
	return slices.ContainsFunc(t.Then, is) || slices.ContainsFunc(t.Else, is)
}
