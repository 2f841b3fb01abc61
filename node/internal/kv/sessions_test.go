package kv

import (
	"errors"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"raftlab/raft"
)

func once(idempotencyKey string, c Command) Command {
	c.IdempotencyKey = idempotencyKey
	return c
}

func TestARepeatedRequestGetsTheFirstResult(t *testing.T) {
	for name, c := range map[string]Command{
		"put":                                {Op: Put, Key: "k", Value: []byte("mine")},
		"create of an existing key":          {Op: Put, Key: "k", Value: []byte("mine"), IfNoneMatch: true},
		"compare-and-set":                    {Op: Put, Key: "k", Value: []byte("mine"), IfMatch: 1},
		"compare-and-set with a wrong index": {Op: Put, Key: "k", Value: []byte("mine"), IfMatch: 77},
		"delete":                             {Op: Delete, Key: "k"},
		"delete of a missing key":            {Op: Delete, Key: "none"},
	} {
		t.Run(name, func(t *testing.T) {
			s := New()
			apply(t, s, put("k", "old"))
			first := apply(t, s, once("id", c))
			if first.Repeat || first.Err != nil || first.Index != 2 {
				t.Fatalf("the first request returned %+v, want a new result at index 2", first)
			}
			// Change the key, so that the repeated request would have a different result if it were executed again.
			apply(t, s, Command{Op: Delete, Key: "k"})
			apply(t, s, put("k", "theirs"))
			apply(t, s, put("none", "theirs"))
			for range 2 {
				want := first
				want.Repeat = true
				if got := apply(t, s, once("id", c)); got != want {
					t.Errorf("the repeated request returned %+v, want %+v", got, want)
				}
			}
			for _, key := range []string{"k", "none"} {
				if item, ok, _ := s.Get(key); !ok || string(item.Value) != "theirs" {
					t.Errorf("the repeated request was executed again: %s has the value %q", key, item.Value)
				}
			}
		})
	}
}

func TestAnIdempotencyKeyOfAnotherRequestIsRefused(t *testing.T) {
	s := New()
	first := once("id", Command{Op: Put, Key: "k", Value: []byte("v"), ContentType: "text/plain", IfMatch: 1})
	apply(t, s, put("k", "old"))
	if r := apply(t, s, first); !r.Done {
		t.Fatalf("the first request with the idempotency key did not take effect: %+v", r)
	}
	for name, change := range map[string]func(*Command){
		"key":             func(c *Command) { c.Key = "l" },
		"value":           func(c *Command) { c.Value = []byte("w") },
		"empty value":     func(c *Command) { c.Value = nil },
		"content type":    func(c *Command) { c.ContentType = "application/json" },
		"no content type": func(c *Command) { c.ContentType = "" },
		"condition":       func(c *Command) { c.IfMatch = 2 },
		"no condition":    func(c *Command) { c.IfMatch = 0 },
		"other condition": func(c *Command) { c.IfMatch, c.IfExists = 0, true },
		"create":          func(c *Command) { c.IfMatch, c.IfNoneMatch = 0, true },
		"delete":          func(c *Command) { c.Op, c.Value, c.ContentType = Delete, nil, "" },
		"last byte of the content type moved to the value": func(c *Command) { c.ContentType, c.Value = "text/plai", []byte("nv") },
	} {
		c := first
		change(&c)
		before := s.freeze()
		r := apply(t, s, c)
		if !errors.Is(r.Err, ErrKeyReused) || r.Done || r.ConditionFailed() || r.Repeat {
			t.Errorf("a different request with the same idempotency key (changed: %s) returned %+v, want ErrKeyReused", name, r)
		}
		if s.itemsSum != before.itemsSum || s.sessions.sum != before.sessions.sum {
			t.Errorf("the refused request (changed: %s) has changed the state", name)
		}
	}
	if r := apply(t, s, first); !r.Repeat || !r.Done {
		t.Errorf("after requests with a reused key, a retry of the first request returns %+v, want its first result", r)
	}
}

