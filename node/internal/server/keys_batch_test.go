package server

import (
	"context"
	"encoding/json/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"raftlab/node"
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

func TestABatchWaitsForRoomAndIsRefusedWholeWithoutIt(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		m, fake := startFake(t, func(c *Config) { c.ConnectionsMax = 2 * batchPutsMax })
		var proposed atomic.Int64
		release := make(chan struct{})
		fake.propose = func(ctx context.Context, command []byte) (node.Applied, error) {
			proposed.Add(1)
			<-release
			return m.node.Propose(ctx, command)
		}
		const put = `{"key":"k","base64":""}`
		full := `{"puts":[` + strings.Repeat(put+",", batchPutsMax-1) + put + `]}`

		statuses := make(chan int)
		for range 3 {
			go func() { statuses <- callHandler(m.server, "POST", batchPath, full).code }()
		}
		synctest.Wait()
		callHandler(m.server, "POST", batchPath+"?timeout=1s", full).wantError(t, 429, "too_many_requests")
		if got := proposed.Load(); got != batchPutsMax {
			t.Errorf("%d writes run at once, want those of one batch", got)
		}

		close(release)
		for range 3 {
			if status := <-statuses; status != 200 {
				t.Errorf("a batch that could wait has the status %d", status)
			}
		}
	})
}

func TestABatchWithManyErrorsIsNoSuccess(t *testing.T) {
	m := startOne(t, nil)
	puts := slices.Repeat([]putbatch.Put{{Key: "k", Query: "ttl=1"}}, batchPutsMax)
	if got := sendBatch(t, m, "", 207, puts...); len(got) != len(puts) || got[len(got)-1].Status != 400 {
		t.Errorf("the results are %+v, want 400 for each write", got)
	}
}
