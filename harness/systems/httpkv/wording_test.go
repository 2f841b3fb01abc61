package httpkv_test

import (
	"strings"
	"testing"

	"raftlab/harness/systems/httpkv"
	"raftlab/linearizability"
)

// afterPuts returns the error of a store that has given these replies to puts.
func afterPuts(t *testing.T, store *httpkv.System, replies ...string) error {
	for _, line := range replies {
		send(t, store, operation(linearizability.Put), replying(line))
	}
	return store.Validate()
}

func TestRepliesWithDifferentWordsEndInAnErrorThatShowsBoth(t *testing.T) {
	for _, pair := range [][2]string{
		{"200 stored", "200 not the leader"},
		{"200 try n2", "204"},
		{"200 not-leader-n1", "200"},
		{"200 committed", "200 not committed"},
		{"200 OK", "200 不是领导者"},
		{`200 {"index":7}`, `200 {"leader":"n2"}`},
		{`200 {"code":0}`, `200 {"code":503}`},
		{`200 {"code":1}`, `200 {"code":2}`},
		{`200 {"errCode":"0","index":7}`, `200 {"errCode":"4","index":7}`},
		{`200 {"index":7,"term":2}`, `200 {"index":-1,"term":2}`},
		{`200 {"result":1,"term":2}`, `200 {"result":0,"term":2}`},
		{"200 <status>1</status>", "200 <status>2</status>"},
		{"200 rc=0", "200 rc=11"},
		{"200 {'err_no': 0}", "200 {'err_no': 2}"},
		{"200 [7,2]", "200 [-1,2]"},
		{"200", `200 {"ok":0}`},
		{"200 1", "200 0"},
		{`200 {"applied":true}`, `200 {"applied":false}`},
	} {
		err := afterPuts(t, described(), pair[0], pair[1])
		if err == nil || !strings.Contains(err.Error(), "not-executed: ") || !strings.HasSuffix(err.Error(), pair[0]+" · status "+pair[1]) {
			t.Errorf("after the replies %q, the error is %v", pair, err)
		}
	}
}

func TestRepliesThatDifferOnlyInTheirDataNeedNoLine(t *testing.T) {
	for _, pair := range [][2]string{
		{"201 Created", "200 ok"},
		{"204", `200 {"success":true}`},
		{"200 stored at 7 by n1", "200 stored at 8 by n2"},
		{"200 7", "200 8"},
		{"200 OK 17", "200 OK 18"},
		{`200 {"ok":17,"hashcode":1234567}`, `200 {"ok":18,"hashcode":7654321}`},
		{`200 {"code":1,"index":7,"term":2}`, `200 {"code":1,"index":8,"term":3}`},
		{`200 {"at":"2027-01-05","by":"node-1"}`, `200 {"at":"2027-01-06","by":"node-2"}`},
		{`200 {"index":7,"old":null}`, `200 {"index":8,"old":"new"}`},
		{`200 {"id":"5f0c9a7e-abcd-4d2e"}`, `200 {"id":"0b1d22c4-face-41aa"}`},
	} {
		if err := afterPuts(t, described(), pair[0], pair[1]); err != nil {
			t.Errorf("after the replies %q, the error is %v", pair, err)
		}
	}
}

func TestEqualRepliesNeedNoLineAlthoughAKeyOrAValueHasOneOfTheirWords(t *testing.T) {
	store := described()
	for _, op := range []linearizability.Operation{{Key: "k0", Value: "c1-1"}, {Key: "raftlab-leader", Value: "node-1"}} {
		op.Kind = linearizability.Put
		send(t, store, op, replying(`200 {"key":"`+op.Key+`","leader":"node-2"}`))
	}

	if err := store.Validate(); err != nil {
		t.Error(err)
	}
}

func TestADeleteMayCountItsKeys(t *testing.T) {
	store := described()
	send(t, store, operation(linearizability.Delete), replying("200 1"))
	send(t, store, operation(linearizability.Delete), replying("200 0"))

	if err := store.Validate(); err != nil {
		t.Error(err)
	}
}

func TestEitherFieldSettlesRepliesWithDifferentWords(t *testing.T) {
	for _, declare := range []func(*httpkv.Replies){
		func(r *httpkv.Replies) { r.Confirmed = []string{"200 stored", "200 busy"} },
		func(r *httpkv.Replies) { r.Confirmed = []string{"200 stored"} },
		func(r *httpkv.Replies) { r.NotExecuted = []string{"200 busy"} },
	} {
		store := described()
		declare(store.Replies)
		if err := afterPuts(t, store, "200 stored", "200 busy"); err != nil {
			t.Errorf("with %+v, the error is %v", store.Replies, err)
		}
	}
}

func TestANumberInAListedReplyMatchesOnlyAsAWhole(t *testing.T) {
	for line, want := range map[string]linearizability.Outcome{
		"200 0": linearizability.Failed, "200 10": linearizability.OK,
		"200 10 -1": linearizability.Failed, "200 c3-1": linearizability.OK, "200 -12": linearizability.OK,
		`200 {"code":2}`: linearizability.Failed, `200 {"code":200}`: linearizability.OK,
	} {
		store := described()
		store.Replies.NotExecuted = []string{"200 0", "200 -1", `200 "code":2`}
		if got := send(t, store, operation(linearizability.Put), replying(line)); got.Outcome != want {
			t.Errorf("after the reply %s, the outcome is %s", line, got.Outcome)
		}
	}
}

func TestAStatusAloneDoesNotSettleRepliesWithDifferentWords(t *testing.T) {
	store := described()
	store.Replies.Confirmed = []string{"200"}
	if afterPuts(t, store, "200", "200 busy") == nil {
		t.Error("both replies have confirmed a write")
	}
}

func TestOnlyWordsThatNobodyWroteMakeAValueDoubtful(t *testing.T) {
	for line, isDoubtful := range map[string]bool{"200 not the leader": true, "200 None": true, "200 -1": true, "200 2": true, "200 new": false, "200 c9-999": false} {
		store := described()
		send(t, store, operation(linearizability.Put), replying("200"))
		send(t, store, operation(linearizability.Get), replying(line))

		if err := store.Validate(); (err != nil) != isDoubtful || isDoubtful && !strings.HasSuffix(err.Error(), line) {
			t.Errorf("after a get with the reply %s, the error is %v", line, err)
		}
	}
}

func TestOnlyAGetWithAValueProvesADescription(t *testing.T) {
	store := described()
	send(t, store, operation(linearizability.Get), replying("404"))
	send(t, store, operation(linearizability.Put), replying("200"))
	before := store.Proven()
	send(t, store, operation(linearizability.Get), replying("200 new"))

	if before || !store.Proven() {
		t.Errorf("Proven is %t before the first value, and %t after it", before, store.Proven())
	}
}
