package etcd

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
)

var errNoRoute = errors.New("404 Not Found")

// hash returns the hash of a node's keys. In the gateway of etcd 3.4 and of early releases of 3.5, HashKV has no route of its own. The
// adapter then hashes the keys itself, and does so on all nodes, because the two kinds of hashes differ.
func (s *System) hash(ctx context.Context, endpoint string) (string, error) {
	if !s.lacksHashKV.Load() {
		var reply struct {
			Hash number `json:"hash"`
		}
		err := s.call(ctx, endpoint, "/v3/maintenance/hashkv", map[string]any{}, &reply)
		if !errors.Is(err, errNoRoute) {
			return fmt.Sprintf("%08x", uint64(reply.Hash)), err
		}
		s.lacksHashKV.Store(true)
	}

	var reply struct {
		Header header `json:"header"`
		Pairs  []pair `json:"kvs"`
	}
	err := s.call(ctx, endpoint, "/v3/kv/range", map[string]any{"key": "AA==", "range_end": "AA==", "serializable": true}, &reply)
	state, _ := json.Marshal([]any{reply.Header.Revision, reply.Pairs}) // cannot fail for numbers and bytes
	return fmt.Sprintf("%.8x", sha256.Sum256(state)), err
}
