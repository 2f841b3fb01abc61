package kv

import (
	"encoding/binary"
	"fmt"

	"raftlab/node/internal/format"
)

// A strict command is an ordinary command or transaction behind a head:
//
//	level, kindStrict  1 byte each; the level is format.Strict, or the highest that a field of Head requires
//	length, ClientKey  length in 1 byte
//	mark, Owner        with Explicit: 1 byte, and 8 bytes; the mark is 0, markLock or markBreak
//
// The head changes three things. A DeletePrefix keeps the keys of locks. A request without Since leaves a trace, which outlasts its
// session. And a request with a ClientKey is recognised if it comes again from another caller. For what the later levels add, see Head.
//
// The head is no part of the fingerprint, so the attempts of one request may differ in it, as they do during an upgrade.

const (
	strictHeadBytes   = 3
	explicitHeadBytes = 1 + 8

	markLock  = 1
	markBreak = 2
)

// Head has the fields that a Command and a Txn have in their head. The zero value means no head.
type Head struct {
	// Strict keeps a retry from taking effect again after other requests have pushed out its idempotency key, also without Since; see
	// traces.go. It also makes each DeletePrefix keep the keys of locks. It requires format level format.Strict on every node.
	Strict bool
	// ClientKey is the key that the client has sent, if IdempotencyKey is a form of it that belongs to one caller. The store then refuses
	// the same request with this key from any other caller. ClientKey needs Strict.
	ClientKey string

	// Explicit makes each expiring write plain data, whatever its value, unless Lock is set; see locks.go. An Add without a TTL then keeps
	// the time of its key, and the results of Get and Add have the TTL. Explicit needs Strict, and format level format.Explicit on every node.
	Explicit bool
	// Lock marks the expiring values that have the form of a contender as contenders. It needs Explicit.
	Lock bool
	// Owner is the caller whose room the trace of the request takes. It needs Explicit, unless it is 0.
	Owner Owner

	// Guarded refuses a write that would give a lock two holders; see LockRefusal. The results of Get then have StepResult.Lock. Guarded needs
	// Explicit, and format level format.Guarded on every node.
	Guarded bool
	// Break lets a write turn a contender into plain data. It needs Guarded, and excludes Lock.
	Break bool

	// LockNames makes the store remember the name of each lock, and check the token of an expiring write under such a name even without
	// Lock. It also refuses a Break that would keep the token. LockNames needs Guarded, and format level format.LockNames on every node.
	LockNames bool
}

// Guard returns the head with Guarded and all that this needs.
func (h Head) Guard() Head {
	h.Strict = true
	h.Explicit = true
	h.Guarded = true
	return h
}

func (h Head) size() int {
	switch {
	case h.Explicit:
		return strictHeadBytes + len(h.ClientKey) + explicitHeadBytes
	case h.Strict:
		return strictHeadBytes + len(h.ClientKey)
	}
	return 0
}

func (h Head) append(b []byte) []byte {
	if !h.Strict {
		return b
	}

	level := format.Strict
	switch {
	case h.LockNames:
		level = format.LockNames
	case h.Guarded:
		level = format.Guarded
	case h.Explicit:
		level = format.Explicit
	}
	b = append(b, byte(level), kindStrict, byte(len(h.ClientKey)))
	b = append(b, h.ClientKey...)
	if h.Explicit {
		b = binary.BigEndian.AppendUint64(append(b, oneIf(h.Lock)*markLock+oneIf(h.Break)*markBreak), uint64(h.Owner))
	}
	return b
}

// cutHead returns an encoded command without its head. A command without a valid head stays as it is.
func cutHead(command []byte) (rest []byte, h Head) {
	level := Level(command)
	hasHead := level >= format.Strict && level <= format.LockNames && len(command) >= strictHeadBytes && command[1] == kindStrict
	if !hasHead {
		return command, Head{}
	}

	r := reader{rest: command[2:]}
	h = Head{Strict: true, ClientKey: string(r.bytes(r.number(1))), Explicit: level >= format.Explicit, Guarded: level >= format.Guarded}
	h.LockNames = level >= format.LockNames
	var mark uint64
	if h.Explicit {
		mark = r.number(1)
		h.Lock = mark == markLock
		h.Break = mark == markBreak
		h.Owner = Owner(r.number(8))
	}
	if r.short || mark > markBreak {
		return command, Head{}
	}
	return r.rest, h
}

// Relaxed returns an encoded command without LockNames, for a cluster with a member below format.LockNames.
func Relaxed(command []byte) (relaxed []byte, differs bool) {
	rest, h := cutHead(command)
	if !h.LockNames {
		return command, false
	}

	h.LockNames = false
	return append(h.append(nil), rest...), true
}

func (h Head) check(idempotencyKey string) error {
	switch {
	case h.Explicit && !h.Strict, !h.Explicit && (h.Lock || h.Owner != 0):
		return fmt.Errorf("%w: the fields Lock and Owner need Explicit, which needs Strict", ErrMalformed)
	case h.Guarded && !h.Explicit, h.Break && (!h.Guarded || h.Lock):
		return fmt.Errorf("%w: the field Break excludes Lock, and needs Guarded, which needs Explicit", ErrMalformed)
	case h.LockNames && !h.Guarded:
		return fmt.Errorf("%w: the field LockNames needs Guarded", ErrMalformed)
	case h.ClientKey != "" && (!h.Strict || idempotencyKey == ""):
		return fmt.Errorf("%w: the field ClientKey needs Strict and an idempotency key", ErrMalformed)
	case len(h.ClientKey) > IdempotencyKeyBytesMax:
		return fmt.Errorf("%w: the field ClientKey has %d bytes, must have at most %d", ErrMalformed, len(h.ClientKey), IdempotencyKeyBytesMax)
	}
	return nil
}
