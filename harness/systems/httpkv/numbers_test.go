package httpkv_test

import (
	"net/http"
	"strings"
	"testing"

	"raftlab/harness/systems/httpkv"
	"raftlab/linearizability"
)

// afterDialogue returns the error of a store after operations on one key. Each is "put VALUE REPLY", "cas EXPECTED>VALUE REPLY",
// "delete - REPLY" or "get - REPLY". After " during ", there is one that is sent earlier and answered later.
func afterDialogue(t *testing.T, store *httpkv.System, dialogue string) error {
	for line := range strings.SplitSeq(dialogue, "; ") {
		inner, outer, overlaps := strings.CutLast(line, " during ")
		if !overlaps {
			outer = line
		}

		fields := strings.SplitN(outer, " ", 3)
		op := linearizability.Operation{Kind: linearizability.Kind(fields[0]), Key: "k", Value: strings.Trim(fields[1], "-")}
		if op.Kind == linearizability.CAS {
			op.Expect, op.Value, _ = strings.Cut(op.Value, ">")
		}
		send(t, store, op, func(w http.ResponseWriter, r *http.Request) {
			if overlaps {
				afterDialogue(t, store, inner)
			}
			replying(fields[2])(w, r)
		})
	}
	return store.Err()
}

func TestANumberThatOnlyMissedWritesHaveEndsInAnErrorThatShowsIt(t *testing.T) {
	for dialogue, shown := range map[string]string{
		"put v1 200 1; put v2 200 2; get - 200 v1":                                                                                 "200 1 · status 200 2",
		"put v0 500; get - 200 v0; put v1 200 2; get - 404; put v2 200 1; get - 200 v2":                                            "200 1 · status 200 2",
		`put v1 200 {"accepted":1}; put v2 200 {"accepted":0}; get - 200 v1`:                                                       `200 {"accepted":0}`,
		`put v1 200 [7,2]; get - 200 v1; put v2 200 [8,2]; put v3 200 [0,2]; get - 200 v2`:                                         "200 [0,2]",
		"put v1 200 7; get - 200 v1; put v2 200 8; put v3 200 503; put v4 200 503; get - 200 v2":                                   "200 503",
		"put v1 200 7; get - 200 v1; put v2 200 900; put v3 200 503; put v4 200 503; get - 200 v2":                                 "200 503",
		"put v1 200 2; get - 200 v1; put v2 200 1; put v3 200 2; put v4 200 2; get - 200 v2":                                       "200 1 · status 200 2",
		`put v1 200 {"index":7,"term":2}; put v2 200 {"index":0,"term":2}; get - 200 v1`:                                           `{"index":0,"term":2}`,
		"put v1 200 OK; put v2 200 OK 2; get - 200 v1":                                                                             "200 OK 2",
		"delete - 200 1; get - 404; put v1 200; delete - 200 2; get - 200 v1":                                                      "200 1 · status 200 2",
		`put v1 200 {"v":"v1","n":1}; get - 200 v1; put v2 200 {"v":"v2","n":3}; get - 200 v1`:                                     `"n":3}`,
		`put v1 200 ["node1",1]; put v2 200 ["node1",2]; get - 200 v1`:                                                             `["node1",2]`,
		"put v1 200 index 7 1; put v2 200 index 8 2; get - 200 v1":                                                                 "index 8 2",
		"put v0 200 1; get - 200 v0; delete - 200; get - 404; put v1 200 2; get - 404":                                             "200 1 · status 200 2",
		"put v0 200 1; get - 200 v0; put v1 500; get - 200 v1; put v2 200 2; get - 200 v1":                                         "200 1 · status 200 2",
		"put v1 200; get - 200 v1; delete - 200 1; get - 404; delete - 200 0; get - 404; put v2 200; delete - 200 0; get - 200 v2": "200 0",
	} {
		err := afterDialogue(t, described(), dialogue)
		if err == nil || !strings.Contains(err.Error(), "not-executed: ") || !strings.HasSuffix(err.Error(), shown) {
			t.Errorf("after %s, the error is %v", dialogue, err)
		}
	}
}

