package watch

import (
	"fmt"
	"strings"
	"testing"

	"raftlab/node/kv"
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

func TestAStateBeginsAnewIfALargePrefixGoesMeanwhile(t *testing.T) {
	f := newFixture(t, 1<<20)
	f.fill("app/", changesMax+1)
	w := f.watch(Request{Filter: everything})
	if _, more, err := w.Next(nil); !more || err != nil {
		t.Fatalf("the state fits into one piece, or fails: %v", err)
	}
	f.apply(kv.Step{Op: kv.DeletePrefix, Key: "app/"})

	old, rest, _ := strings.Cut(f.read(w), `"reason":"prefix_deleted"`)
	if strings.Contains(old, "synced") || !strings.Contains(rest, "synced") || strings.Contains(rest, "app/") {
		t.Errorf("the stream goes on with %.200s … %.200s, want a reset before synced, and then no key", old, rest)
	}
}
