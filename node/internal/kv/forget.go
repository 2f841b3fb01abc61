package kv

import (
	"encoding/binary"
	"fmt"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

// Forget is the command with which a leader frees the memory of the remembered results of transactions, the oldest first. Their idempotency
// keys stay, so a retry still has no effect, and gets TxnResult.Forgotten. It requires format level format.Expiry on every node.
type Forget struct {
	Keep uint32 // bytes of results that may remain; see Store.ResultsBytes
}

// AppendBinary appends the encoding: format.Expiry and kindForget (1 byte each), then Keep (4 bytes, big-endian).
func (f Forget) AppendBinary(b []byte) ([]byte, error) {
	return binary.BigEndian.AppendUint32(append(b, byte(format.Expiry), kindForget), f.Keep), nil
}

func decodeForget(b []byte) (*Forget, error) {
	if len(b) != 2+4 {
		return nil, fmt.Errorf("%w: a command that forgets results has %d bytes, must have 6", ErrMalformed, len(b))
	}
	return &Forget{Keep: binary.BigEndian.Uint32(b[2:])}, nil
}

func (s *sessions) forgetResults(keep int64) {
	s.byIndex.Copy().Scan(func(_ raft.Index, old *session) bool {
		if s.resultsBytes > keep && old.first.Txn != nil && len(old.first.Txn.Steps) > 0 {
			smaller := *old
			smaller.first.Txn = &TxnResult{Failed: old.first.Txn.Failed, Forgotten: true}
			s.count(old, -1)
			s.add(&smaller)
		}
		return s.resultsBytes > keep
	})
}

// ResultsBytes returns the part of StateBytes that belongs to the remembered results of transactions.
func (s *Store) ResultsBytes() int64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.sessions.resultsBytes
}
