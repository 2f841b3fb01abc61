package server

import (
	"context"
	"fmt"
	"slices"

	"raftlab/node"
	"raftlab/node/internal/kv"
)

// encodeTxn encodes a transaction with the headers that prepareWrite has copied into a command. It is strict only if that makes a
// difference, because the first strict command closes the way back to the previous release.
func encodeTxn(t *kv.Txn, headers kv.Command, sizeHint int) ([]byte, error) {
	t.IdempotencyKey, t.Since, t.ClientKey = headers.IdempotencyKey, headers.Since, headers.ClientKey
	t.Strict = headers.Strict || slices.ContainsFunc(t.Then, deletesPrefix) || slices.ContainsFunc(t.Else, deletesPrefix)
	return t.AppendBinary(make([]byte, 0, sizeHint))
}

func deletesPrefix(s kv.Step) bool { return s.Op == kv.DeletePrefix }

// proposeRelaxed proposes a command that the leader has refused as too new, in the form that the previous release understands. Writes
// therefore go on during an upgrade. The deletion of a prefix with a lock stays refused, because this form would delete the lock.
func (k *keyHandler) proposeRelaxed(ctx context.Context, command []byte, tooOld error) (node.Applied, error) {
	relaxed, wasStrict := kv.Relaxed(command)
	if !wasStrict {
		return node.Applied{}, tooOld
	}

	for _, prefix := range deletedPrefixes(relaxed) {
		_, err := k.node.ReadIndex(ctx)
		if err != nil {
			return node.Applied{}, tooOld
		}

		lock := firstInLock(k.store.View(), prefix)
		if lock != "" {
			return node.Applied{}, fmt.Errorf("the deletion must keep the key %q of a lock: %w", lock, tooOld)
		}
	}
	return k.node.Propose(ctx, relaxed)
}

func deletedPrefixes(command []byte) (prefixes []string) {
	t, err := kv.DecodeTxn(command)
	if err != nil { // a PUT or DELETE
		return nil
	}

	for _, s := range slices.Concat(t.Then, t.Else) {
		if deletesPrefix(s) {
			prefixes = append(prefixes, s.Key)
		}
	}
	return prefixes
}

// firstInLock returns the first key with the prefix that belongs to a lock, or an empty string.
func firstInLock(view kv.View, prefix string) (found string) {
	view.Ascend(prefix, "", func(key string, item *kv.Item) bool {
		if kv.InLock(key, item) {
			found = key
		}
		return found == ""
	})
	return found
}
