package server

import (
	"encoding/json/v2"
	"strings"
	"testing"

	"raftlab/node/internal/putbatch"
)

func sendBatch(t *testing.T, m *member, token string, status int, puts ...putbatch.Put) []putbatch.Result {
	t.Helper()
	body, _ := json.Marshal(putbatch.Request{Puts: puts})
	var reply putbatch.Reply
	decode(t, do(t, m, "POST", batchPath, string(body), "Authorization", "Bearer "+token).want(t, status), &reply)
	return reply.Results
}

func TestEachPutOfABatchHasItsOwnRightsConditionAndEntry(t *testing.T) {
	tokens := new(Tokens)
	setGrants(t, tokens, Grant{Name: "shop", Token: "secret", Write: []string{"a/"}})
	m := startOne(t, func(c *Config) { c.Tokens = tokens })

	got := sendBatch(t, m, "secret", 207, putbatch.Put{Key: "a/1"}, putbatch.Put{Key: "a/2", Query: "ttl=1h"}, putbatch.Put{Key: "b/1"},
		putbatch.Put{Key: "a/3", Headers: map[string]string{"if-match": `"1"`}}, putbatch.Put{Key: "a/4", Query: "ttl=1"})
	for i, want := range []int{200, 200, 403, 412, 400} {
		if got[i].Status != want || (got[i].Error == nil) != (want == 200) {
			t.Errorf("the write %d has got %d %s, want %d", i, got[i].Status, got[i].Error, want)
		}
	}
	stored, _, _ := m.store.List("", "", limitMax)
	if len(stored) != 2 || uint64(stored[0].Item.ModIndex) != got[0].Version || got[0].Version == got[1].Version {
		t.Errorf("the store has %+v after the results %+v, want two keys with their own versions", stored, got[:2])
	}
}

func TestASinglePutRepeatsAPutOfABatchAtAnotherNode(t *testing.T) {
	members, _ := startThree(t, nil)
	headers := map[string]string{"Idempotency-Key": "once", "Content-Type": "text/plain"}
	sendBatch(t, members[1], "", 200, putbatch.Put{Key: "k", Headers: headers, Value: []byte("v")})

	again := do(t, members[2], "PUT", "/v1/kv/k", "v", "Idempotency-Key", "once", "Content-Type", "text/plain").want(t, 200)
	if again.h.Get("Idempotent-Replayed") == "" {
		t.Error("the write has taken effect twice")
	}
}

func TestTheErrorForAMalformedBatchNamesThePlaceAndNoGoType(t *testing.T) {
	m := startOne(t, nil)
	for body, want := range map[string]string{
		`[]`:                        `wrong type or encoding at \"/\"`,
		`{"puts":[{"base64":"!"}]}`: `wrong type or encoding at \"/puts/0/base64\"`,
		`{"puts":[{"value":"v"}]}`:  `unknown field at \"/puts/0/value\"`,
		`{"puts":[`:                 "batch: unexpected EOF",
	} {
		got := do(t, m, "POST", batchPath, body).want(t, 400).body
		if !strings.Contains(got, want) || strings.Contains(got, "Go ") {
			t.Errorf("%s: got %s, want %s", body, got, want)
		}
	}
}

func TestABadBatchWritesNothing(t *testing.T) {
	m := startOne(t, nil)
	const put = `{"key":"k","base64":""}`
	for _, puts := range []string{"", `{"key":"k"}`, `{"key":"k","value":"v"}`, put + `,{"key":"k","base64":"!"}`, strings.Repeat(put+",", batchPutsMax) + put} {
		do(t, m, "POST", batchPath, `{"puts":[`+puts+`]}`).wantError(t, 400, "bad_json")
	}
	do(t, m, "POST", batchPath, `{"puts":[`+put+`]}`+strings.Repeat(" ", batchBytesMax)).wantError(t, 413, "too_large")
	do(t, m, "POST", batchPath, `{"puts":[`+put+`]}`, "Idempotency-Key", "whole").wantError(t, 400, "bad_parameter")
	do(t, m, "GET", "/k", "").want(t, 404)
}
