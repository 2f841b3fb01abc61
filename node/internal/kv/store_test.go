package kv

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

// apply applies a command to s as the next entry of the log.
func apply(t failer, s *Store, c Command) Result {
	t.Helper()
	return s.Apply(raft.Entry{Term: 1, Index: s.Applied() + 1, Data: encode(t, c)}).(Result)
}

// copyOf returns an independent store with the state of s.
func copyOf(s *Store) *Store {
	copied := &Store{state: *s.freeze()}
	copied.sessions.byKey = &sessionsByKey{all: maps.Clone(s.sessions.byKey.all)}
	return copied
}

func put(key, value string) Command { return Command{Op: Put, Key: key, Value: []byte(value)} }

func TestConditionsAreCheckedWhenACommandIsApplied(t *testing.T) {
	with := func(c Command, change func(*Command)) Command { change(&c); return c }
	absent := func(c *Command) { c.IfNoneMatch = true }
	exists := func(c *Command) { c.IfExists = true }
	at := func(i raft.Index) func(*Command) { return func(c *Command) { c.IfMatch = i } }
	del := Command{Op: Delete, Key: "k"}

	s := New()
	for i, step := range []struct {
		command                Command
		done, existed, present bool
		current                raft.Index
	}{
		{command: with(put("k", "a"), exists)},                                                             // 1: the key does not exist
		{command: with(put("k", "a"), at(1))},                                                              // 2
		{command: with(put("k", "a"), absent), done: true, present: true, current: 3},                      // 3: created
		{command: with(put("k", "b"), absent), existed: true, present: true, current: 3},                   // 4: the key exists
		{command: with(put("k", "b"), at(2)), existed: true, present: true, current: 3},                    // 5: the key has ModIndex 3, not 2
		{command: with(put("k", "b"), at(3)), done: true, existed: true, present: true, current: 6},        // 6
		{command: with(put("k", "c"), exists), done: true, existed: true, present: true, current: 7},       // 7
		{command: with(del, at(6)), existed: true, present: true, current: 7},                              // 8: the key has a newer ModIndex
		{command: with(del, at(7)), done: true, existed: true},                                             // 9
		{command: del, done: true},                                                                         // 10: deleting a missing key succeeds
		{command: with(del, exists)},                                                                       // 11
		{command: put("k", "d"), done: true, present: true, current: 12},                                   // 12: the key gets a new ModIndex
		{command: with(put("k", "e"), at(7)), existed: true, present: true, current: 12},                   // 13: the key was deleted after entry 7
		{command: with(put("other", "e"), absent), done: true, present: true, current: 14, existed: false}, // 14
	} {
		got := apply(t, s, step.command)
		want := Result{Index: raft.Index(i + 1), Term: 1, Done: step.done, Existed: step.existed, Current: step.current}
		if got != want {
			t.Errorf("step %d: %+v\n got %+v\nwant %+v", i+1, step.command, got, want)
		}
		item, present, position := s.Get(step.command.Key)
		if present != step.present || item.ModIndex != step.current || position.Index != raft.Index(i+1) {
			t.Errorf("after step %d, Get returns the item %+v (exists: %v) at entry %v; want exists: %v, and ModIndex %d", i+1, item, present, position, step.present, step.current)
		}
	}
}

func TestACommandThatIsNotUnderstoodIsNotApplied(t *testing.T) {
	for name, c := range map[string]struct {
		command []byte
		says    string
	}{
		"command of the next format level": {[]byte{11, 1, 0, 'x'}, "entry 2 of the log needs raftd of format level 11 or newer, and this build has level 10"},
		"unknown op":                       {[]byte{1, 77, 0, 0, 1, 'k', 0, 0, 0, 0, 0}, "install the newest raftd"},
		"unknown flag":                     {[]byte{1, 1, 1 << 5, 0, 1, 'k', 0, 0, 0, 0, 0}, "install the newest raftd"},
		"empty command":                    {nil, "install the newest raftd"},
	} {
		s := New()
		apply(t, s, put("k", "v"))
		hash := s.Hash()
		err, refused := s.Apply(raft.Entry{Term: 1, Index: 2, Data: c.command}).(error)
		if !refused || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: Apply returned %v, want an error that contains %q", name, err, c.says)
		}
		if s.Applied() != 1 || s.Hash() != hash {
			t.Errorf("%s: the unknown command has changed the store, which is now at entry %d", name, s.Applied())
		}
	}
}