func TestNumbersNeedNoLineIfNoGetHasMissedAWrite(t *testing.T) {
	for _, dialogue := range []string{
		"put v1 200 1; put v2 200 1; put v3 200 2; get - 200 v3",
		"put v1 200 1; get - 200 v1; put v2 200 2; put v3 500; get - 200 v3",
		"put v1 200 1; get - 200 v1; put v2 200 2; delete - 500; get - 404",
	} {
		if err := afterDialogue(t, described(), dialogue); err != nil {
			t.Errorf("after %s, the error is %v", dialogue, err)
		}
	}
}

func TestALostWriteWithAnIndexOrATermIsLeftToTheJudge(t *testing.T) {
	for _, dialogue := range []string{
		"put v1 200 1; put v2 200 1; get - 200 v1",
		"put v1 200 [7,2]; put v2 200 [8,3]; get - 200 v1; put v3 200 [9,4]; get - 200 v3",
		"put v1 200 2; get - 200 v1; put v2 200 2; put v3 200 3; put v4 200 3; get - 200 v2; put v5 200 4; get - 200 v5; put v6 200 4; get - 200 v6",
		`put v1 200 {"term":2}; put v2 200 {"term":3}; put v3 200 {"term":3}; get - 200 v1`,
		"put v1 200 took 0.002; put v2 200 took 1.5; get - 200 v1",
		"put v1 200 7; get - 200 v1; put v2 200 8; put v3 200 9; put v4 200 10; get - 200 v2",
		"put v1 200 81; get - 200 v1; put v2 200 79; " + strings.Repeat("put v3 200 80; ", 2) + "put v4 200 82; put v5 200 83; put v6 200 84; " +
			"put v7 200 85; put v8 200 86; put v9 200 87; put v10 200 88; get - 200 v2",
	} {
		if err := afterDialogue(t, described(), dialogue); err != nil {
			t.Errorf("after %s, the error is %v", dialogue, err)
		}
	}
}

func TestEitherFieldSettlesADoubtfulNumber(t *testing.T) {
	for _, declare := range []func(*httpkv.Replies){
		func(r *httpkv.Replies) { r.Confirmed = []string{"200 1", "200 2"} },
		func(r *httpkv.Replies) { r.NotExecuted = []string{"200 2"} },
	} {
		store := described()
		declare(store.Replies)
		if err := afterDialogue(t, store, "put v1 200 1; put v2 200 2; get - 200 v1"); err != nil {
			t.Errorf("with %+v, the error is %v", store.Replies, err)
		}
	}
}

// seenOnce lets gets see a put, a delete and a cas with the reply 1. The key then has the value v1.
const seenOnce = "delete - 200 1; get - 404; put v0 200 1; get - 200 v0; cas v0>v1 200 1; get - 200 v1; "

func TestARefusalThatOnlyACASRevealsEndsInAnErrorThatShowsIt(t *testing.T) {
	for dialogue, kind := range map[string]string{
		"put v1 200 1; put v2 200 2; cas v1>v3 200 1; get - 200 v3":        "put",
		seenOnce + "put v2 200 2; cas v1>v3 200 1":                         "put",
		seenOnce + "delete - 200 2; cas v1>v3 200 1":                       "delete",
		seenOnce + "cas v1>v2 200 2; cas v1>v3 200 1":                      "cas",
		seenOnce + "put v2 200 2; cas v2>v3 409":                           "put",
		seenOnce + "put v2 200 2; cas v2>v3 404":                           "put",
		seenOnce + "cas v1>v2 200 2; cas v2>v3 409":                        "cas",
		seenOnce + "put v2 200 2; cas v0>v3 409; cas v2>v4 409":            "put",
		seenOnce + "put v2 500; get - 200 v2; put v3 200 2; cas v3>v4 409": "put",
		seenOnce + "cas v0>v2 200 2":                                       "cas",
		seenOnce + "put v2 200 1; cas v1>v3 200 2":                         "cas",
		seenOnce + "delete - 200 1; cas v1>v3 200 2":                       "cas",
		seenOnce + "cas v1>v2 200 2 during cas v1>v3 200 1; get - 200 v3":  "cas",
		seenOnce + "cas v1>v2 200 1 during cas v1>v3 200 2":                "cas",
	} {
		err := afterDialogue(t, described(), dialogue)
		if err == nil || !strings.Contains(err.Error(), "see a "+kind) || !strings.HasSuffix(err.Error(), "200 1 · status 200 2") {
			t.Errorf("after %s, the error is %v", dialogue, err)
		}
	}
}

