package httpkv

import (
	"context"
	"fmt"
	"slices"

	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

// This file chooses the keys of a trial. A store with several Raft groups has a leader for each, so a trial keeps to the keys of its writer.

// keysTriedMax is enough for a writer that is the leader of one group in sixteen.
const keysTriedMax = 100

func (t *trial) newKey() string { return fmt.Sprint(control.TrialKeyPrefix, t.store.nextID()) }

// newKeyOfWriter returns a new key that the writer serves itself, or any new key if it serves none.
func (t *trial) newKeyOfWriter(ctx context.Context) string {
	for range keysTriedMax {
		key := t.newKey()
		if !t.isLedElsewhere(ctx, key) {
			return key
		}
	}
	return t.newKey()
}

// isLedElsewhere reports whether the writer refuses or redirects a get of this key, while it still serves the key of its own put.
func (t *trial) isLedElsewhere(ctx context.Context, key string) bool {
	allNodesServe := !slices.ContainsFunc(t.puts, func(put exchange) bool { return !put.isOK() })
	if allNodesServe && !t.isThorough {
		return false
	}

	isRefused := func(key string) bool {
		read := t.get(ctx, t.put.node, key)
		return t.mayLackLeader(read) || read.ServedBy != ""
	}
	return isRefused(key) && !isRefused(t.put.op.Key)
}

// keepToKeysOfWriter repeats each put whose key belongs to another leader, so that all replies are about keys of the writer.
func (t *trial) keepToKeysOfWriter(ctx context.Context) error {
	for i, put := range t.puts {
		if put.node != t.put.node && t.isLedElsewhere(ctx, put.op.Key) {
			t.puts[i] = t.write(ctx, put.node, linearizability.Put, t.newKeyOfWriter(ctx), "")
		}
	}
	return nil
}
