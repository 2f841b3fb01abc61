package watch

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"raftlab/node/kv"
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
	data, err := kv.Command{Op: kv.Put, Key: key, Value: []byte(value)}.AppendBinary(nil)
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
	inState := f.watch(Request{Filter: everything})
	inChange.Next(nil)
	inState.Next(nil)
	for range 10 {
		f.put("k", large)
	}
	if f.hub.bytes > history || len(between.group.entries) > 2 {
		t.Errorf("the hub keeps %d bytes, and %d entries for the watchers", f.hub.bytes, len(between.group.entries))
	}
	for _, w := range []*Watcher{inChange, inState} {
		if _, _, err := w.Next(nil); !errors.Is(err, ErrSlow) {
			t.Errorf("a watcher that stopped inside a line got the error %v, want ErrSlow", err)
		}
	}
	if got := f.read(between); !strings.HasPrefix(got, `{"type":"reset","index":11,"reason":"history_gone"}`) {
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
