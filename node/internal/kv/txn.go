package kv

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"time"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

// These constants limit a transaction. Apply depends on them, so a change of a limit needs a new format level.
const (
	TxnStepsMax     = 128     // in each of the lists If, Then and Else
	TxnBytesMax     = 1 << 20 // total size of all keys and values
	TxnReadBytesMax = 1 << 20 // total size of the values that a transaction reads
)

// Get is the operation of a Step that reads a key. A Command cannot have this operation.
const Get Op = 3

// Add is the operation of a Step that adds Step.By to a decimal number. A missing key counts as 0. A Command cannot have this operation.
const Add Op = 4

// Renew is the operation of a Step that starts the TTL of a key anew. The value and Item.ModIndex stay. It does nothing to a key that is
// missing or does not expire. A Command cannot have this operation.
const Renew Op = 5

// Txn is a transaction: all its steps take effect together, as one entry of the log. If every condition in If holds, Apply executes the
// steps in Then. Otherwise it executes the steps in Else. If Else is nil, the transaction then changes nothing, and Result.ConditionFailed
// returns true.
//
// The steps are executed in order, so a step sees the writes of the steps before it. A Txn requires format level format.Transactions on
// every node, format.Expiry if it has an Add or a TTL, format.Renewals if it has a Renew or KeepTTL, and format.Prefixes if it has a
// DeletePrefix.
type Txn struct {
	If   []Condition
	Then []Step
	Else []Step

	IdempotencyKey string     // as in Command
	Since          raft.Index // as in Command
	Head
}

// Test is the kind of a Condition.
type Test uint8

const (
	HasVersion Test = iota + 1 // the key exists, and its Item.ModIndex is Version
	HasValue                   // the key exists, and its value is Value
	Exists                     // the key exists
	Absent                     // the key does not exist
)

// Condition is a requirement for one key.
type Condition struct {
	Key     string
	Test    Test
	Version raft.Index // HasVersion only
	Value   []byte     // HasValue only
}

// Step reads, writes or deletes one key, or deletes a prefix.
type Step struct {
	Op          Op
	Key         string
	Value       []byte        // Put only
	ContentType string        // Put only
	TTL         time.Duration // Put and Add only; as in Command
	KeepTTL     bool          // Put and Add only; as in Command. With Head.Explicit, an Add without a TTL implies it
	By          int64         // Add only

	item *Item // set by prepareTxn for a Put, and by decide for a Get, an Add, a Renew and KeepTTL
}

func (s *Step) stores() bool { return s.Op == Put || s.Op == Add }

// valueAfter returns the value of the key after a Put or an Add. `old` may be nil. For an Add, the result is nil if the old value or the sum
// is no integer of 64 bits.
func (s *Step) valueAfter(old *Item) []byte {
	if s.Op != Add {
		return s.Value
	}
	var n int64
	if old != nil {
		var err error
		if len(old.Value) > len("-9223372036854775808") { // ParseInt would copy it
			return nil
		}
		if n, err = strconv.ParseInt(string(old.Value), 10, 64); err != nil || (n+s.By < n) != (s.By < 0) {
			return nil
		}
	}
	return strconv.AppendInt(nil, n+s.By, 10)
}

// hasStep reports whether Then or Else has such a step.
func (t *Txn) hasStep(is func(Step) bool) bool {
	return slices.ContainsFunc(t.Then, is) || slices.ContainsFunc(t.Else, is)
}

// head returns the first bytes of the encoding, which name the lowest format level that can express the transaction.
func (t *Txn) head() []byte {
	switch {
	case t.deletesPrefix():
		return []byte{byte(format.Prefixes), kindTxn}
	case t.hasStep(func(s Step) bool { return s.Op == Renew || s.KeepTTL }):
		return []byte{byte(format.Renewals), kindTxn}
	case t.hasStep(func(s Step) bool { return s.Op == Add || s.TTL != 0 }):
		return []byte{byte(format.Expiry), kindTxn}
	}
	return []byte{byte(format.Transactions)}
}

// ReadsOnly reports whether the transaction has no write, delete or renewal.
func (t *Txn) ReadsOnly() bool {
	for _, steps := range [][]Step{t.Then, t.Else} {
		for i := range steps {
			if steps[i].Op != Get {
				return false
			}
		}
	}
	return true
}

