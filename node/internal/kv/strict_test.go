package kv

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"raftlab/node/internal/format"
	"raftlab/node/internal/lockqueue"
	"raftlab/raft"
)

func strict(idempotencyKey string, c Command) Command {
	c.IdempotencyKey, c.Strict = idempotencyKey, true
	return c
}

// named returns a command as it comes from a caller with its own idempotency keys.
func named(name, key string, c Command) Command {
	c.ClientKey = key
	return strict(name+" "+key, c)
}

// reloaded returns a store that was restored from a snapshot of s.
func reloaded(t *testing.T, s *Store) *Store {
	t.Helper()
	copied := restored(t, s.freeze())
	copied.sessions.max = s.sessions.max
	return copied
}

func TestNoNumberOfOtherWritesLetsARetryTakeEffectAgain(t *testing.T) {
	s := NewRemembering(2)
	charge := strict("charge", put("k", "v"))
	apply(t, s, charge)

	_, limit, _ := s.Traces()
	for i := range 2 * limit {
		other := apply(t, s, strict(fmt.Sprint(i), put("other", "v")))
		if errors.Is(other.Err, ErrTracesFull) != (i+1 >= limit) {
			t.Fatalf("write %d got %v, and the store has room for %d", i+2, other.Err, limit)
		}

		s = reloaded(t, s)
		again := apply(t, s, charge)
		if !again.Repeat && !errors.Is(again.Err, ErrKeyForgotten) {
			t.Fatalf("after %d other writes, the retry returned %+v", i+1, again)
		}
	}
}

func TestFullTracesRefuseOnlyRequestsWithoutSinceAndOnlyUntilSomeAreDropped(t *testing.T) {
	s := NewRemembering(2)
	_, limit, _ := s.Traces()
	for i := range limit {
		apply(t, s, strict(fmt.Sprint(i), put("k", "v")))
	}

	withSince := named("shop", "since", put("k", "v"))
	withSince.Since = s.Applied()
	if r := apply(t, s, withSince); !r.Done {
		t.Errorf("a request with Since returned %+v", r)
	}

	_, _, batches := s.Traces()
	drop, _ := DropTraces{UpTo: batches[0]}.AppendBinary(nil)
	s.Apply(raft.Entry{Term: 1, Index: s.Applied() + 1, Data: drop})
	s = reloaded(t, s)
	if r := apply(t, s, strict("new", put("k", "v"))); !r.Done {
		t.Errorf("after the oldest batch was dropped, a new request returned %+v", r)
	}
	if r := apply(t, s, strict(fmt.Sprint(batches[0]), put("k", "v"))); !errors.Is(r.Err, ErrKeyForgotten) {
		t.Errorf("the first request of the second batch returned %+v, want a refusal", r)
	}
}

func TestEachOwnerHasItsOwnRoomForTraces(t *testing.T) {
	s := NewRemembering(2)
	_, limit, _ := s.Traces()
	write := func(owner Owner, i int) Result {
		c := strict(fmt.Sprint(owner, " ", i), put("k", "v"))
		c.Explicit = owner != 0
		c.Owner = owner
		return apply(t, s, c)
	}

	for _, owner := range []Owner{7, 0, 3} {
		for i := range limit {
			if r := write(owner, i); !r.Done {
				t.Fatalf("write %d of the owner %d returned %+v, and each owner has room for %d", i+1, owner, r, limit)
			}
		}
		s = reloaded(t, s)
		if r := write(owner, limit); !errors.Is(r.Err, ErrTracesFull) {
			t.Errorf("the owner %d has exceeded its room: %+v", owner, r)
		}
	}

	write(9, 0) // its trace is in the open batch
	s = reloaded(t, s)
	most, _, batches := s.Traces()
	if r := write(7, 0); most != limit || !errors.Is(r.Err, ErrKeyForgotten) {
		t.Errorf("the fullest owner has %d traces, want %d; a retry of the first write returned %+v", most, limit, r)
	}

	drop, _ := DropTraces{UpTo: batches[0]}.AppendBinary(nil)
	s.Apply(raft.Entry{Term: 1, Index: s.Applied() + 1, Data: drop})
	s = reloaded(t, s)
	if first, other := write(7, limit), write(3, limit); !first.Done || other.Done {
		t.Errorf("after a batch of the first owner was dropped, it got %+v, and another one %+v", first, other)
	}
}

func TestTheSameRequestFromAnotherCallerIsRefused(t *testing.T) {
	write := put("k", "v")
	write.Since = 1
	shared, shop, billing := once("id", write), named("shop", "id", write), named("billing", "id", write)
	for _, attempts := range [][2]Command{{shared, shop}, {shop, shared}, {shop, billing}} {
		s := storeWith(t, "first")
		apply(t, s, attempts[0])
		s = reloaded(t, s)
		if r := apply(t, s, attempts[1]); !errors.Is(r.Err, ErrKeyForgotten) {
			t.Errorf("%q after %q returned %+v, want a refusal", attempts[1].IdempotencyKey, attempts[0].IdempotencyKey, r)
		}

		different := attempts[1]
		different.Value = []byte("w")
		if r := apply(t, s, different); !r.Done {
			t.Errorf("another request with the key %q returned %+v, want it to take effect", different.IdempotencyKey, r)
		}
	}
}

func TestManyApplicationsMayNumberTheirRequestsAlike(t *testing.T) {
	s := New()
	for request := range 20 {
		for application := range 100 {
			name := fmt.Sprint("app", application)
			if r := apply(t, s, named(name, fmt.Sprint(request), put(name+"/k", "v"))); !r.Done || r.Repeat {
				t.Fatalf("request %d of %s returned %+v", request, name, r)
			}
		}
	}
}

