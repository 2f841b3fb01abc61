package watch

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"raftlab/node/internal/kv"
)

// reader pages through a Listing as the server does.
type reader struct {
	Listing
	want, got []kv.Entry
}

// beginListing delivers a first page.
func (f fixture) beginListing(prefix, delimiter string, limit int) *reader {
	view := f.store.View()
	r := &reader{Listing: Listing{ID: rand.Uint64(), Prefix: prefix, Delimiter: delimiter, At: view.At.Index}}
	r.want, _ = view.List(prefix, delimiter, "", 1<<30)
	r.Left = len(r.want)
	r.take(f.hub, view, limit)
	return r
}

// next reports whether the hub has served the page.
func (r *reader) next(h *Hub, limit int) bool {
	view, ok := h.Continue(r.Listing)
	if ok {
		r.take(h, view, limit)
	}
	return ok
}

func (r *reader) take(h *Hub, view kv.View, limit int) {
	page, more := view.List(r.Prefix, r.Delimiter, r.After, limit)
	r.got = append(r.got, page...)
	r.Left -= len(page)
	r.After = ""
	if more {
		r.After = page[len(page)-1].Key
	}
	h.Deliver(r.Listing, r.After)
}

func (r *reader) isDone() bool { return r.After == "" }

// isRight ignores renewals, which replace an item by one with the same version.
func (r *reader) isRight() bool {
	want := r.want
	if !r.isDone() {
		want = want[:min(len(want), len(r.got))]
	}
	return slices.EqualFunc(r.got, want, func(a, b kv.Entry) bool {
		return a.Key == b.Key && (a.Item == b.Item || a.Item != nil && b.Item != nil && a.Item.ModIndex == b.Item.ModIndex)
	})
}

func (f fixture) finish(r *reader, limit int) {
	f.Helper()
	for !r.isDone() {
		if !r.next(f.hub, limit) {
			f.Fatalf("the listing is refused after %d of %d entries", len(r.got), len(r.want))
		}
	}
	if !r.isRight() {
		f.Errorf("the %d entries of the listing differ from the %d of its state", len(r.got), len(r.want))
	}
}

func (f fixture) versionsBytes() int64 {
	v := &f.hub.versions
	if v.byKey.Len() > len(v.recent.list)+len(v.spared.list) {
		f.Fatalf("the hub has %d versions, and counts %d and %d", v.byKey.Len(), len(v.recent.list), len(v.spared.list))
	}
	return v.recent.bytes + v.spared.bytes + v.bookmarks.bytes
}

// The hubs stand for nodes with much and with little memory, and for one that has just started.
func TestAPageAtAnyNodeShowsTheStateOfTheFirstOneOrIsRefused(t *testing.T) {
	var served, refused int
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 1))
		f := newFixture(t, 2<<10)
		ample := NewHub(f.store, 1<<20, nil)
		change := func(times int) {
			for range times {
				key := fmt.Sprintf("%d/%d/%d", random.IntN(3), random.IntN(6), random.IntN(3))[:3+random.IntN(3)]
				op := []kv.Op{kv.Put, kv.Put, kv.Put, kv.Put, kv.Delete, kv.Renew, kv.DeletePrefix}[random.IntN(7)]
				f.apply(kv.Step{Op: op, Key: key}, kv.Step{Op: kv.Put, Key: key[:3]})
			}
		}
		change(80)

		var readers []*reader
		for range 30 {
			readers = append(readers, f.beginListing([]string{"", "1", "1/", "2/"}[random.IntN(4)], []string{"", "/"}[random.IntN(2)], 2))
			change(random.IntN(4))
			for _, r := range readers {
				if r.isDone() || random.IntN(2) == 0 {
					continue
				}

				started := NewHub(f.store, 1<<20, nil)
				started.Close()
				switch hub := []*Hub{f.hub, f.hub, f.hub, started, ample}[random.IntN(5)]; {
				case r.next(hub, 2):
					served++
				case hub == ample:
					t.Fatalf("seed %d: a node with all versions refuses %+v", seed, r.Listing)
				default:
					refused++
				}
				if !r.isRight() || f.versionsBytes() > f.hub.versions.bytesMax*7/4 {
					t.Fatalf("seed %d: %+v has %v, want %v; the versions take %d bytes", seed, r.Listing, r.got, r.want, f.versionsBytes())
				}
			}
		}
	}
	if refused == 0 || served < refused {
		t.Errorf("%d pages were served and %d refused, want both, and more of the former", served, refused)
	}
}

