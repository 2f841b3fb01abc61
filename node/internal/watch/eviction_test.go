package watch

import (
	"fmt"
	"strings"
	"testing"

	"raftlab/node/internal/kv"
)

// fillLarge writes keys whose versions take the given share of the memory for versions.
func (f fixture) fillLarge(prefix string, share float64) {
	const keys = 40
	bytes := int(share*float64(f.hub.versions.bytesMax))/keys - changeBytes - len(prefix) - 2
	for i := range keys {
		f.put(fmt.Sprintf("%s%02d", prefix, i), strings.Repeat("x", bytes))
	}
}

// abandonPages leaves first pages behind. Each awaits a large version of its own.
func (f fixture) abandonPages(count int, prefix func(int) string, hasID bool) {
	large := strings.Repeat("x", int(f.hub.versions.bytesMax/50))
	for i := range count {
		key := prefix(i) + "~busy"
		f.put(key, large)
		page := Listing{Prefix: prefix(i), At: f.store.Applied()}
		if hasID {
			page.ID = uint64(i + 1)
		}
		f.hub.Deliver(page, prefix(i)+"~")
		f.apply(kv.Step{Op: kv.Delete, Key: key})
	}
}

func TestAListingGetsAllMemoryForVersionsWhateverElseIsWritten(t *testing.T) {
	f := newFixture(t, smallHistory)
	f.put("tree/", "")
	f.fillLarge("tree/", 1)
	r := f.beginListing("tree/", "", 1)
	f.fillLarge("tree/", 1)
	f.churn("other/")
	f.finish(r, 10)
}

func TestPagesThatNobodyContinuesNeverEndAListing(t *testing.T) {
	prefixes := map[string]func(int) string{
		"all keys": func(int) string { return "" }, "its tree": func(int) string { return "tree/" }, "many trees": func(i int) string { return fmt.Sprint(i, "/") },
	}
	for name, prefix := range prefixes {
		for _, c := range []struct {
			hasID, hasGoneOn, alsoBefore bool
			share                        float64
		}{
			{hasID: false, alsoBefore: true, share: 0.9},
			{hasID: true, hasGoneOn: true, alsoBefore: true, share: 0.9},
			{hasID: true, share: 0.4},
		} {
			t.Run(fmt.Sprintf("%s %+v", name, c), func(t *testing.T) {
				f := newFixture(t, smallHistory)
				f.put("tree/", "")
				f.fillLarge("tree/", c.share)
				if c.alsoBefore {
					f.abandonPages(100, prefix, c.hasID)
				}

				r := f.beginListing("tree/", "", 1)
				if c.hasGoneOn {
					r.next(f.hub, 1)
				}
				f.fillLarge("tree/", c.share)
				f.abandonPages(1000, prefix, c.hasID)
				f.finish(r, 10)
			})
		}
	}
}

func TestAFloodOfBookmarksDoesNotEndAnEarlierListing(t *testing.T) {
	f := newFixture(t, smallHistory)
	f.fill("tree/", 30)
	r := f.beginListing("tree/", "", 10)
	for range 5000 {
		f.beginListing("tree/", "", 1)
	}
	if f.hub.versions.bookmarks.find(r.bookmarkAfter(r.After)) == nil {
		t.Error("the first reader has lost its bookmark")
	}
}
