package upkeep

import (
	"fmt"
	"testing"

	"raftlab/node/kv"
	"raftlab/raft"
)

// The simulator checks the ticks. Its results of transactions are too small for a Forget.
func TestOnlyALeaderWhoseMemoryIsShortFreesRememberedResults(t *testing.T) {
	store := kv.New()
	apply := func(command []byte, err error) {
		if err != nil {
			t.Fatal(err)
		}
		store.Apply(raft.Entry{Term: 1, Index: store.Applied() + 1, Data: command})
	}
	apply(kv.Command{Op: kv.Put, Key: "k", Value: make([]byte, 4000)}.AppendBinary(nil))
	for i := range 1000 {
		apply((&kv.Txn{Then: []kv.Step{{Op: kv.Get, Key: "k"}}, IdempotencyKey: fmt.Sprint(i)}).AppendBinary(nil))
	}
	used, _ := store.StateBytes()
	for _, l := range []Leadership{{0, used}, {1, 0}, {1, 2 * used}, {1, used}} {
		keeper := Keeper{Store: store, Leadership: func() Leadership { return l }}
		command, _ := keeper.Next()
		if want := l == (Leadership{1, used}); (command != nil) != want {
			t.Fatalf("with %+v and %d bytes of data, the keeper proposes %v", l, used, command)
		}
		if command != nil {
			apply(command, nil)
		}
	}
	if now, _ := store.StateBytes(); now > used/4 {
		t.Errorf("%d of %d bytes remain, want at most a quarter", now, used)
	}
}
