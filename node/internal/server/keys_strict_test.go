package server

import (
	"context"
	"fmt"
	"testing"

	"raftlab/node"
	"raftlab/node/internal/format"
	"raftlab/node/internal/kv"
)

func TestTheDeletionOfATreeKeepsItsLocks(t *testing.T) {
	m := startOne(t, nil)
	do(t, m, "PUT", "/v1/kv/shop/import/x81f?ttl=1h", `{"token":0}`).want(t, 200)
	putKeys(t, m, "shop/a")

	do(t, m, "DELETE", "/v1/kv?prefix=shop/", "").wantIn(t, `"deleted":1,"kept":1`)
	do(t, m, "DELETE", "/v1/kv?all=true", "").wantIn(t, `"deleted":0,"kept":1`)
	txn(t, m, `{"if":[{"key":"shop/a","absent":false}],"else":[{"delete_prefix":"shop/import/"}]}`).wantIn(t, `"deleted":0,"kept":1`)

	do(t, m, "DELETE", "/v1/kv/shop/import/x81f", "", "If-Match", "*").want(t, 200)
}

func TestARetryWithoutSinceIsRefusedAfterOthersHavePushedOutItsKey(t *testing.T) {
	network := newNetwork()
	network.remembers = 1
	m := startOneOn(t, network, nil)
	charge := func() reply { return txn(t, m, `{"then":[{"add":"charged"}]}`, "Idempotency-Key", "7d1e") }
	charge().want(t, 200)

	_, limit, _ := m.store.Traces()
	for i := 1; i < limit; i++ {
		do(t, m, "PUT", "/seen", "v", "Idempotency-Key", fmt.Sprint(i)).want(t, 200)
	}
	do(t, m, "PUT", "/seen", "v", "Idempotency-Key", "last").wantError(t, 429, "too_many_idempotency_keys")
	charge().wantError(t, 409, "idempotency_key_forgotten")
}

// besideOldMember is a node whose cluster has a member of the previous release.
type besideOldMember struct{ Node }

func (n besideOldMember) Propose(ctx context.Context, command []byte) (node.Applied, error) {
	if kv.Level(command) > format.Previous {
		return node.Applied{}, node.ErrMemberTooOld
	}
	return n.Node.Propose(ctx, command)
}

func TestDuringAnUpgradeOnlyTheDeletionOfATreeWithALockIsRefused(t *testing.T) {
	m := startOne(t, func(c *Config) { c.Node = besideOldMember{c.Node} })
	do(t, m, "PUT", "/v1/kv/shop/import/x81f?ttl=1h", `{"token":0}`, "Idempotency-Key", "lock").want(t, 200)
	putKeys(t, m, "shop/stock/a")

	do(t, m, "DELETE", "/v1/kv?prefix=shop/", "").wantError(t, 503, "member_too_old")
	do(t, m, "DELETE", "/v1/kv?prefix=shop/stock/", "").wantIn(t, `"deleted":1`)
}
