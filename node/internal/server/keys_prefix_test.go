package server

import (
	"fmt"
	"strings"
	"testing"
)

func putKeys(t *testing.T, m *member, keys ...string) (index string) {
	t.Helper()
	for len(keys) > 0 {
		var steps []string
		for len(keys) > 0 && len(steps) < 128 {
			steps, keys = append(steps, fmt.Sprintf(`{"put":%q,"value":"v"}`, keys[0])), keys[1:]
		}
		index = txn(t, m, `{"then":[`+strings.Join(steps, ",")+`]}`).want(t, 200).h.Get("Raft-Index")
	}
	return index
}

func (r reply) wantIn(t *testing.T, part string) {
	t.Helper()
	if !strings.Contains(r.want(t, 200).body, part) {
		t.Errorf("the reply is %s, want %s in it", r.body, part)
	}
}

func TestEachNodeDeletesAPrefixOnceAndTellsItsNumber(t *testing.T) {
	members, _ := startThree(t, nil)
	for i, m := range members {
		id := []string{"Idempotency-Key", fmt.Sprint("once", i)}
		putKeys(t, m, "app", "app/a", "app/b/c", "app0")
		do(t, m, "DELETE", "/v1/kv?prefix=app/", "", id...).wantIn(t, `{"status":"ok","deleted":2}`)

		putKeys(t, m, "app/a")
		do(t, members[0], "DELETE", "/v1/kv?prefix=app/", "", id...).wantIn(t, `"deleted":2`)
		do(t, m, "DELETE", "/v1/kv?prefix=app", "", id...).wantError(t, 422, "idempotency_key_reused")
		do(t, m, "GET", "/v1/kv?count", "").wantIn(t, `"count":3`)

		do(t, m, "DELETE", "/v1/kv?all=true", "").wantIn(t, `"deleted":3`)
		do(t, m, "DELETE", "/v1/kv?prefix=app", "").wantIn(t, `"deleted":0`)
	}
}

func TestTheRetryOfTheDeletionOfAnEmptyTreeKeepsNewKeys(t *testing.T) {
	m := startOne(t, nil)
	id := []string{"Idempotency-Key", "once"}
	do(t, m, "DELETE", "/v1/kv?prefix=app/", "", id...).wantIn(t, `"deleted":0`)

	putKeys(t, m, "app/a")
	do(t, m, "DELETE", "/v1/kv?prefix=app/", "", id...).wantIn(t, `"deleted":0`)
	do(t, m, "GET", "/v1/kv/app/a", "").want(t, 200)
}

func TestATransactionReplacesATree(t *testing.T) {
	m := startOne(t, nil)
	putKeys(t, m, "app/a", "app/b", "other")

	txn(t, m, `{"then":[{"delete_prefix":"app/"},{"get":"app/a"},{"put":"app/b","value":"new"},{"delete_prefix":"none"}]}`).
		wantIn(t, `[{"key":"app/","existed":true,"deleted":2},{"key":"app/a","existed":false},{"key":"app/b","existed":false,`)
	txn(t, m, `{"then":[{"delete_prefix":"none"},{"delete_prefix":"","all":true}]}`).
		wantIn(t, `[{"key":"none","existed":false,"deleted":0},{"key":"","existed":true,"deleted":2}]`)
}

func TestAnUnclearRequestForAPrefixDeletesNothing(t *testing.T) {
	m := startOne(t, nil)
	putKeys(t, m, "k")
	for _, c := range []struct{ request, body, code, says string }{
		{"DELETE /v1/kv", "", "bad_parameter", "the prefix is missing or empty"},
		{"DELETE /v1/kv?prefix=", "", "bad_parameter", "the prefix is missing or empty"},
		{"DELETE /v1/kv?prefix=&all=false", "", "bad_parameter", "the prefix is missing or empty"},
		{"DELETE /v1/kv?prefix=&all=", "", "bad_parameter", "true or false"},
		{"DELETE /v1/kv?prefix=k&all=true", "", "bad_parameter", "mutually exclusive"},
		{"DELETE /v1/kv?prefix=k&limit=1", "", "bad_parameter", "unknown parameter"},
		{"DELETE /v1/kv?prefix=k&consistency=stale", "", "bad_parameter", "only for reads"},
		{"DELETE /v1/kv?prefix=%ff", "", "bad_parameter", "UTF-8"},
		{"DELETE /v1/kv?all=true", "prefix=app/", "bad_body", "no body"},
		{"DELETE /v1/kv/?prefix=k", "", "bad_key", "empty"},
		{"POST /v1/txn", `{"then":[{"delete_prefix":""}]}`, "bad_transaction", "the prefix is empty"},
		{"POST /v1/txn", `{"then":[{"delete_prefix":null,"all":true}]}`, "bad_transaction", "exactly one"},
		{"POST /v1/txn", `{"then":[{"delete_prefix":"k","all":true}]}`, "bad_transaction", "is only valid with"},
		{"POST /v1/txn", `{"then":[{"delete":"k","all":true}]}`, "bad_transaction", "is only valid with"},
		{"POST /v1/txn", `{"then":[{"delete_prefix":"k","value":"v"}]}`, "bad_transaction", "only valid for put"},
		{"GET /v1/kv?count&limit=10", "", "bad_parameter", "cannot be combined"},
		{"GET /v1/kv?delimiter=", "", "bad_parameter", "such as /"},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		if f := do(t, m, method, path, c.body).wantError(t, 400, c.code); !strings.Contains(f.Message, c.says) {
			t.Errorf("%s %s: the error says %q, want %q", c.request, c.body, f.Message, c.says)
		}
	}
	do(t, m, "DELETE", "/v1/kv?prefix=k", "", "If-Match", "*").wantError(t, 400, "bad_condition")
	do(t, m, "GET", "/k", "").want(t, 200)
}

func TestAListShowsOneLevelInPages(t *testing.T) {
	m := startOne(t, nil)
	putKeys(t, m, "app/a", "app/b/1", "app/b/2/x", "app/c/1", "app/d", "other")
	const level = "/v1/kv?prefix=app/&delimiter=/&limit=2"

	do(t, m, "GET", level, "").wantIn(t, `"content_type":"text/plain"}],"prefixes":["app/b/"],"next":"app/b/",`)
	do(t, m, "GET", level+"&after=app/b/", "").wantIn(t, `}],"prefixes":["app/c/"],"index"`)
	do(t, m, "GET", level+"&after=app/c/&values", "").wantIn(t, `"value":"v"}],"prefixes":[],"index"`)
}

func TestAPageOrACountAtAnIndexShowsAPrefixThatWasDeletedSince(t *testing.T) {
	m := startOne(t, nil)
	for _, keys := range []int{3, 1001} { // the history has the keys, or only their prefix
		var tree []string
		for i := range keys {
			tree = append(tree, fmt.Sprintf("app/m/%04d", i))
		}
		at := putKeys(t, m, append(tree, "app/a", "app/b", "app/y/1", "app/z")...)
		before := map[string]string{}
		for _, query := range []string{"prefix=app/", "prefix=app/m/0", "after=app/m/0001", "prefix=app/&count", "prefix=app/&delimiter=/&after=app/b&limit=1"} {
			before[query] = do(t, m, "GET", "/v1/kv?"+query, "").want(t, 200).body
		}

		do(t, m, "DELETE", "/v1/kv?prefix=app/m", "").want(t, 200)
		for query, want := range before {
			do(t, m, "GET", "/v1/kv?at="+at+"&"+query, "").wantIn(t, want)
		}
	}
}