func TestAttemptsBeforeAndAfterAnUpgradeAreOneRequest(t *testing.T) {
	txn := deleting("app/")
	write := named("shop", "id", expiring("k", time.Second))
	write.Head = Head{Strict: true, ClientKey: "id", Explicit: true, Lock: true, Owner: 7, Guarded: true}
	txn.IdempotencyKey = write.IdempotencyKey
	txn.Head = write.Head
	for _, command := range [][]byte{encode(t, write), encodeTxn(t, txn)} {
		relaxed, _ := Relaxed(command)
		if Level(command) != format.Guarded || Level(relaxed) > format.Previous {
			t.Fatalf("the two forms have the levels %d and %d", Level(command), Level(relaxed))
		}

		s := New()
		s.Apply(raft.Entry{Term: 1, Index: 1, Data: relaxed})
		if r := s.Apply(raft.Entry{Term: 1, Index: 2, Data: command}).(Result); !r.Repeat {
			t.Errorf("the guarded attempt returned %+v, want the first result", r)
		}
	}
}

func TestOnlyAStrictDeletionOfAPrefixKeepsLocks(t *testing.T) {
	contender := func(key string) Step {
		return Step{Op: Put, Key: key, Value: lockqueue.Encode(0, ""), TTL: time.Minute}
	}
	for isStrict, want := range map[bool]StepResult{false: {Existed: true, Deleted: 5}, true: {Existed: true, Deleted: 3, Kept: 2}} {
		s := New()
		transact(t, s, Txn{Then: []Step{
			contender("app/job/a"),
			{Op: Put, Key: "app/data"},
			{Op: Put, Key: "app/permanent", Value: lockqueue.Encode(0, "")},
			{Op: Put, Key: "app/session", Value: []byte(`{"token":"4711"}`), TTL: time.Minute},
		}})

		txn := Txn{Strict: isStrict, IdempotencyKey: "id", Since: 1, Then: []Step{
			contender("app/job/b"), {Op: DeletePrefix, Key: "app/"}, {Op: Get, Key: "app/job/a"}, {Op: Get, Key: "app/job/b"},
		}}
		transact(t, s, txn)
		steps := transact(t, reloaded(t, s), txn).Txn.Steps

		if diff := cmp.Diff(want, steps[1]); diff != "" || s.Len() != want.Kept {
			t.Errorf("strict: %t: %d keys are left, and the result differs:\n%s", isStrict, s.Len(), diff)
		}
		if steps[2].Existed != isStrict || steps[3].Existed != isStrict {
			t.Errorf("strict: %t: the reads after the deletion returned %+v", isStrict, steps[2:])
		}
	}
}

var explicit = Head{Strict: true, Explicit: true}

func TestTheWriteOfAKeyDecidesWhetherItIsALock(t *testing.T) {
	marked := Head{Strict: true, Explicit: true, Lock: true}
	type write struct {
		head  Head
		value string
	}
	for name, c := range map[string]struct {
		writes          []write
		isLock, keptBy7 bool
	}{
		"marked":                     {[]write{{marked, `{"token":0}`}}, true, true},
		"declared as data":           {[]write{{explicit, string(lockqueue.Encode(0, ""))}}, false, false},
		"lock of an earlier release": {[]write{{Head{}, string(lockqueue.Encode(0, "a"))}}, true, true},
		"lock of an earlier script":  {[]write{{Head{}, `{"token": 0, "value": "a"}`}}, true, true},
		"data of an earlier release": {[]write{{Head{}, `{"user":"ada","token":1}`}}, false, true},
		"renewed with its token":     {[]write{{marked, `{"token":0}`}, {explicit, `{"token":1}`}}, true, true},
		"overwritten":                {[]write{{marked, `{"token":0}`}, {explicit, `{"token":0}`}}, false, false},
		"data that names its ETag":   {[]write{{explicit, `{"token":0}`}, {explicit, `{"token":1}`}}, false, false},
	} {
		s := New()
		for i, w := range c.writes {
			apply(t, s, Command{Op: Put, Key: "job/a", Value: []byte(w.value), TTL: time.Minute, KeepTTL: i > 0, Head: w.head})
		}
		transact(t, s, Txn{Then: []Step{{Op: Renew, Key: "job/a"}}})

		for head, want := range map[Head]bool{explicit: c.isLock, {Strict: true}: c.keptBy7} {
			deletion := deleting("job/")
			deletion.Head = head
			if kept := transact(t, reloaded(t, s), deletion).Txn.Steps[0].Kept == 1; kept != want {
				t.Errorf("%s: a deletion with the head %+v keeps the key: %t, want %t", name, head, kept, want)
			}
		}
	}
}

func TestOnlyAnExplicitAddKeepsTheTimeOfItsKeyAndTellsItsTTL(t *testing.T) {
	for head, want := range map[Head]time.Duration{explicit: time.Minute, {}: 0} {
		s := New()
		transact(t, s, Txn{Then: []Step{{Op: Add, Key: "n", TTL: time.Minute}}})
		add := Txn{Head: head, IdempotencyKey: "id", Since: 1, Then: []Step{{Op: Add, Key: "n"}, {Op: Get, Key: "n"}}}
		transact(t, s, add)

		item, _, _ := s.Get("n")
		retried := transact(t, reloaded(t, s), add).Txn.Steps
		if item.TTL() != want || retried[0].TTL != want || retried[1].TTL != want {
			t.Errorf("with the head %+v, the key has the TTL %v, and a retry tells %+v; want %v", head, item.TTL(), retried, want)
		}
	}
}