func TestACommandNeedsTheLowestLevelThatSupportsIt(t *testing.T) {
	c := put("k", "v")
	c.IdempotencyKey = "x"
	if got := Level(encode(t, c)); got != format.First {
		t.Errorf("a command with an idempotency key needs format level %d, want format.First", got)
	}
	c.Since = 7
	if got := Level(encode(t, c)); got != format.Since {
		t.Errorf("a command with Since needs format level %d, want format.Since", got)
	}
}

func TestEveryEntryTypeAdvancesIndexAndHash(t *testing.T) {
	s := New()
	seen := map[uint64]bool{s.Hash(): true}
	for i, kind := range []raft.EntryType{raft.EntryNoop, raft.EntryConfiguration, raft.EntryCommand, 99} {
		data := []byte{}
		if kind == raft.EntryCommand {
			data = encode(t, put("k", "v"))
		}
		s.Apply(raft.Entry{Term: 3, Index: raft.Index(i + 1), Type: kind, Data: data})
		hash, index := s.HashAt()
		if index != raft.Index(i+1) || seen[hash] {
			t.Errorf("after an entry of type %v, the store has index %d and hash %x; want the index of the entry and a new hash", kind, index, hash)
		}
		seen[hash] = true
	}
	if s.Len() != 1 {
		t.Errorf("the store has %d keys, want 1", s.Len())
	}
}

func TestApplyOutOfOrderPanics(t *testing.T) {
	for _, index := range []raft.Index{0, 1, 3} {
		s := New()
		apply(t, s, put("k", "v"))
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("Apply of entry %d after entry 1 did not panic", index)
				}
			}()
			s.Apply(raft.Entry{Term: 1, Index: index, Type: raft.EntryNoop})
		}()
	}
}

func TestDifferentLogsHaveDifferentHashes(t *testing.T) {
	log := func() []raft.Entry {
		return []raft.Entry{
			{Term: 1, Index: 1, Type: raft.EntryNoop},
			{Term: 1, Index: 2, Data: encode(t, put("a", "1"))},
			{Term: 2, Index: 3, Data: encode(t, put("b", "2"))},
		}
	}
	hash := func(log []raft.Entry) uint64 {
		s := New()
		for _, e := range log {
			s.Apply(e)
		}
		return s.Hash()
	}
	want := hash(log())
	if hash(log()) != want {
		t.Fatal("two stores that applied the same log have different hashes")
	}
	for name, change := range map[string]func([]raft.Entry){
		"term":  func(l []raft.Entry) { l[2].Term = 1 },
		"type":  func(l []raft.Entry) { l[0].Type = raft.EntryConfiguration },
		"value": func(l []raft.Entry) { l[1].Data = encode(t, put("a", "2")) },
		"key":   func(l []raft.Entry) { l[1].Data = encode(t, put("c", "1")) },
		"order": func(l []raft.Entry) { l[1].Data, l[2].Data = l[2].Data, l[1].Data },
	} {
		changed := log()
		change(changed)
		if hash(changed) == want {
			t.Errorf("two stores whose logs differ in the %s of an entry have the same hash", name)
		}
	}
}

