package server

import (
	"fmt"
	"strings"
	"testing"
)

// A retry gets the result of the first request even if the client sends it to another node.
func TestRequestsWithOneIdempotencyKeyTakeEffectOnce(t *testing.T) {
	members, _ := startThree(t, nil)
	same := func(what string, a, b reply) {
		t.Helper()
		for _, name := range []string{"ETag", "Raft-Index", "Raft-Term", "Content-Type"} {
			if a.h.Get(name) != b.h.Get(name) {
				t.Errorf("%s: the retry got the header %s: %q, want %q as in the first reply", what, name, b.h.Get(name), a.h.Get(name))
			}
		}
		if a.h.Get("Idempotent-Replayed") != "" || b.h.Get("Idempotent-Replayed") != "true" {
			t.Errorf("%s: Idempotent-Replayed is %q in the first reply and %q in the second; want it only in the second",
				what, a.h.Get("Idempotent-Replayed"), b.h.Get("Idempotent-Replayed"))
		}
		if b.code != a.code || a.code == 200 && b.body != a.body {
			t.Errorf("%s: the retry got status %d and body %s; the first reply had status %d and body %s, want equal replies", what, b.code, b.body, a.code, a.body)
		}
	}
	for i, m := range members {
		path, other := fmt.Sprintf("/k%d", i), members[(i+1)%3]
		id := func(n string) []string { return []string{"Idempotency-Key", n + path} }
		put := do(t, m, "PUT", path, "mine", id(`"quoted"`)...).want(t, 200)
		do(t, m, "PUT", path, "theirs").want(t, 200)
		same("PUT", put, do(t, other, "PUT", path, "mine", id(`"quoted"`)...))

		create := append(id("create"), "If-None-Match", "*")
		refused := do(t, m, "PUT", path, "mine", create...)
		refused.wantError(t, 412, "condition_failed")
		do(t, m, "DELETE", path, "").want(t, 200)
		again := do(t, other, "PUT", path, "mine", create...)
		again.wantError(t, 412, "condition_failed")
		same("PUT that was refused", refused, again)

		do(t, m, "PUT", path, "theirs").want(t, 200)
		del := do(t, m, "DELETE", path, "", id("delete")...).want(t, 200)
		do(t, m, "PUT", path, "theirs").want(t, 200)
		same("DELETE", del, do(t, other, "DELETE", path, "", id("delete")...))

		for name, r := range map[string]reply{
			"value":     do(t, other, "PUT", path, "another", id("create")...),
			"condition": do(t, other, "PUT", path, "mine", id("create")...),
			"method":    do(t, other, "DELETE", path, "", id("create")...),
			"key":       do(t, other, "PUT", path+"x", "mine", create...),
			"type":      do(t, other, "PUT", path, "mine", append([]string{"Content-Type", "text/plain"}, create...)...),
		} {
			if f := r.wantError(t, 422, "idempotency_key_reused"); !strings.Contains(f.Message, "nothing was done") {
				t.Errorf("a request with the same Idempotency-Key but another %s got the message %q, want it to say that nothing was done", name, f.Message)
			}
		}
		if got := do(t, m, "GET", path, "").want(t, 200); got.body != "theirs" {
			t.Errorf("after the refused requests the key has the value %q, want no change", got.body)
		}
		do(t, m, "GET", path, "", id("create")...).want(t, 200) // GET ignores Idempotency-Key, so this is no reuse of the key
	}
}

func TestTheRetryOfASuccessfulCompareAndSetSucceeds(t *testing.T) {
	m := startOne(t, nil)
	version := do(t, m, "PUT", "/k", "old").want(t, 200).h.Get("Etag")
	headers := []string{"If-Match", version, "Idempotency-Key", "once"}

	do(t, m, "PUT", "/k", "new", headers...).want(t, 200)
	do(t, m, "PUT", "/k", "new", headers...).want(t, 200)
}

// The 409 reply contains a Raft-Index, which the client can send as Idempotency-Since in a new request.
func TestARetryIsRefusedIfItsIdempotencyKeyMayBeForgotten(t *testing.T) {
	network := newNetwork()
	network.remembers = 3
	members, _ := startThreeOn(t, network, nil)
	with := func(key, since string) []string { return []string{"Idempotency-Key", key, "Idempotency-Since", since} }
	first := do(t, members[0], "PUT", "/k", "v", with("first", "1")...).want(t, 200)
	for _, m := range members {
		again := do(t, m, "PUT", "/k", "v", with("first", "1")...).want(t, 200)
		if again.h.Get("Raft-Index") != first.h.Get("Raft-Index") || again.h.Get("Idempotent-Replayed") != "true" {
			t.Errorf("the retry got the headers %v, want the Raft-Index %s of the first attempt", again.h, first.h.Get("Raft-Index"))
		}
	}
	for _, key := range []string{"b", "c", "d"} {
		do(t, members[0], "PUT", "/k", "w", "Idempotency-Key", key).want(t, 200)
	}
	for _, m := range members {
		late := do(t, m, "PUT", "/k", "v", with("first", "1")...)
		late.wantError(t, 409, "idempotency_key_forgotten")
		if late.h.Get("Retry-After") != "" {
			t.Error("the refusal has the header Retry-After; want no such header, because a retry would be refused too")
		}
		do(t, m, "PUT", "/k", "w", with("new-"+m.address, late.h.Get("Raft-Index"))...).want(t, 200)
	}
	for name, h := range map[string][]string{
		"no number": with("k", "soon"), "zero": with("k", "0"), "without key": {"Idempotency-Since", "1"},
		"twice": {"Idempotency-Key", "k", "Idempotency-Since", "1", "Idempotency-Since", "1"},
	} {
		if f := do(t, members[1], "PUT", "/k", "v", h...).wantError(t, 400, "bad_idempotency_since"); !strings.Contains(f.Message, "the Raft-Index of any response") {
			t.Errorf("Idempotency-Since, %s: the error message does not explain the header: %s", name, f.Message)
		}
	}
}
