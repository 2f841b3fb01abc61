package upkeep

import (
	"encoding"
	"fmt"
	"testing"
	"time"

	"raftlab/node/internal/format"
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// The simulator checks the ticks. Its results of transactions are too small for the rule of ResultsMax.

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

func TestOnlyALeaderWhoseResultsExceedTheirShareFreesThem(t *testing.T) {
	for l, frees := range map[Leadership]bool{
		{StateBytesMax: 4 << 20}: false, {Term: 1}: false, {Term: 1, StateBytesMax: 32 << 20}: false,
		{Term: 1, StateBytesMax: 12 << 20}: true, {Term: 1, StateBytesMax: 1 << 30, DiskFull: true}: true,
	} {
		store := kv.New()
		remember(t, store)
		keeper := Keeper{Store: store, Leadership: func() Leadership { return l }}
		command, _ := keeper.Next()
		if (command != nil) != frees {
			t.Fatalf("with %+v and %d bytes of results, the keeper proposes %v", l, store.ResultsBytes(), command)
		}
		if !frees {
			continue
		}
		apply(store, command)
		if left := store.ResultsBytes(); left == 0 || left > ResultsMax(store, l) || kv.Level(command) > format.Previous {
			t.Errorf("with %+v, a command of level %d leaves %d bytes; want some, and an older level", l, kv.Level(command), left)
		}
	}
}

func TestTheKeeperRestsWhenAllResultsAreFreed(t *testing.T) {
	store := kv.New()
	for i := range kv.SessionsMax {
		write(t, store, &kv.Txn{Then: []kv.Step{{Op: kv.Get, Key: "k"}}, IdempotencyKey: fmt.Sprint(i)})
	}
	keeper := Keeper{Store: store, Leadership: func() Leadership { return Leadership{Term: 1, StateBytesMax: 1} }}
	apply(store, keeper.forget())
	if keeper.forget() != nil {
		t.Errorf("the keeper wants to free the remaining %d bytes again", store.ResultsBytes())
	}
}

func TestTheTimeStandsStillWhileNoTickIsApplied(t *testing.T) {
	for name, looks := range map[string]int{"the leader is suspended": 1, "its followers or its disk are": 50} {
		store, now := kv.New(), time.Hour
		keeper := Keeper{Store: store, Leadership: func() Leadership { return Leadership{Term: 1} }}
		keeper.Now = func() time.Duration { return now }
		pass := func(looks int, between time.Duration) {
			var ticks [][]byte
			for range looks {
				now += between
				if command, _ := keeper.Next(); command != nil {
					ticks = append(ticks, command)
				}
			}
			for _, command := range ticks {
				apply(store, command)
			}
		}
		write(t, store, kv.Command{Op: kv.Put, Key: "k", TTL: 2 * time.Second})
		pass(1, Every)
		pass(looks, 5*time.Second/time.Duration(looks))
		resumed := now
		for store.Len() > 0 && now-resumed < time.Minute {
			pass(1, Every)
		}
		if got, want := now-resumed, 2*time.Second-StepMax; got != want {
			t.Errorf("%s for 5s: a key with a TTL of 2s stayed for %v more, want %v", name, got, want)
		}
	}
}

func TestConstantRenewalsAndNewResultsDoNotKeepEachOtherWaiting(t *testing.T) {
	store, l := kv.New(), Leadership{Term: 1, StateBytesMax: 4 << 20}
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