func TestStoresWithDifferentResultsHaveDifferentHashes(t *testing.T) {
	e := raft.Entry{Term: 1, Index: 1, Data: encode(t, put("a", "1"))}
	results := []Result{
		{Index: 1}, {Index: 1, Done: true}, {Index: 1, Done: true, Existed: true}, {Index: 1, Existed: true},
		{Index: 1, Current: 1}, {Index: 1, Done: true, Current: 1}, {Index: 1, Err: ErrKeyReused},
		{Index: 1, Repeat: true}, {Index: 1, Repeat: true, Done: true},
	}
	seen := map[chain]Result{}
	for _, result := range results {
		var c chain
		c.add(e, result)
		if other, same := seen[c]; same {
			t.Errorf("two stores have the same hash, although their results for the same entry differ: %+v and %+v", other, result)
		}
		seen[c] = result
	}
}

// After random commands, the store must have the same content as a Go map. A copy must not change when the original changes.
func TestTheStoreBehavesLikeAPlainMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, model := New(), map[string]raft.Index{}
		var clone *Store
		var cloned map[string]raft.Index
		key := rapid.SampledFrom([]string{"a", "b", "c", "ab", "b/c", "ü"})
		for i := range rapid.IntRange(1, 60).Draw(t, "steps") {
			c := Command{Op: rapid.SampledFrom([]Op{Put, Delete}).Draw(t, "op"), Key: key.Draw(t, "key")}
			if c.Op == Put {
				c.Value = []byte(fmt.Sprint(i))
			}
			old, had := model[c.Key]
			holds := true
			switch rapid.IntRange(0, 3).Draw(t, "condition") {
			case 1:
				c.IfMatch = raft.Index(rapid.IntRange(1, i+1).Draw(t, "index"))
				holds = had && old == c.IfMatch
			case 2:
				c.IfExists, holds = true, had
			case 3:
				c.IfNoneMatch, holds = true, !had
			}
			index := raft.Index(i + 1)
			result := apply(t, s, c)
			if result.Done != holds || result.Existed != had {
				t.Fatalf("the command %+v returns %+v, want Done %v and Existed %v", c, result, holds, had)
			}
			if holds && c.Op == Put {
				model[c.Key] = index
			} else if holds {
				delete(model, c.Key)
			}
			if rapid.IntRange(0, 9).Draw(t, "clone") == 0 {
				clone, cloned = copyOf(s), maps.Clone(model)
			}
		}
		same := func(s *Store, model map[string]raft.Index) {
			page, more, _ := s.List("", "", 1000)
			if more || len(page) != len(model) || s.Len() != len(model) {
				t.Fatalf("List returns %d keys and Len returns %d, want %d", len(page), s.Len(), len(model))
			}
			for _, e := range page {
				if model[e.Key] != e.Item.ModIndex {
					t.Fatalf("key %q has ModIndex %d, want %d", e.Key, e.Item.ModIndex, model[e.Key])
				}
			}
		}
		same(s, model)
		if clone != nil {
			same(clone, cloned)
		}
	})
}

func TestListReturnsPages(t *testing.T) {
	s := New()
	var all []string
	for i := range 250 {
		all = append(all, fmt.Sprintf("a/%03d", i))
	}
	for _, key := range append([]string{"a", "a.", "a0", "b"}, all...) {
		apply(t, s, put(key, "v"))
	}
	for _, limit := range []int{1, 7, 100, 249, 250, 251} {
		var got []string
		for after := ""; ; {
			page, more, at := s.List("a/", after, limit)
			for _, e := range page {
				got = append(got, e.Key)
			}
			if at.Index != s.Applied() || len(page) > limit {
				t.Fatalf("List with limit %d returned %d keys at entry %d, want at most %d keys at entry %d", limit, len(page), at.Index, limit, s.Applied())
			}
			if !more {
				break
			}
			after = page[len(page)-1].Key
		}
		if !slices.Equal(got, all) {
			t.Errorf("with limit %d, all pages together have %d keys, want %d", limit, len(got), len(all))
		}
	}
	// `after` may be a key that does not exist, or that sorts before the prefix.
	for after, want := range map[string]string{"a/0005": "a/001", "": "a/000", "Z": "a/000", "a/000": "a/001", "c": ""} {
		page, _, _ := s.List("a/", after, 1)
		got := ""
		if len(page) > 0 {
			got = page[0].Key
		}
		if got != want {
			t.Errorf("with after = %q, List returns the key %q, want %q", after, got, want)
		}
	}
	if page, more, _ := s.List("nothing", "", 10); len(page) != 0 || more {
		t.Errorf("for a prefix without keys, List returned the keys %v and more=%v, want no keys and more=false", page, more)
	}
}

