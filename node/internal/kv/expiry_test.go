package kv

import (
	"bytes"
	"encoding"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

// run applies any command as the next entry, and checks that a snapshot of the new state restores the same state.
func run(t *testing.T, s *Store, command encoding.BinaryAppender) Result {
	t.Helper()
	data, err := command.AppendBinary(nil)
	if err != nil || s.CheckCommand(data) != nil {
		t.Fatalf("%+v cannot be encoded and decoded: %v, %v", command, err, s.CheckCommand(data))
	}
	before, _ := s.StateBytes()
	result := s.Apply(raft.Entry{Term: 1, Index: s.Applied() + 1, Data: data}).(Result)
	after, _ := s.StateBytes()
	if after-before > s.GrowthMax(data) {
		t.Fatalf("%+v has added %d bytes, but GrowthMax is %d", command, after-before, s.GrowthMax(data))
	}
	if s.Len() > 100 {
		return result
	}
	var file bytes.Buffer
	restored := New()
	if err := s.Freeze()(&file); err != nil || restored.Check(bytes.NewReader(file.Bytes()), s.Applied()) != nil || restored.Restore(&file) != nil {
		t.Fatalf("the snapshot after %+v cannot be restored", command)
	}
	if size, _ := restored.StateBytes(); restored.Hash() != s.Hash() || restored.Timers() != s.Timers() || size != after {
		t.Fatalf("after %+v, the restored store has %+v and %d bytes, want %+v, %d bytes and the same hash", command, restored.Timers(), size, s.Timers(), after)
	}
	return result
}

func expiring(key string, ttl time.Duration) Command {
	return Command{Op: Put, Key: key, Value: []byte("v"), TTL: ttl}
}

func TestAKeyExpiresWhenItsTTLHasPassedSinceTheTickAfterItsLastWrite(t *testing.T) {
	const second = time.Second
	s := New()
	for i, step := range []struct {
		command encoding.BinaryAppender
		exists  bool
	}{
		{expiring("k", 10*second), true},
		{Tick{Term: 1, Now: 5 * second, Applied: 0}, true},  // measured before the write, so it starts nothing
		{Tick{Term: 1, Now: 20 * second, Applied: 2}, true}, // the time ends at 30 s
		{Tick{Term: 2, Now: 99 * second, Applied: 3}, true}, // of another term
		{Tick{Term: 1, Now: 30*second - 1, Applied: 4}, true},
		{expiring("k", 10*second), true},
		{Tick{Term: 1, Now: 31 * second, Applied: 5}, true}, // the leader has not seen the renewal
		{Tick{Term: 1, Now: 32 * second, Applied: 7}, true},
		{Tick{Term: 1, Now: 42 * second, Applied: 8}, false},
		{expiring("k", second), true},
		{Tick{Term: 1, Now: 43 * second, Applied: 10}, true},
		{put("k", "for ever"), true},
		{Tick{Term: 1, Now: 99 * second, Applied: 12}, true},
	} {
		run(t, s, step.command)
		if _, exists, _ := s.Get("k"); exists != step.exists {
			t.Fatalf("after entry %d, %+v, the key exists: %v, want %v", i+1, step.command, exists, step.exists)
		}
	}
	if level := s.StateLevel(); level != format.First {
		t.Errorf("a state without a TTL has the level %d, want %d", level, format.First)
	}
}

func TestATickDeletesABoundedNumberOfKeysAndSplitsNoTransaction(t *testing.T) {
	const each, txns = 100, 30
	s := New()
	for i := range txns {
		txn := &Txn{}
		for j := range each {
			txn.Then = append(txn.Then, Step{Op: Put, Key: fmt.Sprint(j, "/", i), TTL: time.Second})
		}
		run(t, s, txn)
	}
	run(t, s, Tick{Term: 1, Applied: txns})
	run(t, s, Tick{Term: 1, Now: time.Second})
	if want := each*txns - (tickDeletesMax/each+1)*each; s.Len() != want {
		t.Errorf("%d keys remain after one tick, want %d", s.Len(), want)
	}
	if run(t, s, Tick{Term: 1, Now: time.Second}); s.Len() != 0 {
		t.Errorf("%d keys remain after two ticks, want none", s.Len())
	}
}

func TestAddCountsAndAFailedAddUndoesItsTransaction(t *testing.T) {
	s := New()
	add := func(key string, by int64) Step { return Step{Op: Add, Key: key, By: by} }
	if r := run(t, s, &Txn{Then: []Step{add("n", 5), add("n", -7)}}); string(r.Txn.Steps[1].Value) != "-2" {
		t.Errorf("0 + 5 - 7 is %q", r.Txn.Steps[1].Value)
	}
	run(t, s, put("text", "five"))
	for i, bad := range []Step{add("text", 1), add("n", math.MinInt64)} {
		txn := &Txn{Then: []Step{add("other", 1), bad}, IdempotencyKey: fmt.Sprint("once", i)}
		for range 2 {
			if r := run(t, s, txn); r.Done || r.ConditionFailed() || r.Txn.NotANumber != 2 || s.Len() != 2 {
				t.Errorf("%+v has the result %+v, %+v and leaves %d keys; want NotANumber 2 and no change", bad, r, r.Txn, s.Len())
			}
		}
	}
}

func TestOnlyAWriteThatUsesAFeatureNeedsItsLevel(t *testing.T) {
	for _, c := range []struct {
		command encoding.BinaryAppender
		level   format.Level
	}{
		{put("k", "v"), format.First},
		{expiring("k", time.Second), format.Expiry},
		{&Txn{Then: []Step{{Op: Put, Key: "k"}}}, format.Transactions},
		{&Txn{Else: []Step{{Op: Put, Key: "k", TTL: time.Second}}}, format.Expiry},
		{&Txn{Then: []Step{{Op: Add, Key: "k"}}}, format.Expiry},
		{Command{Op: Put, Key: "k", KeepTTL: true}, format.Renewals},
		{&Txn{Else: []Step{{Op: Add, Key: "k", KeepTTL: true}}}, format.Renewals},
		{&Txn{Then: []Step{{Op: Renew, Key: "k"}}}, format.Renewals},
		{&Txn{Else: []Step{{Op: DeletePrefix}}}, format.Prefixes},
	} {
		if data, _ := c.command.AppendBinary(nil); Level(data) != c.level {
			t.Errorf("%+v has the level %d, want %d", c.command, Level(data), c.level)
		}
	}
}

func TestForgetFreesTheOldestResultsAndARetryStillHasNoEffect(t *testing.T) {
	s := New()
	run(t, s, put("large", strings.Repeat("x", 3000)))
	txn := func(i int) *Txn {
		return &Txn{Then: []Step{{Op: Get, Key: "large"}, {Op: Add, Key: "n", By: 1}}, IdempotencyKey: fmt.Sprint("once", i)}
	}
	for i := range 10 {
		run(t, s, txn(i))
	}
	if run(t, s, Forget{Keep: 8000}); s.ResultsBytes() > 8000 {
		t.Errorf("%d bytes of results remain, want at most 8000", s.ResultsBytes())
	}
	oldest, newest := run(t, s, txn(0)), run(t, s, txn(9))
	if n, _, _ := s.Get("n"); !oldest.Txn.Forgotten || newest.Txn.Forgotten || string(n.Value) != "10" {
		t.Errorf("the retries got %+v and %+v, and the counter is %s; want only the first forgotten, and 10", oldest.Txn, newest.Txn, n.Value)
	}
}

func tickAt(t *testing.T, s *Store, now time.Duration) {
	t.Helper()
	run(t, s, Tick{Term: 1, Now: now, Applied: s.Applied()})
}

func TestARenewalStartsTheTimeAnewAndKeepsTheVersion(t *testing.T) {
	s := New()
	run(t, s, expiring("k", time.Second))
	run(t, s, put("permanent", "v"))
	tickAt(t, s, 0)
	r := run(t, s, &Txn{Then: []Step{{Op: Renew, Key: "k"}, {Op: Renew, Key: "permanent"}, {Op: Renew, Key: "missing"}}})
	if got := r.Txn.Steps; got[0].ModIndex != 1 || got[1].ModIndex != 2 || got[2].Existed || s.StateLevel() != format.Renewals {
		t.Errorf("got %+v and the level %d, want the old versions and the level of renewals", got, s.StateLevel())
	}
	tickAt(t, s, 900*time.Millisecond)
	tickAt(t, s, 1800*time.Millisecond)
	if item, _, _ := s.Get("k"); item.ModIndex != 1 || s.TimeLeft(item) != 100*time.Millisecond {
		t.Errorf("the key has the version %d and %v left, want 1 and 100ms", item.ModIndex, s.TimeLeft(item))
	}
	tickAt(t, s, 1900*time.Millisecond)
	if s.Len() != 1 || s.StateLevel() != format.First {
		t.Errorf("%d keys remain with the level %d, want only the permanent one", s.Len(), s.StateLevel())
	}
}

func TestAWriteThatKeepsTheTTLEndsWithTheFirstOne(t *testing.T) {
	for _, write := range []encoding.BinaryAppender{
		Command{Op: Put, Key: "k", TTL: time.Second, KeepTTL: true},
		&Txn{Then: []Step{{Op: Put, Key: "k", TTL: time.Second, KeepTTL: true}}},
		&Txn{Then: []Step{{Op: Add, Key: "k", By: 1, TTL: time.Second, KeepTTL: true}}},
	} {
		s := New()
		run(t, s, put("k", "0")) // a permanent key gets the TTL
		for now := time.Duration(0); now <= time.Second; now += 250 * time.Millisecond {
			run(t, s, write)
			tickAt(t, s, now)
			if gone := s.Len() == 0; gone != (now == time.Second) {
				t.Fatalf("%+v: after %v, the key is gone: %v", write, now, gone)
			}
		}
	}
}
