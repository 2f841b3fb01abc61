package watch

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// The simulator checks the order and the completeness of streams. These tests are about their form and their memory.

type fixture struct {
	*testing.T
	store *kv.Store
	hub   *Hub
}

func newFixture(t *testing.T, historyBytes int) fixture {
	store := kv.New()
	return fixture{t, store, NewHub(store, historyBytes, func(do func()) { do() })}
}

func (f fixture) put(key, value string) {
	f.apply(kv.Step{Op: kv.Put, Key: key, Value: []byte(value), TTL: time.Hour})
}

func (f fixture) apply(steps ...kv.Step) {
	data, err := (&kv.Txn{Then: steps}).AppendBinary(nil)
	if err != nil {
		f.Fatal(err)
	}
	f.store.Apply(raft.Entry{Term: 1, Index: f.store.Applied() + 1, Data: data})
}

func (f fixture) watch(r Request) *Watcher {
	if r.Cluster = 7; r.Wake == nil {
		r.Wake = func() {}
	}
	return f.hub.Watch(r)
}

func (f fixture) read(w *Watcher) string {
	var all []byte
	for more := true; more; {
		var b []byte
		var err error
		if b, more, err = w.Next(nil); err != nil || len(b) > 4*fillBytes {
			f.Fatalf("Next returned %d bytes and the error %v", len(b), err)
		}
		if all = append(all, b...); len(all) > 4<<20 {
			f.Fatalf("the stream does not end: %.200s", all)
		}
	}
	return string(all)
}

var everything = Filter{Prefix: true}

func TestEveryKeyAndValueArrivesUnchangedInAStateAndInAChange(t *testing.T) {
	for i, value := range []string{"", "\"\\\n\r\x00</script>\u2028", "\xff\xfe", strings.Repeat("€\x01", 100_000), strings.Repeat("\xff", 100_001)} {
		f, key := newFixture(t, 1<<20), "a\"\n\\é"
		f.put(key, value)
		w := f.watch(Request{Filter: everything})
		stream := f.read(w)
		f.put(key, value)
		found := 0
		for line := range strings.Lines(stream + f.read(w)) {
			var got struct {
				Changes []struct {
					Key, Value string
					Base64     []byte
				}
			}
			if err := json.Unmarshal([]byte(line), &got); err != nil {
				t.Fatalf("value %d: %.100q: %v", i, line, err)
			}
			if len(got.Changes) == 1 && got.Changes[0].Key == key && got.Changes[0].Value+string(got.Changes[0].Base64) == value {
				found++
			}
		}
		if found != 2 {
			t.Errorf("value %d arrived %d times, want 2", i, found)
		}
	}
}

