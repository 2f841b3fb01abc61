package server

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"raftlab/node"
	"raftlab/node/internal/format"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/lockqueue"
)

func TestTheDeletionOfATreeKeepsItsLocks(t *testing.T) {
	m := startOne(t, nil)
	do(t, m, "PUT", "/v1/kv/shop/import/x81f?ttl=1h", `{"token":0}`, "Raft-Lock", "true").want(t, 200)
	putKeys(t, m, "shop/a")

	do(t, m, "DELETE", "/v1/kv?prefix=shop/", "").wantIn(t, `"deleted":1,"kept":1`)
	do(t, m, "DELETE", "/v1/kv?all=true", "").wantIn(t, `"deleted":0,"kept":1`)
	txn(t, m, `{"if":[{"key":"shop/a","absent":false}],"else":[{"delete_prefix":"shop/import/"}]}`).wantIn(t, `"deleted":0,"kept":1`)

	do(t, m, "DELETE", "/v1/kv/shop/import/x81f", "", "If-Match", "*").want(t, 200)
}

func TestDataThatResemblesALockIsNone(t *testing.T) {
	m := startOne(t, nil)
	for i, value := range []string{`{"User":"ada","Token":0}`, `{"user":"ada","token":1}`, `{"token":0}`, `{"token":1}`, string(lockqueue.Encode(0, ""))} {
		do(t, m, "PUT", fmt.Sprint("/v1/kv/job/put", i, "?ttl=1h"), value).want(t, 200)
		do(t, m, "PUT", fmt.Sprint("/v1/kv/job/new", i, "?ttl=1h"), value, "If-None-Match", "*", "Raft-Lock", "false").want(t, 200)
		txn(t, m, fmt.Sprintf(`{"then":[{"put":"job/txn%d","value":%q,"ttl":"1h"}]}`, i, value)).want(t, 200)
	}

	do(t, m, "GET", "/v1/kv?prefix=job/", "", "Raft-Contender", "*").wantIn(t, `{"keys":[],`)
	do(t, m, "GET", "/v1/kv?prefix=job/&limit=1", "").wantIn(t, `"lock":false`)
	do(t, m, "DELETE", "/v1/kv?prefix=job/", "").wantIn(t, `"deleted":15}`)
}

func TestEachWayToJoinAQueueMarksALock(t *testing.T) {
	m := startOne(t, nil)
	do(t, m, "PUT", "/v1/kv/job/script?ttl=1h", `{"token":0}`, "If-None-Match", "*").want(t, 200)
	do(t, m, "PUT", "/v1/kv/job/old-client?ttl=1h", string(lockqueue.Encode(0, "a")), "If-None-Match", "*").want(t, 200)
	txn(t, m, `{"then":[{"put":"job/txn","value":"{\"token\":0}","ttl":"1h"},{"put":"job/data","value":"v","ttl":"1h"}]}`, "Raft-Lock", "true").want(t, 200)

	do(t, m, "GET", "/v1/kv?prefix=job/script", "").wantIn(t, `"lock":true`)
	do(t, m, "DELETE", "/v1/kv?prefix=job/", "").wantIn(t, `"deleted":1,"kept":3`)
}

func TestAMarkThatMakesNoLockIsRefused(t *testing.T) {
	m := startOne(t, nil)
	for path, value := range map[string]string{"job/a": `{"token":0}`, "job?ttl=1h": `{"token":0}`, "job/a?ttl=1h": `{"token":0,"host":"a"}`} {
		do(t, m, "PUT", "/v1/kv/"+path, value, "Raft-Lock", "true").wantError(t, 400, "bad_parameter")
	}
	do(t, m, "PUT", "/v1/kv/job/a?ttl=1h", `{"token":0}`, "Raft-Lock", "yes").wantError(t, 400, "bad_parameter")
	txn(t, m, `{"then":[{"put":"job/a","value":"v"}]}`, "Raft-Lock", "true").wantError(t, 400, "bad_parameter")
}

func TestAnExpiredHolderCannotReturnToTheQueue(t *testing.T) {
	m := startOne(t, nil)
	first := do(t, m, "PUT", "/v1/kv/job/a?ttl=1h", `{"token":0}`, "Raft-Lock", "true").want(t, 200)
	second := fmt.Sprintf(`{"token":%s,"value":"ready"}`, first.h.Get("Raft-Index"))
	do(t, m, "PUT", "/v1/kv/job/a?ttl=1h", second, "Raft-Lock", "true").want(t, 200)
	do(t, m, "DELETE", "/v1/kv/job/a", "").want(t, 200)

	for _, value := range []string{second, `{"token":999999}`} {
		for _, mark := range [][]string{{"Raft-Lock", "true"}, nil} {
			do(t, m, "PUT", "/v1/kv/job/a?ttl=1h", value, mark...).wantError(t, 412, "condition_failed")
			txn(t, m, fmt.Sprintf(`{"then":[{"put":"job/a","value":%q,"ttl":"1h"}]}`, value), mark...).wantError(t, 412, "condition_failed")
		}
	}
	do(t, m, "GET", "/v1/kv/job/a", "").want(t, 404)
}

