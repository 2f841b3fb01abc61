package watch

import (
	"strings"
	"testing"

	"raftlab/node/internal/kv"
)

func (f fixture) letRoundsPass(rounds int) {
	for range rounds {
		f.hub.Expire()
	}
}

func TestADeletedValueExpiresInAQuietClusterDespiteAnAbandonedListing(t *testing.T) {
	for _, deletion := range []kv.Op{kv.Delete, kv.DeletePrefix} {
		f := newFixture(t, smallHistory)
		f.put("a", "")
		cursor := Cursor{Cluster: 7, Index: f.store.Applied()}
		f.put("password", "secret")
		at := f.beginListing("", "", 1).At
		f.apply(kv.Step{Op: deletion, Key: "password"})

		for _, c := range []struct {
			rounds int
			isKept bool
		}{{keptRounds, true}, {1, false}} {
			f.letRoundsPass(c.rounds)
			page, _ := f.hub.versions.asOf(f.store.View(), at).List("password", "", "", 1)
			stream := f.read(f.watch(Request{Filter: everything, Cursor: cursor}))
			if (len(page) > 0) != c.isKept || strings.Contains(stream, "secret") != c.isKept {
				t.Errorf("after %v, the value must be readable: %v; a list has %v, and a watch %s", deletion, c.isKept, page, stream)
			}
		}
	}
}

func TestAListingThatGoesOnOutlastsTheExpiryOfItsVersions(t *testing.T) {
	f := newFixture(t, smallHistory)
	f.fill("tree/", 30)
	r := f.beginListing("tree/", "", 1)
	f.fill("tree/", 30)
	for range 10 {
		f.letRoundsPass(keptRounds)
		r.next(f.hub, 1)
	}
	f.finish(r, 10)
}

func TestAnIdleWatcherAndItsLatestCursorOutlastTheExpiry(t *testing.T) {
	f := newFixture(t, smallHistory)
	idle := f.watch(Request{Filter: everything})
	f.put("k", "old")
	f.put("k", "new")
	f.read(idle)
	cursor := Cursor{Cluster: 7, Index: f.store.Applied()}
	f.put("added", "v")
	f.letRoundsPass(10 * keptRounds)

	for _, w := range []*Watcher{idle, f.watch(Request{Filter: everything, Cursor: cursor})} {
		if got := f.read(w); strings.Contains(got, "reset") || !strings.Contains(got, "added") {
			t.Errorf("the watcher got %s, want only the change", got)
		}
	}
}