func TestServerSentEventsHaveTheCursorAsTheirIDAndAResetClearsIt(t *testing.T) {
	f := newFixture(t, 1<<20)
	f.put("k", "v")
	got := f.read(f.watch(Request{Filter: Filter{Key: "other"}, Events: true, Cursor: Cursor{8, 1}}))
	want := "id: none\ndata: {\"type\":\"reset\",\"index\":1,\"reason\":\"other_cluster\"}\n\n" +
		"id: 0000000000000007-1\ndata: {\"type\":\"synced\",\"index\":1,\"cursor\":\"0000000000000007-1\"}\n\n"
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestWritesToOtherKeysNeitherWakeNorResetAWatcher(t *testing.T) {
	f, woken := newFixture(t, 1000), 0
	w := f.watch(Request{Filter: Filter{Key: "k"}, Wake: func() { woken++ }})
	f.read(w)
	for i := range 100 {
		f.put(fmt.Sprint("k", i), "v")
	}
	f.put("k", "v")
	if got := f.read(w); woken != 1 || !strings.HasPrefix(got, `{"type":"change","index":101,`) {
		t.Errorf("the watcher was woken %d times and got %s; want once, and the change", woken, got)
	}
}

func TestAReaderThatStopsKeepsOnlyBoundedMemory(t *testing.T) {
	const history = 100_000
	f, large := newFixture(t, history), strings.Repeat("x", 50_000)
	between, inChange := f.watch(Request{Filter: everything}), f.watch(Request{Filter: everything})
	f.read(between)
	f.read(inChange)
	f.put("k", large)
	inChange.Next(nil)
	for i := range 10 {
		f.put(fmt.Sprint(i), large)
	}
	inState := f.watch(Request{Filter: everything})
	inState.Next(nil)
	for i := range 10 {
		f.put(fmt.Sprint(i), large)
	}
	if f.hub.bytes > history || f.versionsBytes() > heldMax*history*7/4 || len(between.group.entries) > 2 {
		t.Errorf("the hub keeps %d bytes, and %d entries for the watchers", f.hub.bytes, len(between.group.entries))
	}
	for _, w := range []*Watcher{inChange, inState} {
		if _, _, err := w.Next(nil); !errors.Is(err, ErrSlow) {
			t.Errorf("a watcher that stopped inside a line got the error %v, want ErrSlow", err)
		}
	}
	if got := f.read(between); !strings.HasPrefix(got, `{"type":"reset","index":21,"reason":"history_gone"}`) {
		t.Errorf("a watcher that stopped between two lines got %.80s, want a reset", got)
	}
}

func TestAWatcherWaitsWhileTheStoreLoadsASnapshot(t *testing.T) {
	f, woken := newFixture(t, 1<<20), false
	f.put("k", "v")
	var file bytes.Buffer
	if err := f.store.Freeze()(&file); err != nil {
		t.Fatal(err)
	}
	f.store.Unload()
	w := f.watch(Request{Filter: everything, Wake: func() { woken = true }})
	if got := f.read(w); got != "" {
		t.Fatalf("the empty store was sent: %s", got)
	}
	if err := f.store.Restore(&file); err != nil || !woken || !strings.Contains(f.read(w), `"key":"k"`) {
		t.Errorf("after Restore (error %v), the watcher was woken: %v; want that, and the key", err, woken)
	}
}

func TestClosedWatchersLeaveNothingBehind(t *testing.T) {
	f := newFixture(t, 1<<20)
	stays := f.watch(Request{Filter: everything})
	for _, filter := range []Filter{everything, {Key: "a"}, {Key: "ab", Prefix: true}} {
		w := f.watch(Request{Filter: filter})
		f.read(w)
		w.Close()
	}
	if h := f.hub; len(stays.group.idle)+len(h.holders) != 0 || len(h.groups) != 1 || len(h.lengths) != 1 || h.Watchers() != 1 {
		t.Errorf("one watcher is open, but the hub has %+v", h)
	}
}

func TestNoLineHasACharacterAtWhichOtherReadersSplitLines(t *testing.T) {
	const breaks = "\u0085\u2028\u2029\v\f\x1c\r"
	for shift := range 12 { // moves the characters across the end of a piece
		f := newFixture(t, 1<<20)
		f.put(breaks, strings.Repeat("x", shift)+strings.Repeat(breaks, 2000))
		if got := f.read(f.watch(Request{Filter: everything})); strings.ContainsAny(got, breaks) || strings.Count(got, `\u2029`) != 2001 {
			t.Fatalf("shift %d: the stream has such a character, or lacks its escape: %.200q", shift, got)
		}
	}
}

func TestOnlyAWatcherThatAsksLearnsOfARenewal(t *testing.T) {
	f, woken := newFixture(t, 1<<20), 0
	f.put("k", "v")
	plain := f.watch(Request{Filter: everything, Wake: func() { woken++ }})
	asks := f.watch(Request{Filter: Filter{Key: "k", Renewals: true}})
	f.read(plain)
	f.read(asks)
	f.apply(kv.Step{Op: kv.Renew, Key: "k"})
	if got := f.read(plain); woken != 0 || got != "" || f.versionsBytes() != 0 {
		t.Errorf("a renewal woke a watcher %d times, and sent it %s; want nothing, and no old version", woken, got)
	}
	if got := f.read(asks); !strings.Contains(got, `"version":1,`) || !strings.Contains(got, `"renewed":true`) {
		t.Errorf("the watcher that asks got %s, want a renewal with the old version", got)
	}
}

func TestASlowReaderGetsItsExactStateWhateverIsWrittenMeanwhile(t *testing.T) {
	for seed := range uint64(20) {
		f, rng := newFixture(t, 100_000), rand.New(rand.NewPCG(seed, 0))
		key := func() string { return fmt.Sprint("in/", rng.IntN(400)) }
		want, got := map[string]string{}, map[string]string{}
		for i := range 300 {
			k := key()
			want[k] = fmt.Sprint(i)
			f.put(k, want[k])
			f.put(fmt.Sprint("out/", i), strings.Repeat("x", 5000))
		}
		w, stream := f.watch(Request{Filter: Filter{Key: "in/", Prefix: true}}), ""
		for i := 0; !strings.Contains(stream, "synced"); i++ {
			b, _, err := w.Next(make([]byte, 0, 64<<rng.IntN(6)))
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			stream += string(b)
			f.put(fmt.Sprint("out/", i%300), strings.Repeat("y", 5000))
			for range seed {
				f.put(key(), "later")
				f.apply(kv.Step{Op: kv.Delete, Key: key()}, kv.Step{Op: kv.Renew, Key: key()})
			}
		}
		w.Close()
		sent := 0
		for line := range strings.Lines(stream[:strings.Index(stream, `{"type":"synced"`)]) {
			var state struct{ Changes []struct{ Key, Value string } }
			if err := json.Unmarshal([]byte(line), &state); err != nil {
				t.Fatalf("seed %d: %s: %v", seed, line, err)
			}
			for _, c := range state.Changes {
				got[c.Key] = c.Value
				sent++
			}
		}
		if !maps.Equal(got, want) || sent != len(want) || f.hub.versions.bookmarks.sorted.Len() != 0 {
			t.Fatalf("seed %d: got %d keys %v, want %v; or the hub has kept the bookmark", seed, sent, got, want)
		}
	}
}
