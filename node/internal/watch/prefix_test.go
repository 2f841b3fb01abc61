package watch

import (
	"fmt"
	"strings"
	"testing"

	"raftlab/node/internal/kv"
)

func (f fixture) fill(prefix string, keys int) {
	for i := range keys {
		f.put(fmt.Sprintf("%s%04d", prefix, i), "v")
	}
}

func (f fixture) synced(filter Filter) *Watcher {
	w := f.watch(Request{Filter: filter})
	f.read(w)
	return w
}

func TestAPrefixUpToTheLimitIsOneChangeWithAllItsKeys(t *testing.T) {
	f := newFixture(t, 1<<20)
	f.fill("app/", changesMax)
	w := f.synced(everything)
	f.apply(kv.Step{Op: kv.DeletePrefix, Key: "app/"})

	if got := f.read(w); strings.Count(got, "\n") != 1 || strings.Count(got, `"deleted":true`) != changesMax {
		t.Errorf("the watcher got %.200s, want one line with %d deleted keys", got, changesMax)
	}
}

func TestALargerPrefixResetsOnlyTheWatchersOfItsKeys(t *testing.T) {
	f := newFixture(t, 1<<20)
	f.fill("app/", changesMax+1)
	resets := map[Filter]bool{
		everything: true, {Key: "ap", Prefix: true}: true, {Key: "app/00", Prefix: true}: true, {Key: "app/0007"}: true,
		{Key: "other", Prefix: true}: false, {Key: "app"}: false,
	}
	watchers := map[Filter]*Watcher{}
	for filter := range resets {
		watchers[filter] = f.synced(filter)
	}
	before := Cursor{Cluster: 7, Index: f.store.Applied()}
	f.apply(kv.Step{Op: kv.DeletePrefix, Key: "app/"}, kv.Step{Op: kv.Put, Key: "other"}, kv.Step{Op: kv.Put, Key: "app"})

	for filter, want := range resets {
		late := Filter{Key: filter.Key, Prefix: filter.Prefix, Renewals: true} // it has no group yet
		for _, w := range []*Watcher{watchers[filter], f.watch(Request{Filter: late, Cursor: before})} {
			got := f.read(w)
			reset, change := strings.Contains(got, `"reason":"prefix_deleted"`), strings.Contains(got, `"type":"change"`)
			if reset != want || change == want || strings.Contains(got, `"app/`) {
				t.Errorf("%+v got %.300s; want a reset: %v, otherwise a change, and no key of the prefix", filter, got, want)
			}
		}
	}
}

// inState returns a watcher that has begun its state.
func (f fixture) inState() (*Watcher, string) {
	w := f.watch(Request{Filter: everything})
	b, more, err := w.Next(nil)
	if !more || err != nil {
		f.Fatalf("the state fits into one piece, or fails: %v", err)
	}
	return w, string(b)
}

func TestAStateIsCompletedAlthoughALargePrefixGoesMeanwhile(t *testing.T) {
	f := newFixture(t, 1<<20)
	f.fill("app/", changesMax+1)
	w, first := f.inState()
	f.apply(kv.Step{Op: kv.DeletePrefix, Key: "app/"})

	old, rest, _ := strings.Cut(first+f.read(w), `"reason":"prefix_deleted"`)
	if keys := strings.Count(old, `"key":"app/`); keys != changesMax+1 || !strings.Contains(old, "synced") {
		t.Errorf("%d keys come before the reset, want the complete first state", keys)
	}
	if !strings.Contains(rest, "synced") || strings.Contains(rest, "app/") || f.hub.Resets() != 1 {
		t.Errorf("after %d resets, the stream goes on with %.200s, want one reset, and then no key", f.hub.Resets(), rest)
	}
}

func TestAStateEndsIfADeletedPrefixDoesNotFitIntoItsMemory(t *testing.T) {
	f := newFixture(t, 16<<10)
	f.fill("app/", changesMax+1)
	w, _ := f.inState()
	f.apply(kv.Step{Op: kv.DeletePrefix, Key: "app/"})

	if _, _, err := w.Next(nil); err != ErrSlow || f.versionsBytes() != 0 {
		t.Errorf("the stream has the error %v and keeps %d bytes, want ErrSlow and none", err, f.versionsBytes())
	}
}