// smallHistory has room for the versions of about a thousand small keys.
const smallHistory = 100 << 10

func (f fixture) churn(prefix string) {
	for range 3 {
		f.fill(prefix, 1000)
	}
}

func TestAListingOutlastsAnyAmountOfWritesToOtherKeys(t *testing.T) {
	f := newFixture(t, smallHistory)
	f.fill("tree/", 30)
	r := f.beginListing("tree/", "", 10)
	f.put("tree/0029", "changed")
	f.churn("other/")
	f.apply(kv.Step{Op: kv.DeletePrefix, Key: "other/"})
	f.finish(r, 10)
}

func TestAJobMayDeleteAnyAmountOfTheEntriesThatItHasGot(t *testing.T) {
	for _, delimiter := range []string{"", "/"} {
		f := newFixture(t, smallHistory)
		for i := range 5 {
			f.fill(fmt.Sprintf("job/%d/", i), 1500)
		}
		f.put("job/status", "idle")

		limit := map[string]int{"": 2000, "/": 2}[delimiter]
		r := f.beginListing("job/", delimiter, limit)
		f.put("job/status", "cleaning")
		for deleted := 0; !r.isDone(); {
			for _, e := range r.got[deleted:] {
				f.apply(kv.Step{Op: kv.DeletePrefix, Key: e.Key})
			}
			deleted = len(r.got)
			if !r.next(f.hub, limit) || !r.isRight() {
				t.Fatalf("with the delimiter %q, the listing fails after %d entries", delimiter, deleted)
			}
		}
	}
}

func TestAbandonedListingsNeverCostAnActiveOneItsState(t *testing.T) {
	for _, prefix := range []string{"", "busy/", "tree/"} {
		f := newFixture(t, smallHistory)
		f.fill("busy/", 1000)
		f.fill("tree/", 30)
		r := f.beginListing("tree/", "", 10)
		f.put("tree/0029", "changed")
		for i := range 100 {
			f.beginListing(prefix, "", 1)
			f.put(fmt.Sprintf("busy/%04d", i), "v")
		}
		f.churn("busy/")
		f.finish(r, 10)
	}
}

func TestTheMemoryOfVersionsDoesNotDependOnTheNumberOfReaders(t *testing.T) {
	f := newFixture(t, smallHistory)
	f.fill("tree/", 30)
	var readers []*reader
	for range 5000 {
		readers = append(readers, f.beginListing("tree/", "", 10))
	}
	f.fill("tree/", 30)

	if bytes := f.versionsBytes(); f.hub.versions.byKey.Len() != 30 || bytes > smallHistory/2 {
		t.Errorf("the hub has %d versions in %d bytes, want each of the 30 once", f.hub.versions.byKey.Len(), bytes)
	}
	for _, r := range readers {
		f.finish(r, 10)
	}
}

func TestAListingIsRefusedIfTheKeysAheadOfItDoNotFit(t *testing.T) {
	f := newFixture(t, 1<<10)
	f.put("a", "")
	f.put("b", strings.Repeat("x", 4<<10))
	r := f.beginListing("", "", 1)
	f.put("b", "")
	if r.next(f.hub, 1) || f.versionsBytes() > 3<<10 {
		t.Errorf("the listing goes on, or the hub keeps %d bytes", f.versionsBytes())
	}
}

// A count walks all keys ahead, so one for each page would make a listing behind a load balancer quadratic.
func TestANodeWithoutTheVersionsOfAListingCountsItsKeysOnlyAFewTimes(t *testing.T) {
	for _, hasChanged := range []bool{false, true} {
		f := newFixture(t, smallHistory)
		f.fill("tree/", 1024)
		r := f.beginListing("tree/", "", 1)
		f.put(map[bool]string{false: "other", true: "tree/1023"}[hasChanged], "changed")
		started := NewHub(f.store, smallHistory, nil)

		counts := 0
		for ; !r.isDone(); r.next(f.hub, 1) {
			former := started.versions.bookmarks.find(r.bookmarkAfter(r.After))
			_, ok := started.Continue(r.Listing)
			if ok == hasChanged {
				t.Fatalf("after a change ahead: %v; the started node serves the page: %v", hasChanged, ok)
			}
			if !former.covers(r.After) && started.versions.bookmarks.find(r.bookmarkAfter(r.After)) != former {
				counts++
			}
		}
		if counts == 0 || counts > 11 {
			t.Errorf("after a change ahead: %v; the started node has counted %d times for 1,023 pages", hasChanged, counts)
		}
	}
}
