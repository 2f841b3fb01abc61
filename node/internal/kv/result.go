package kv

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"raftlab/raft"
)

// resultErrors are the possible errors of a Result. Messages between nodes contain the position of an error in this list, so
// add new errors at the end.
var resultErrors = []error{nil, ErrMalformed, ErrKeyReused, ErrKeyForgotten, ErrTracesFull}

const (
	resultBytes = 2 + 3*8

	resultDone    = 1 << 0
	resultExisted = 1 << 1
	resultRepeat  = 1 << 2

	resultRefusalShift = 3 // the flags above have Result.Refusal, from format.Guarded on
)

// flags encodes the boolean fields of a Result and its Refusal, for messages and for the sessions in a snapshot.
func (r Result) flags() (flags byte) {
	for i, set := range [...]bool{r.Done, r.Existed, r.Repeat} {
		if set {
			flags |= 1 << i
		}
	}
	return flags | byte(r.Refusal)<<resultRefusalShift
}

// AppendResult appends the encoding of a Result, for the reply to another node. The encoding is: flags and error code (a
// byte each), then Index, Term and Current (8 bytes each), and for a transaction its TxnResult.
func (s *Store) AppendResult(b []byte, result any) ([]byte, error) {
	r, ok := result.(Result)
	code := slices.IndexFunc(resultErrors, func(e error) bool { return errors.Is(r.Err, e) })
	if !ok || code < 0 {
		return b, fmt.Errorf("kv: cannot encode the result %v of type %T", result, result)
	}
	b = binary.BigEndian.AppendUint64(append(b, r.flags(), byte(code)), uint64(r.Index))
	b = binary.BigEndian.AppendUint64(b, uint64(r.Term))
	b = binary.BigEndian.AppendUint64(b, uint64(r.Current))
	if r.Txn != nil {
		b = r.Txn.append(b)
	}
	return b, nil
}

// DecodeResult decodes the encoding of AppendResult.
func (s *Store) DecodeResult(b []byte) (any, error) {
	if len(b) < resultBytes || int(b[1]) >= len(resultErrors) {
		return nil, fmt.Errorf("kv: cannot decode a result of %d bytes: the other node runs another release", len(b))
	}
	word := func(at int) uint64 { return binary.BigEndian.Uint64(b[at:]) }
	var txn *TxnResult
	if len(b) > resultBytes {
		var err error
		if txn, err = decodeTxnResult(b[resultBytes:]); err != nil {
			return nil, err
		}
	}
	return Result{
		Txn: txn, Index: raft.Index(word(2)), Term: raft.Term(word(10)), Current: raft.Index(word(18)),
		Done: b[0]&resultDone != 0, Existed: b[0]&resultExisted != 0, Repeat: b[0]&resultRepeat != 0,
		Err: resultErrors[b[1]], Refusal: LockRefusal(b[0] >> resultRefusalShift),
	}, nil
}