// Executed returns the steps that belong to a result of the transaction: Then, Else or nil.
func (t *Txn) Executed(r Result) []Step {
	switch {
	case !r.Done:
		return nil
	case r.Txn.Failed > 0:
		return t.Else
	}
	return t.Then
}

// Valid returns an error if the transaction exceeds a limit, or if its fields contradict each other.
func (t *Txn) Valid() error {
	if n := max(len(t.If), len(t.Then), len(t.Else)); n > TxnStepsMax {
		return fmt.Errorf("%w: a list of the transaction has %d elements, must have at most %d", ErrMalformed, n, TxnStepsMax)
	}
	size := 0
	for i := range t.If {
		c := &t.If[i]
		size += len(c.Key) + len(c.Value)
		switch {
		case c.Test < HasVersion || c.Test > Absent:
			return fmt.Errorf("%w: unknown test %d", ErrMalformed, c.Test)
		case (c.Test == HasVersion) != (c.Version != 0), c.Test != HasValue && len(c.Value) > 0:
			return fmt.Errorf("%w: the fields of a condition contradict each other", ErrMalformed)
		case len(c.Key) == 0 || len(c.Key) > KeyBytesMax:
			return fmt.Errorf("%w: key has %d bytes, must have 1 to %d", ErrMalformed, len(c.Key), KeyBytesMax)
		}
	}
	for _, steps := range [][]Step{t.Then, t.Else} {
		for i := range steps {
			s := &steps[i]
			size += len(s.Key) + len(s.Value)
			c := Command{Op: s.Op, Key: s.Key, Value: s.Value, ContentType: s.ContentType, TTL: s.TTL, KeepTTL: s.KeepTTL}
			switch {
			case s.Op == Add && (len(s.Value) > 0 || s.ContentType != ""), s.Op != Add && s.By != 0:
				return fmt.Errorf("%w: the fields of a step contradict each other", ErrMalformed)
			case s.Op == Add:
				c.Op = Put
			case s.Op == Get, s.Op == Renew:
				c.Op = Delete // none of them has a value
			case s.Op == DeletePrefix:
				c.Op = Delete
				c.Key = cmp.Or(s.Key, "k") // only a prefix may be empty
			}
			if err := c.Valid(); err != nil {
				return err
			}
		}
	}
	if size > TxnBytesMax {
		return fmt.Errorf("%w: the keys and values of the transaction have %d bytes, must have at most %d", ErrMalformed, size, TxnBytesMax)
	}
	c := t.identity()
	c.Op, c.Key = Delete, "k"
	return c.Valid()
}

// identity returns a Command with only the fields that recognise a retry of the transaction.
func (t *Txn) identity() Command {
	return Command{IdempotencyKey: t.IdempotencyKey, Since: t.Since, Head: t.Head}
}

// AppendBinary appends the encoding of the transaction. Each transaction has exactly one encoding. Numbers are big-endian:
//
//	head                     with Strict; see strict.go
//	format.Transactions      1 byte; or a later level and kindTxn, 1 byte each
//	length, idempotency key  length in 1 byte
//	Since                    8 bytes
//	Else is not nil          1 byte, 0 or 1
//	If, Then, Else           length of the list in 1 byte, then the elements
//
// A condition is its test (1 byte), the key, Version (8 bytes) and the value. A step is its operation (1 byte), the key, the content type
// and the value. The length of a key has 2 bytes, of a content type 1 byte, and of a value 4 bytes. From format.Expiry on, TTL
// and By follow in each step, 8 bytes each, and from format.Renewals on also KeepTTL (1 byte, 0 or 1).
func (t *Txn) AppendBinary(b []byte) ([]byte, error) {
	if err := t.Valid(); err != nil {
		return b, err
	}
	b = t.Head.append(b)
	b = append(append(b, t.head()...), byte(len(t.IdempotencyKey)))
	b = append(b, t.IdempotencyKey...)
	b = binary.BigEndian.AppendUint64(b, uint64(t.Since))
	return t.appendBody(b), nil
}

