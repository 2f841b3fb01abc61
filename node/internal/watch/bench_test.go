package watch

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// BenchmarkOverwrite applies the Puts of a Go client to a store with a hub: random keys, each with a random idempotency key.
func BenchmarkOverwrite(b *testing.B) {
	store := kv.New()
	defer NewHub(store, 8<<20, nil).Close()
	value := make([]byte, 256)
	var data []byte

	for index := raft.Index(1); b.Loop(); index++ {
		c := kv.Command{Op: kv.Put, Key: fmt.Sprint("key-", rand.IntN(100_000)), Value: value, IdempotencyKey: fmt.Sprint(rand.Uint64()), Since: index}
		data, _ = c.AppendBinary(data[:0])
		store.Apply(raft.Entry{Term: 1, Index: index, Data: data})
	}
}