func TestDataWithATokenNeedsTheHeaderOnlyIfItExpiresBesideALock(t *testing.T) {
	m := startOne(t, nil)
	do(t, m, "PUT", "/v1/kv/job/a?ttl=1h", `{"token":0}`, "Raft-Lock", "true").want(t, 200)

	for _, path := range []string{"logins/ada?ttl=1h", "job/below/ada?ttl=1h", "job/highest"} {
		do(t, m, "PUT", "/v1/kv/"+path, `{"token":1}`).want(t, 200)
	}
	do(t, m, "PUT", "/v1/kv/job/data?ttl=1h", `{"token":1}`).wantError(t, 412, "condition_failed")
	do(t, m, "PUT", "/v1/kv/job/data?ttl=1h", `{"token":1}`, "Raft-Lock", "false", "If-None-Match", "*").want(t, 200)
	do(t, m, "DELETE", "/v1/kv?all=true", "").wantIn(t, `"deleted":4,"kept":1`)
}

func TestOnlyTheHeaderLetsAWriteTurnAContenderIntoData(t *testing.T) {
	m := startOne(t, nil)
	for _, write := range []func(headers ...string) reply{
		func(h ...string) reply { return do(t, m, "PUT", "/v1/kv/job/a?ttl=1h", `{"token":0}`, h...) },
		func(h ...string) reply {
			return do(t, m, "PUT", "/v1/kv/job/a?keep_ttl", `{"token":0,"host":"a"}`, h...)
		},
		func(h ...string) reply { return do(t, m, "PUT", "/job%2Fa", "data", h...) },
		func(h ...string) reply {
			return txn(t, m, `{"if":[{"key":"none","absent":false}],"else":[{"put":"job/a","value":"data"}]}`, h...)
		},
	} {
		do(t, m, "PUT", "/v1/kv/job/a?ttl=1h", `{"token":0}`, "Raft-Lock", "true").want(t, 200)
		write().wantError(t, 409, "key_is_lock")
		do(t, m, "GET", "/v1/kv?prefix=job/", "", "Raft-Contender", "*").wantIn(t, `"lock":true`)

		write("Raft-Lock", "false").want(t, 200)
		do(t, m, "GET", "/v1/kv?prefix=job/", "", "Raft-Contender", "*").wantIn(t, `{"keys":[],`)
	}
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

func TestDuringAnUpgradeWritesGoOnAndLocksStay(t *testing.T) {
	m := startOne(t, func(c *Config) { c.Node = besideOldMember{c.Node} })
	do(t, m, "PUT", "/v1/kv/shop/import/x81f?ttl=1h", `{"token":0}`, "Raft-Lock", "true").want(t, 200)
	txn(t, m, `{"then":[{"add":"shop/visits"}]}`).want(t, 200)

	do(t, m, "GET", "/v1/kv?prefix=shop/import/", "", "Raft-Contender", "*").wantIn(t, `"lock":true`)
	do(t, m, "DELETE", "/v1/kv?prefix=shop/", "").wantIn(t, `"deleted":1,"kept":1`)
}

func TestOneApplicationCannotUseTheRoomOfAnotherForIdempotencyKeys(t *testing.T) {
	network := newNetwork()
	network.remembers = 1
	m := startOneOn(t, network, func(c *Config) {
		c.Tokens = new(Tokens)
		err := c.Tokens.Set([]string{"all-secret"}, nil, nil, []Grant{
			{Name: "bulk", Token: "bulk-secret", Write: []string{"bulk/"}},
			{Name: "shop", Token: "shop-secret", Write: []string{"shop/"}},
		})
		if err != nil {
			t.Fatal(err)
		}
	})
	write := func(name string, i int) reply {
		return do(t, m, "PUT", "/v1/kv/"+name+"/k", "v", "Authorization", "Bearer "+name+"-secret", "Idempotency-Key", fmt.Sprint(i))
	}

	_, limit, _ := m.store.Traces()
	for i := range limit {
		write("bulk", i).want(t, 200)
	}
	write("bulk", limit).wantError(t, 429, "too_many_idempotency_keys")
	write("shop", 0).want(t, 200)
	write("all", 0).want(t, 200)
}

// Ten times the usual thousand sessions, whose numbers fit the log.
func TestALargeTreeOfExpiringTokensIsDeletedWhole(t *testing.T) {
	m := startOne(t, nil)
	for batch := range 100 {
		var puts []string
		for i := range 100 {
			puts = append(puts, fmt.Sprintf(`{"put":"logins/%d/%d","value":"{\"token\":%[1]d}","ttl":"1h"}`, batch, i))
		}
		txn(t, m, `{"then":[`+strings.Join(puts, ",")+`]}`).want(t, 200)
	}
	do(t, m, "DELETE", "/v1/kv?prefix=logins/", "").wantIn(t, `"deleted":10000}`)
}
