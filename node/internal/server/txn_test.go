package server

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"raftlab/node"
	"raftlab/node/internal/kv"
)

func txn(t testing.TB, m *member, body string, headers ...string) reply {
	t.Helper()
	return do(t, m, "POST", txnPath, body, headers...)
}

func TestATransactionChecksReadsAndWritesTogether(t *testing.T) {
	members, _ := startThree(t, nil)
	for i, m := range members {
		key := fmt.Sprint("k", i)
		v := do(t, m, "PUT", "/"+key, "old", "Content-Type", "text/plain").want(t, 200).h.Get("Raft-Index")
		r := txn(t, m, fmt.Sprintf(`{"if":[{"key":%[1]q,"version":%[2]s},{"key":%[1]q,"value":"old"},{"key":"none","absent":true},{"key":%[1]q,"absent":false}],
			"then":[{"get":%[1]q},{"put":%[1]q,"value":"{}","content_type":"application/json"},{"put":"b","base64":"/w=="},{"get":"b"},{"delete":"b"},{"get":"b"}]}`, key, v)).want(t, 200)
		now := r.h.Get("Raft-Index")
		want := fmt.Sprintf(`{"succeeded":true,"results":[{"key":%[1]q,"existed":true,"version":%[2]s,"content_type":"text/plain","value":"old"},`+
			`{"key":%[1]q,"existed":true,"version":%[3]s},{"key":"b","existed":false,"version":%[3]s},{"key":"b","existed":true,"version":%[3]s,"content_type":"application/octet-stream","base64":"/w=="},`+
			`{"key":"b","existed":true},{"key":"b","existed":false}]}`, key, v, now)
		if strings.TrimSpace(r.body) != want {
			t.Errorf("the transaction returned\n%swant\n%s", r.body, want)
		}
		if got := do(t, members[0], "GET", "/"+key, "").want(t, 200); got.body != "{}" || got.h.Get("ETag") != `"`+now+`"` || got.h.Get("Content-Type") != typeJSON {
			t.Errorf("after the transaction, GET returned %q with the headers %v", got.body, got.h)
		}
		stale := fmt.Sprintf(`{"if":[{"key":"none","absent":true},{"key":%[1]q,"version":%[2]s}],"then":[{"delete":%[1]q}]`, key, v)
		f := txn(t, m, stale+`}`).wantError(t, 412, "condition_failed")
		if !strings.Contains(f.Message, fmt.Sprintf(`if[1] failed for key %q: the key's current ETag`, key)) || !strings.Contains(f.Message, now) {
			t.Errorf("the refusal says %q, want the condition, the key and its version", f.Message)
		}
		other := txn(t, m, stale+fmt.Sprintf(`,"else":[{"get":%q}]}`, key)).want(t, 200)
		if !strings.HasPrefix(other.body, `{"succeeded":false,"results":[{"key"`) || !strings.Contains(other.body, `"value":"{}"`) {
			t.Errorf("a transaction with else returned %s, want succeeded false and the value", other.body)
		}
	}
}

func TestARepeatedTransactionTakesEffectOnce(t *testing.T) {
	members, _ := startThree(t, nil)
	do(t, members[0], "PUT", "/k", "first").want(t, 200)
	body := `{"then":[{"get":"k"},{"put":"k","value":"second"}]}`
	id := []string{"Idempotency-Key", "once", "Idempotency-Since", "1"}
	first := txn(t, members[0], body, id...).want(t, 200)
	do(t, members[0], "PUT", "/k", "third").want(t, 200)
	for _, m := range members {
		again := txn(t, m, body, id...).want(t, 200)
		if again.body != first.body || again.h.Get("Raft-Index") != first.h.Get("Raft-Index") || again.h.Get("Idempotent-Replayed") != "true" {
			t.Errorf("the retry returned %s with the headers %v, want the first reply %s", again.body, again.h, first.body)
		}
		txn(t, m, `{"then":[{"put":"k","value":"other"}]}`, id...).wantError(t, 422, "idempotency_key_reused")
	}
	if got := do(t, members[1], "GET", "/k", "").want(t, 200); got.body != "third" {
		t.Errorf("after the retries the key has the value %q, want third", got.body)
	}
}