// appendBody appends the part of the encoding that is equal for all attempts of the same request.
func (t *Txn) appendBody(b []byte) []byte {
	level := Level(t.head())
	b = append(b, oneIf(t.Else != nil), byte(len(t.If)))
	for i := range t.If {
		c := &t.If[i]
		b = binary.BigEndian.AppendUint16(append(b, byte(c.Test)), uint16(len(c.Key)))
		b = binary.BigEndian.AppendUint64(append(b, c.Key...), uint64(c.Version))
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(c.Value))), c.Value...)
	}
	for _, steps := range [][]Step{t.Then, t.Else} {
		b = append(b, byte(len(steps)))
		for i := range steps {
			s := &steps[i]
			b = binary.BigEndian.AppendUint16(append(b, byte(s.Op)), uint16(len(s.Key)))
			b = append(append(b, s.Key...), byte(len(s.ContentType)))
			b = binary.BigEndian.AppendUint32(append(b, s.ContentType...), uint32(len(s.Value)))
			b = append(b, s.Value...)
			if level >= format.Expiry {
				b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, uint64(s.TTL)), uint64(s.By))
			}
			if level >= format.Renewals {
				b = append(b, oneIf(s.KeepTTL))
			}
		}
	}
	return b
}

func oneIf(is bool) byte {
	if is {
		return 1
	}
	return 0
}

// DecodeTxn decodes the encoding of Txn.AppendBinary. It copies each value, because a slice of `b` would keep the whole transaction in
// memory.
func DecodeTxn(b []byte) (*Txn, error) {
	if kindOf(b) != kindTxn {
		return nil, fmt.Errorf("%w: it is no transaction", ErrMalformed)
	}
	b, head := cutHead(b)
	r, long := reader{rest: b[1:]}, Level(b) >= format.Expiry
	if long {
		r.rest = b[2:]
	}
	t := &Txn{IdempotencyKey: string(r.bytes(r.number(1))), Since: raft.Index(r.number(8))}
	t.Head = head
	hasElse := r.number(1)
	value := func() []byte { return append([]byte(nil), r.bytes(r.number(4))...) }
	for range r.number(1) {
		c := Condition{Test: Test(r.number(1)), Key: string(r.bytes(r.number(2))), Version: raft.Index(r.number(8)), Value: value()}
		t.If = append(t.If, c)
	}
	steps := func() []Step {
		steps := make([]Step, r.number(1))
		for i := range steps {
			steps[i] = Step{Op: Op(r.number(1)), Key: string(r.bytes(r.number(2))), ContentType: intern(r.bytes(r.number(1))), Value: value()}
			if long {
				steps[i].TTL, steps[i].By = time.Duration(r.number(8)), int64(r.number(8))
			}
			if Level(b) >= format.Renewals {
				keep := r.number(1)
				steps[i].KeepTTL, r.short = keep == 1, r.short || keep > 1
			}
		}
		return steps
	}
	t.Then = steps()
	t.Else = steps()
	if r.short || len(r.rest) != 0 || hasElse > 1 || hasElse == 0 && len(t.Else) > 0 {
		return nil, fmt.Errorf("%w: the lengths of the fields do not match the %d bytes of the transaction", ErrMalformed, len(b))
	}
	if hasElse == 0 {
		t.Else = nil
	}
	if Level(t.head()) != Level(b) {
		return nil, fmt.Errorf("%w: the transaction has a higher format level than it needs", ErrMalformed)
	}
	return t, t.Valid()
}

// prepareTxn decodes a transaction, and computes the values that do not depend on the state.
func prepareTxn(e raft.Entry) (write, error) {
	t, err := DecodeTxn(e.Data)
	if err != nil {
		return write{}, err
	}
	for _, steps := range [][]Step{t.Then, t.Else} {
		for i := range steps {
			if s := &steps[i]; s.Op == Put {
				s.item = newItem(s.Key, s.Value, s.ContentType, s.TTL, e.Index)
			}
		}
	}
	w := write{txn: t, command: t.identity()}
	if t.IdempotencyKey != "" {
		w.identify(t.fingerprint())
	}
	return w, nil
}

// fingerprint is fingerprintOf for a transaction. The head keeps the inputs of the two apart.
func (t *Txn) fingerprint() fingerprint {
	const aboutPerStep = 64 // besides its key and value
	var sizeHint int
	for i := range t.Then {
		sizeHint += aboutPerStep + len(t.Then[i].Key) + len(t.Then[i].Value)
	}

	sum := sha256.Sum256(t.appendBody(slices.Grow(t.head(), sizeHint)))
	return fingerprint(sum[:len(fingerprint{})])
}