func TestTheOldestIdempotencyKeyIsForgotten(t *testing.T) {
	s := New()
	c := put("k", "v")
	apply(t, s, once("0", c))
	for i := 1; i < SessionsMax; i++ {
		apply(t, s, once(fmt.Sprint(i), c))
	}
	if r := apply(t, s, once("0", c)); !r.Repeat || r.Index != 1 {
		t.Fatalf("after %d different keys, a retry with the first key returned %+v, want the result of entry 1", SessionsMax, r)
	}
	// The repeated request must not make the store remember its idempotency key for longer.
	apply(t, s, once("one more", c))
	if count, oldest := s.Sessions(); count != SessionsMax || oldest != 2 {
		t.Errorf("the store has %d keys, the oldest from entry %d; want %d keys, the oldest from entry 2", count, oldest, SessionsMax)
	}
	if r := apply(t, s, once("1", c)); !r.Repeat || r.Index != 2 {
		t.Errorf("a retry with the second key returned %+v, want the result of entry 2", r)
	}
	if r := apply(t, s, once("0", c)); r.Repeat || !r.Done || r.Index != s.Applied() {
		t.Errorf("a retry with the first key, which the store must have forgotten, returned %+v, want the result of a new command", r)
	}
	apply(t, s, c)
	if r := apply(t, s, once("2", c)); !r.Repeat {
		t.Errorf("a command without an idempotency key removed a session: the retry of another command returned %+v", r)
	}
}

// The store in this test remembers only four idempotency keys. Therefore some retries without Since take effect twice.
func TestARetryWithSinceNeverTakesEffectTwice(t *testing.T) {
	sendAndRetry := func(since bool) (done, refused, twice int) {
		rapid.Check(t, func(t *rapid.T) {
			s := NewRemembering(4)
			s.Apply(raft.Entry{Term: 1, Index: 1, Type: raft.EntryNoop})
			var sent []Command
			effects := map[string]int{}
			for range rapid.IntRange(1, 60).Draw(t, "attempts") {
				if len(sent) == 0 || rapid.Bool().Draw(t, "new") {
					c := Command{Op: Put, Key: "k", Value: []byte("v"), IdempotencyKey: fmt.Sprint(len(sent))}
					if since {
						c.Since = raft.Index(rapid.IntRange(1, int(s.Applied())).Draw(t, "since"))
					}
					sent = append(sent, c)
				}
				c := rapid.SampledFrom(sent).Draw(t, "arrives")
				switch r := apply(t, s, c); {
				case errors.Is(r.Err, ErrKeyForgotten):
					refused++
				case r.Err != nil:
					t.Fatalf("a command was refused with %v, want only ErrKeyForgotten", r.Err)
				case !r.Repeat:
					done++
					if effects[c.IdempotencyKey]++; effects[c.IdempotencyKey] > 1 {
						twice++
					}
				}
			}
		})
		return done, refused, twice
	}
	if done, refused, twice := sendAndRetry(true); done == 0 || refused == 0 || twice > 0 {
		t.Errorf("with Since, %d commands took effect, %d took effect twice (want 0), and %d were refused (want at least 1)", done, twice, refused)
	}
	if _, refused, twice := sendAndRetry(false); refused > 0 || twice == 0 {
		t.Errorf("without Since, %d commands were refused (want 0), and %d took effect twice (want at least 1)", refused, twice)
	}
}

// The store must refuse a command only if its Since is more than one entry before the oldest remembered key.
func TestSinceRefusesOnlyKeysThatMayBeForgotten(t *testing.T) {
	s := NewRemembering(2)
	for i, key := range []string{"a", "b", "c"} { // the store remembers only the keys of entries 2 and 3
		if r := apply(t, s, once(key, put("k", "v"))); !r.Done || r.Index != raft.Index(i+1) {
			t.Fatalf("a new command did not take effect: %+v", r)
		}
	}
	try := func(since raft.Index) Result {
		c := once("new", put("k", "w"))
		c.Since = since
		return apply(t, copyOf(s), c)
	}
	if r := try(1); !r.Done {
		t.Errorf("a command with Since 1 returns %+v; want no refusal, because the oldest key is of entry 2", r)
	}
	s.Apply(raft.Entry{Term: 1, Index: 4, Data: encode(t, once("d", put("k", "v")))}) // now the oldest remembered key is of entry 3
	if r := try(1); !errors.Is(r.Err, ErrKeyForgotten) || r.Done {
		t.Errorf("a command with Since 1 returns %+v; want ErrKeyForgotten, because the key of entry 2 is forgotten", r)
	}
	if r := try(2); !r.Done {
		t.Errorf("a command with Since 2 returns %+v; want no refusal, because the oldest key is of entry 3", r)
	}
}

