package upkeep

import (
	"encoding"
	"fmt"
	"testing"
	"time"

	"raftlab/node/format"
	"raftlab/node/kv"
	"raftlab/raft"
)

// The simulator checks the ticks. Its results of transactions are too small for a Forget.

func apply(store *kv.Store, command []byte) {
	store.Apply(raft.Entry{Term: 1, Index: store.Applied() + 1, Data: command})
}

func write(t *testing.T, store *kv.Store, c encoding.BinaryAppender) {
	t.Helper()
	command, err := c.AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	apply(store, command)
}

// remember adds 4 MB of results.
func remember(t *testing.T, store *kv.Store) (used int64) {
	t.Helper()
	write(t, store, kv.Command{Op: kv.Put, Key: "k", Value: make([]byte, 4000)})
	for range 1000 {
		write(t, store, &kv.Txn{Then: []kv.Step{{Op: kv.Get, Key: "k"}}, IdempotencyKey: fmt.Sprint(store.Applied())})
	}
	used, _ = store.StateBytes()
	return used
}

func TestOnlyALeaderWhoseMemoryIsShortFreesRememberedResults(t *testing.T) {
	store := kv.New()
	used := remember(t, store)
	short := Leadership{1, used, format.Expiry}
	for _, l := range []Leadership{{0, used, format.Expiry}, {1, 0, format.Expiry}, {1, 2 * used, format.Expiry}, short} {
		keeper := Keeper{Store: store, Leadership: func() Leadership { return l }}
		command, _ := keeper.Next()
		if (command != nil) != (l == short) {
			t.Fatalf("with %+v and %d bytes of data, the keeper proposes %v", l, used, command)
		}
		if command != nil {
			apply(store, command)
		}
	}
	if now, _ := store.StateBytes(); now > used/4 {
		t.Errorf("%d of %d bytes remain, want at most a quarter", now, used)
	}
}

func TestALeaderNeverRaisesTheFormatLevelByItself(t *testing.T) {
	store := kv.New()
	l := Leadership{1, remember(t, store), format.Transactions}
	keeper := Keeper{Store: store, Leadership: func() Leadership { return l }}
	if command, _ := keeper.Next(); command != nil {
		t.Errorf("in a cluster of level %d, the keeper proposes a command of level %d", l.Level, kv.Level(command))
	}
}

func TestConstantRenewalsAndNewResultsDoNotKeepEachOtherWaiting(t *testing.T) {
	store, l := kv.New(), Leadership{1, 4 << 20, format.Expiry}
	keeper := Keeper{Store: store, Now: func() time.Duration { return 0 }, Leadership: func() Leadership { return l }}
	var freed, started bool
	for range 2 {
		used := remember(t, store)
		write(t, store, kv.Command{Op: kv.Put, Key: "lock", TTL: time.Second})
		command, _ := keeper.Next()
		apply(store, command)
		now, _ := store.StateBytes()
		freed, started = freed || now < used/2, started || !store.Timers().Waiting
	}
	if !freed || !started {
		t.Errorf("after two commands, results were freed: %v, and the time of the key has started: %v; want both", freed, started)
	}
}
