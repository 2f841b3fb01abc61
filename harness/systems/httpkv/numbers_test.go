package httpkv_test

import (
	"strings"
	"testing"

	"raftlab/harness/systems/httpkv"
	"raftlab/linearizability"
)

// afterDialogue returns the error of a store after operations on one key. Each is "put VALUE REPLY", "delete - REPLY" or "get - REPLY".
func afterDialogue(t *testing.T, store *httpkv.System, dialogue string) error {
	for line := range strings.SplitSeq(dialogue, "; ") {
		fields := strings.SplitN(line, " ", 3)
		op := linearizability.Operation{Kind: linearizability.Kind(fields[0]), Key: "k", Value: strings.Trim(fields[1], "-")}
		send(t, store, op, replying(fields[2]))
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