func TestACASWithAListedReplyRevealsARefusal(t *testing.T) {
	store := described()
	store.Replies.Confirmed = []string{"200", "200 swapped"}
	if err := afterDialogue(t, store, "put v1 200 1; put v2 200 2; cas v1>v3 200 swapped"); err == nil {
		t.Error("there is no error")
	}
}

func TestARefusedCASDoesNotVouchForTheWriteThatItExpects(t *testing.T) {
	err := afterDialogue(t, described(), "put v1 200 1; put v2 200 2; cas v2>v3 200 2; get - 200 v1")
	if err == nil || !strings.Contains(err.Error(), "see a put") {
		t.Errorf("the error is %v", err)
	}
}

func TestNumbersNeedNoLineIfAnotherOrderExplainsACAS(t *testing.T) {
	for _, dialogue := range []string{
		"put v2 200 2; cas v2>v3 200 2",
		"put v2 200 2; cas v1>v3 409",
		"put v2 200 2; put v3 200 1; cas v2>v4 409",
		"put v2 200 2; delete - 200 1; cas v2>v4 404",
		"put v2 500; put v3 200 2; cas v3>v4 409",
		"put v2 500; put v3 200 2; get - 200 v2; cas v3>v4 409",
		"delete - 500; delete - 200 1; get - 404; put v3 200 2; cas v3>v4 409",
		"put v2 200 2; cas v2>v3 500; cas v2>v4 409",
		"put v2 200 1 during put v3 200 2; cas v3>v4 409",
		"put v2 200 2 during cas v2>v3 409",
		"put v2 200 2; cas v2>v3 409 during put v4 200 1",
		"put v2 200 2; put v4 200 1 during cas v2>v3 409",
		"put v2 200 2 during cas v1>v3 200 2",
		"cas v1>v3 200 2 during put v2 200 2",
		"put v2 200 2 during put v3 200 1; cas v2>v4 200 2",
	} {
		if err := afterDialogue(t, described(), seenOnce+dialogue); err != nil {
			t.Errorf("after %s, the error is %v", dialogue, err)
		}
	}
}

func TestABrokenCASWithAConstantAnIndexOrATermIsLeftToTheJudge(t *testing.T) {
	const indexed = "put v0 200 5; cas v0>v1 200 6; get - 200 v1; put v2 200 7; cas v2>v3 200 8; get - 200 v3; "
	for _, dialogue := range []string{
		seenOnce + "put v2 200 1; cas v1>v3 200 1",
		seenOnce + "put v2 200 1; cas v2>v3 409",
		seenOnce + "put v2 200 2; get - 200 v2; cas v2>v3 409",
		seenOnce + "put v2 200 2; cas v2>v3 409; get - 200 v2",
		seenOnce + "cas v0>v2 200 2; get - 200 v2",
		indexed + "put v4 200 9; cas v3>v5 200 10",
		indexed + "put v4 200 9; cas v4>v5 409",
		indexed + "cas v3>v4 200 9 during cas v3>v5 200 10",
		`put v1 200 {"term":2}; get - 200 v1; put v2 200 {"term":3}; cas v2>v3 409; cas v1>v4 200 {"term":3}`,
	} {
		if err := afterDialogue(t, described(), dialogue); err != nil {
			t.Errorf("after %s, the error is %v", dialogue, err)
		}
	}
}

func TestAMismatchOfAWeakETagRevealsNoRefusal(t *testing.T) {
	store := described()
	store.Requests[linearizability.CAS] = httpkv.IfMatch
	store.Replies.Mismatch = nil
	afterDialogue(t, store, "put v1 200 1; get - 200 v1")
	send(t, store, linearizability.Operation{Kind: linearizability.Put, Key: "k", Value: "v2"}, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `W/"2"`)
		replying("200 2")(w, r)
	})

	if err := afterDialogue(t, store, "cas v2>v3 412"); err != nil {
		t.Errorf("the error is %v", err)
	}
}
