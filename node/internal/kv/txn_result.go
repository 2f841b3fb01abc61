package kv

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"raftlab/raft"
)

// TxnRememberedBytesMax is the largest encoding of a TxnResult that the store remembers for retries. With SessionsMax idempotency keys,
// the results take at most 40 MB. The result of a retry has TxnResult.Forgotten if the first result was larger.
const TxnRememberedBytesMax = 4 << 10

const (
	txnTooLarge   = 1 << 0
	txnForgotten  = 1 << 1
	txnNotANumber = 1 << 2
	txnRefused    = 1 << 3
)

// The first byte of the result of a step.
const (
	stepMissing = iota
	stepExisted
	stepDeleted // from format.Prefixes on; StepResult.Deleted follows at the end, and is not 0
	stepKept    // from format.Strict on; StepResult.Deleted and StepResult.Kept follow at the end, and the latter is not 0

	stepLock    = 1 << 6 // a flag, from format.Guarded on
	stepExpires = 1 << 7 // a flag, from format.Explicit on; StepResult.TTL follows at the very end, and is not 0
)

var errTxnResult = errors.New("kv: malformed result of a transaction")

// remembered returns the result that a session keeps.
func (r Result) remembered() Result {
	if r.Txn != nil && r.Txn.size() > TxnRememberedBytesMax {
		r.Txn = &TxnResult{Failed: r.Txn.Failed, Forgotten: true}
	}
	return r
}

func (r *TxnResult) size() int {
	n := 3
	for i := range r.Steps {
		n += 1 + 8 + 1 + len(r.Steps[i].ContentType) + 4 + len(r.Steps[i].Value)
		switch {
		case r.Steps[i].Kept > 0:
			n += 2 * 8
		case r.Steps[i].Deleted > 0:
			n += 8
		}
		if r.Steps[i].TTL != 0 {
			n += 8
		}
	}
	return n
}

// hasDeleted reports whether the encoding needs format.Prefixes.
func (r *TxnResult) hasDeleted() bool {
	return slices.ContainsFunc(r.Steps, func(s StepResult) bool { return s.Deleted > 0 })
}

// hasKept reports whether the encoding needs format.Strict.
func (r *TxnResult) hasKept() bool {
	return slices.ContainsFunc(r.Steps, func(s StepResult) bool { return s.Kept > 0 })
}

// hasTTL reports whether the encoding needs format.Explicit.
func (r *TxnResult) hasTTL() bool {
	return slices.ContainsFunc(r.Steps, func(s StepResult) bool { return s.TTL != 0 })
}

// hasLock reports whether the encoding needs format.Guarded.
func (r *TxnResult) hasLock() bool {
	return slices.ContainsFunc(r.Steps, func(s StepResult) bool { return s.Lock })
}

// append appends the encoding of the result, for the reply to another node and for the sessions in a snapshot: flags, Failed and the number
// of steps (1 byte each), the steps, and NotANumber or Refused (1 byte) if its flag is set.
func (r *TxnResult) append(b []byte) []byte {
	var flags byte
	if r.TooLarge {
		flags |= txnTooLarge
	}
	if r.Forgotten {
		flags |= txnForgotten
	}
	if r.NotANumber > 0 {
		flags |= txnNotANumber
	}
	if r.Refused > 0 {
		flags |= txnRefused
	}
	b = append(b, flags, byte(r.Failed), byte(len(r.Steps)))
	for i := range r.Steps {
		s := &r.Steps[i]
		var kind byte
		switch {
		case s.Kept > 0:
			kind = stepKept
		case s.Deleted > 0:
			kind = stepDeleted
		case s.Existed:
			kind = stepExisted
		}
		b = binary.BigEndian.AppendUint64(append(b, kind|oneIf(s.Lock)*stepLock|oneIf(s.TTL != 0)*stepExpires), uint64(s.ModIndex))
		b = append(append(b, byte(len(s.ContentType))), s.ContentType...)
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(s.Value))), s.Value...)
		if kind >= stepDeleted {
			b = binary.BigEndian.AppendUint64(b, uint64(s.Deleted))
		}
		if kind == stepKept {
			b = binary.BigEndian.AppendUint64(b, uint64(s.Kept))
		}
		if s.TTL != 0 {
			b = binary.BigEndian.AppendUint64(b, uint64(s.TTL))
		}
	}
	if r.NotANumber > 0 {
		b = append(b, byte(r.NotANumber))
	}
	if r.Refused > 0 {
		b = append(b, byte(r.Refused))
	}
	return b
}

func decodeTxnResult(b []byte) (*TxnResult, error) {
	r := reader{rest: b}
	flags := r.number(1)
	t := &TxnResult{TooLarge: flags&txnTooLarge != 0, Forgotten: flags&txnForgotten != 0, Failed: int(r.number(1))}
	if n := r.number(1); n > 0 {
		t.Steps = make([]StepResult, n)
	}
	for i := range t.Steps {
		first := r.number(1)
		kind := first &^ (stepExpires | stepLock)
		t.Steps[i] = StepResult{Existed: kind != stepMissing, ModIndex: raft.Index(r.number(8)), ContentType: intern(r.bytes(r.number(1))),
			Value: append([]byte(nil), r.bytes(r.number(4))...)}
		s := &t.Steps[i]
		s.Lock = first&stepLock != 0
		switch {
		case kind == stepDeleted:
			s.Deleted = int(r.number(8))
			r.short = r.short || s.Deleted <= 0
		case kind >= stepKept:
			s.Deleted, s.Kept = int(r.number(8)), int(r.number(8))
			s.Existed = s.Deleted > 0
			r.short = r.short || kind > stepKept || s.Deleted < 0 || s.Kept <= 0
		}
		if first&stepExpires != 0 {
			s.TTL = time.Duration(r.number(8))
			r.short = r.short || s.TTL <= 0
		}
	}
	if flags&txnNotANumber != 0 {
		t.NotANumber = int(r.number(1))
		r.short = r.short || t.NotANumber == 0 || t.NotANumber > TxnStepsMax
	}
	if flags&txnRefused != 0 {
		t.Refused = int(r.number(1))
		r.short = r.short || t.Refused == 0 || t.Refused > TxnStepsMax
	}
	if r.short || len(r.rest) > 0 || flags > txnTooLarge|txnForgotten|txnNotANumber|txnRefused || t.Failed > TxnStepsMax || len(t.Steps) > TxnStepsMax {
		return nil, errTxnResult
	}
	return t, nil
}