// The test writes the keys "first" and "second" alternately. A reader that sees a write of "second" must also see the previous
// write of "first".
func TestReadsDuringApplyAreConsistent(t *testing.T) {
	s := New()
	const entries = 2000
	var readers sync.WaitGroup
	stop := make(chan struct{})
	for range 4 {
		readers.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				second, _, _ := s.Get("second")
				first, _, at := s.Get("first")
				if first.ModIndex+1 < second.ModIndex || at.Index < first.ModIndex {
					t.Errorf("the key `first` has ModIndex %d, the key `second` %d, and the store is at entry %d; want second-1 <= first <= store", first.ModIndex, second.ModIndex, at.Index)
					return
				}
				page, _, at := s.List("", "", 10)
				for _, e := range page {
					if e.Item.ModIndex > at.Index {
						t.Errorf("List returns %q with ModIndex %d, but reports that the store is at entry %d", e.Key, e.Item.ModIndex, at.Index)
						return
					}
				}
				s.Hash()
				s.Freeze()
			}
		})
	}
	for i := range entries {
		apply(t, s, put([]string{"first", "second"}[i%2], strings.Repeat("v", i%9)))
	}
	close(stop)
	readers.Wait()
}

func TestOnlyCommandsThatMayMakeTheStateLargerAddData(t *testing.T) {
	s := New()
	first := Command{Op: Put, Key: "k", Value: []byte("four"), IdempotencyKey: "once"}
	apply(t, s, first)
	for _, c := range []struct {
		command Command
		adds    bool
	}{
		{Command{Op: Put, Key: "new"}, true},
		{Command{Op: Put, Key: "k", Value: []byte("same")}, false},
		{Command{Op: Put, Key: "k", Value: []byte("longer")}, true},
		{Command{Op: Put, Key: "k", Value: []byte("few")}, false},
		{Command{Op: Delete, Key: "k"}, false},
		{Command{Op: Delete, Key: "k", IdempotencyKey: "new"}, false},
		{first, false},
	} {
		if got := s.AddsData(encode(t, c.command)); got != c.adds {
			t.Errorf("AddsData(%+v) returned %v, want %v", c.command, got, c.adds)
		}
	}
}

func benchmarkStore(b *testing.B, keys int) (*Store, [][]byte) {
	s, data := New(), make([][]byte, keys)
	for i := range keys {
		data[i] = encode(b, Command{Op: Put, Key: fmt.Sprintf("key-%08d", i), Value: make([]byte, 256), ContentType: "text/plain"})
		s.Apply(raft.Entry{Term: 1, Index: raft.Index(i + 1), Data: data[i]})
	}
	rand.Shuffle(keys, func(i, j int) { data[i], data[j] = data[j], data[i] })
	return s, data
}

func BenchmarkApply(b *testing.B) {
	s, data := benchmarkStore(b, 100_000)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		s.Apply(raft.Entry{Term: 1, Index: s.at.Index + 1, Data: data[i%len(data)]})
	}
}

func BenchmarkGetBesideApply(b *testing.B) {
	s, data := benchmarkStore(b, 100_000)
	stop := make(chan struct{})
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			default:
				s.Apply(raft.Entry{Term: 1, Index: s.at.Index + 1, Data: data[i%len(data)]})
			}
		}
	})
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		s.Get("key-00012345")
	}
	close(stop)
	writer.Wait()
}