// After random commands, copies and snapshots, the store must have the same sessions as a simple list in the test.
func TestSessionsBehaveLikeAPlainList(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const most = 3
		s := NewRemembering(most)
		var model []session // in the order of the log
		for i := range rapid.IntRange(1, 60).Draw(t, "steps") {
			index := raft.Index(i + 1)
			key := rapid.SampledFrom([]string{"a", "b", "c", "d", "e"}).Draw(t, "idempotency key")
			c := once(key, put("k", rapid.SampledFrom([]string{"1", "2"}).Draw(t, "value")))
			c.IfNoneMatch = rapid.Bool().Draw(t, "create")
			_, existed, _ := s.Get("k")
			want := Result{Index: index, Term: 1, Existed: existed}
			known := -1
			for n := range model {
				if model[n].key == key {
					known = n
				}
			}
			switch {
			case known >= 0 && model[known].fingerprint != fingerprintOf(c):
				want = Result{Index: index, Term: 1, Err: ErrKeyReused}
			case known >= 0:
				want = model[known].first
				want.Repeat = true
			default:
				want.Done = !c.IfNoneMatch || !existed
				item, _, _ := s.Get("k")
				if want.Current = item.ModIndex; want.Done {
					want.Current = index
				}
				model = append(model, session{key: key, fingerprint: fingerprintOf(c), first: want})
				model = model[max(0, len(model)-most):]
			}
			switch rapid.IntRange(0, 5).Draw(t, "copy") {
			case 0:
				copyOf(s).Apply(raft.Entry{Term: 1, Index: index, Data: encode(t, once("other", c))})
			case 1:
				s = restored(t, s.freeze())
				s.sessions.max = most
			}
			got := s.Apply(raft.Entry{Term: 1, Index: index, Data: encode(t, c)}).(Result)
			if got != want {
				t.Fatalf("the command %+v returned %+v, want %+v", c, got, want)
			}
			if len(s.sessions.byKey.all) != len(model) || s.sessions.byIndex.Len() != len(model) {
				t.Fatalf("the store has %d sessions by key and %d sessions by index, want %d", len(s.sessions.byKey.all), s.sessions.byIndex.Len(), len(model))
			}
		}
	})
}

func TestStoresWithDifferentSessionsHaveDifferentHashes(t *testing.T) {
	s := New()
	apply(t, s, once("a", put("k", "v")))
	want := s.Hash()
	for name, change := range map[string]func(*session){
		"key":         func(n *session) { n.key = "b" },
		"fingerprint": func(n *session) { n.fingerprint[15]++ },
		"index":       func(n *session) { n.first.Index++ },
		"term":        func(n *session) { n.first.Term++ },
		"current":     func(n *session) { n.first.Current++ },
		"done":        func(n *session) { n.first.Done = false },
		"existed":     func(n *session) { n.first.Existed = true },
	} {
		changed := copyOf(s)
		_, old, _ := s.sessions.byIndex.Min()
		n := *old
		change(&n)
		changed.sessions = newSessions(SessionsMax)
		changed.sessions.add(&n)
		if changed.Hash() == want {
			t.Errorf("two stores whose sessions differ in the field %s have the same hash", name)
		}
	}
}

func BenchmarkApplyOnce(b *testing.B) {
	s := New()
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		c := Command{Op: Put, Key: "k", Value: make([]byte, 256), IdempotencyKey: fmt.Sprintf("8e03978e-40d5-43e8-bc93-%012d", i)}
		s.Apply(raft.Entry{Term: 1, Index: s.at.Index + 1, Data: encode(b, c)})
	}
}