func TestABadTransactionGetsOneClearError(t *testing.T) {
	m := startOne(t, nil)
	long := func(n int) string { return strings.TrimSuffix(strings.Repeat(`{"get":"k"},`, n), ",") }
	for _, c := range []struct {
		body, code, says string
	}{
		{``, "bad_transaction", "not valid JSON"},
		{`[]`, "bad_transaction", "the body must be a JSON object"},
		{`{}`, "bad_transaction", "the transaction is empty"},
		{`{"then":[{"get":"k"}]`, "bad_transaction", "not valid JSON"},
		{`{"then":[{"get":"k"}]}{}`, "bad_transaction", "unexpected data after"},
		{`{"then":{"get":"k"}}`, "bad_transaction", "then must be a JSON array"},
		{`{"then":[{"get":"k"},]}`, "bad_transaction", "not valid JSON"},
		{`{"then":[{"get":"k",}]}`, "bad_transaction", "not valid JSON"},
		{`{"then":[{"get":"k","g\u0065t":null}]}`, "bad_transaction", `then[0] has the field "get" twice`},
		{`{"Then":[]}`, "bad_transaction", `unknown field "Then"`},
		{`{"then":[],"then":[]}`, "bad_transaction", `the field "then" twice`},
		{`{"then":[{"get":"k"},{"get":"k","put":"k"}]}`, "bad_transaction", "then[1] must have exactly one of the fields get, put, delete, add, renew and delete_prefix"},
		{`{"then":[{"put":"k","value":"v","ttl":"10"}]}`, "bad_transaction", "then[0]: the ttl must be a duration with a unit"},
		{`{"then":[{"delete":"k","ttl":"10s"}]}`, "bad_transaction", "ttl or keep_ttl only for put and add"},
		{`{"then":[{"add":"k","by":0.5}]}`, "bad_transaction", "by must be a 64-bit integer"},
		{`{"then":[{"put":"k","value":"v","by":2}]}`, "bad_transaction", "only valid for add"},
		{`{"then":[{"put":"k"}]}`, "bad_transaction", "then[0]: a put must have exactly one of the fields value and base64"},
		{`{"then":[{"put":"k","value":7}]}`, "bad_transaction", `then[0]: the field "value" must be a string`},
		{`{"then":[{"put":"k","value":"a","value":"b"}]}`, "bad_transaction", `then[0] has the field "value" twice`},
		{`{"then":[{"put":"k","base64":"?"}]}`, "bad_transaction", "then[0]: invalid base64"},
		{`{"then":[{"put":"k","value":"x","content_type":"text/html"}]}`, "bad_transaction", "the content type must be"},
		{`{"then":[{"put":"k","value":"{","content_type":"application/json"}]}`, "bad_json", "then[0]"},
		{`{"then":[{"delete":"k","value":"x"}]}`, "bad_transaction", "only valid for put"},
		{`{"else":[{"get":""}]}`, "bad_key", "else[0]: the key is empty"},
		{`{"if":[{"key":"k"}]}`, "bad_transaction", "if[0] must have exactly one of"},
		{`{"if":[{"version":1}]}`, "bad_key", "if[0]: the key is empty"},
		{`{"if":[{"key":"k","version":0}]}`, "bad_transaction", `use "absent":true`},
		{`{"if":[{"key":"k","version":1.5}]}`, "bad_transaction", "the key's ETag without quotes"},
		{`{"then":[` + long(kv.TxnStepsMax+1) + `]}`, "bad_transaction", `the list "then" has more than 128 elements`},
		{"{\"then\":[{\"get\":\"\xff\"}]}", "bad_transaction", "not UTF-8"},
		{`{"then":[{"put":"k","value":"\ud83d"}]}`, "bad_transaction", "surrogate"},
		{`{"then":[{"put":"k","value":"\ud83d\\ude00"}]}`, "bad_transaction", "surrogate"},
	} {
		if f := txn(t, m, c.body).wantError(t, 400, c.code); !strings.Contains(f.Message, c.says) {
			t.Errorf("%.100s: the error says %q, want %q", c.body, f.Message, c.says)
		}
	}
	txn(t, m, `{"then":[`+long(kv.TxnStepsMax)+`]}`).want(t, 200)
	if r := txn(t, m, `{"then":[{"put":"text","value":"\\ud83d \ud83d\ude00"},{"get":"text"}]}`).want(t, 200); !strings.Contains(r.body, `"value":"\\ud83d 😀"`) {
		t.Errorf("a value with a whole surrogate pair was read back as %s", r.body)
	}
	txn(t, m, `{"then":[{"get":"k"}]}`, "If-Match", "*").wantError(t, 400, "bad_condition")
	txn(t, m, strings.Repeat(" ", kv.ValueBytesMax+1)).wantError(t, 413, "too_large")
	do(t, m, "PUT", "/large", strings.Repeat("v", kv.TxnReadBytesMax)).want(t, 200)
	txn(t, m, `{"then":[{"get":"large"},{"get":"large"}]}`).wantError(t, 413, "too_large")
	txn(t, m, `{"then":[{"put":"k","value":"v"},{"get":"large"},{"get":"large"}]}`).wantError(t, 413, "too_large")
	do(t, m, "GET", "/k", "").wantError(t, 404, "key_not_found")
}

// The value takes more than half of the memory for large values, so only one reply at a time can contain it.
func TestLargeValuesInRepliesWaitForMemory(t *testing.T) {
	m := startOne(t, func(c *Config) { c.LargeValuesMax = kv.ValueBytesMax })
	do(t, m, "PUT", "/large", strings.Repeat("v", kv.ValueBytesMax*2/3)).want(t, 200)
	const read = `{"then":[{"get":"large"}]}`
	w := stuckWriter{httptest.NewRecorder(), make(chan struct{}), make(chan struct{})}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		m.server.ServeHTTP(w, httptest.NewRequest("POST", txnPath, strings.NewReader(read)))
	}()
	<-w.writing
	do(t, m, "POST", txnPath+"?timeout=50ms", read).wantError(t, 429, "too_many_requests")
	do(t, m, "POST", txnPath+"?timeout=50ms", `{"then":[{"put":"k","value":"v"},{"get":"large"}]}`).wantError(t, 429, "too_many_requests")
	do(t, m, "GET", "/k", "").wantError(t, 404, "key_not_found")
	close(w.release)
	<-ended
	txn(t, m, read).want(t, 200)
}

// The conditions would fail for a second copy, and the client would be told that nothing was done.
func TestATransactionWithAnUnknownOutcomeIsNotProposedAgain(t *testing.T) {
	m, fake := startFake(t, nil)
	var proposals atomic.Int32
	fake.propose = func(ctx context.Context, command []byte) (node.Applied, error) {
		applied, err := m.node.Propose(ctx, command)
		if err != nil || proposals.Add(1) > 1 {
			return applied, err
		}
		return node.Applied{}, node.ErrUnknown
	}

	txn(t, m, `{"if":[{"key":"k","absent":true}],"then":[{"put":"k","value":"v"}]}`).wantError(t, 504, "unknown")
}
