package watch

import (
	"cmp"
	"math/bits"
	"slices"

	"raftlab/node/internal/kv"
)

// This file chooses the readers that lose their bookmarks when memory runs out. A client may abandon a listing without notice, and many
// only ever want the first page. So a reader that is seen to go on never pays for one that is not.

// isActive reports whether a reader has recently asked for more than its first page.
func (s *bookmarks) isActive(b *bookmark) bool {
	return !b.isListing() || b.isContinued && b.placed > s.idleUpTo
}

// evictForBookmarks drops at least one bookmark of a listing, and usually many, so that it runs rarely.
func (s *bookmarks) evictForBookmarks() {
	listings := slices.DeleteFunc(s.sorted.Items(), func(b *bookmark) bool { return !b.isListing() })
	inactive := slices.DeleteFunc(slices.Clone(listings), s.isActive)
	if len(inactive) <= len(listings)/8 {
		s.drop(olderHalf(listings))
		return
	}

	for before := s.bytes; len(inactive) > 0 && s.bytes > before-before/16; {
		s.drop(likeliestAbandoned(inactive, func(*bookmark) bool { return false }))
		inactive = slices.DeleteFunc(inactive, func(b *bookmark) bool { return s.find(b) == nil })
	}
}

// evictForVersions drops at least one bookmark that awaits a version of the sample. Each version must be awaited, and there is room for
// `fitting` of them.
func (s *bookmarks) evictForVersions(sample []kv.Version, fitting int) {
	all := s.sorted.Items()
	for _, b := range all {
		b.cost = 0
	}

	var ofActive []kv.Version
	for _, v := range sample {
		readers := slices.Collect(s.awaiting(v))
		if slices.ContainsFunc(readers, s.isActive) {
			ofActive = append(ofActive, v)
			continue
		}
		for _, b := range readers {
			b.cost++
		}
	}
	if len(ofActive) > fitting {
		s.dropCostliestActive(ofActive)
		return
	}

	inactive := slices.DeleteFunc(all, func(b *bookmark) bool { return b.cost == 0 })
	cannotFit := func(b *bookmark) bool { return b.cost > fitting }
	if slices.ContainsFunc(inactive, cannotFit) {
		s.dropAll(cannotFit)
		return
	}
	s.drop(likeliestAbandoned(inactive, func(b *bookmark) bool { return b.cost > fitting/2 }))
}

// dropCostliestActive drops the active readers that await the most versions of a sample. One that has not moved for long counts several times.
func (s *bookmarks) dropCostliestActive(sample []kv.Version) {
	highest := 0
	for _, v := range sample {
		for b := range s.awaiting(v) {
			if s.isActive(b) {
				b.cost += 1 + bits.Len64(s.clock-b.placed)
				highest = max(highest, b.cost)
			}
		}
	}
	s.dropAll(func(b *bookmark) bool { return s.isActive(b) && b.cost > highest/2 })
}

// likeliestAbandoned returns at least one of some inactive listings. Any of them may still ask for its next page.
func likeliestAbandoned(inactive []*bookmark, isCostly func(*bookmark) bool) []*bookmark {
	// A client that means to go on asks for an id.
	listings := slices.DeleteFunc(slices.Clone(inactive), func(b *bookmark) bool { return b.id != 0 })
	if len(listings) == 0 {
		listings = slices.Clone(inactive)
	}

	// A client that polls a first page leaves many bookmarks on one prefix. The first of each prefix stays, so that later pages never
	// end an earlier listing. The latest ones stay too, because they have had no time to go on.
	slices.SortFunc(listings, byAge)
	var repeated, costly []*bookmark
	isSeen := map[string]bool{}
	for _, b := range listings {
		if isSeen[b.prefix] {
			repeated = append(repeated, b)
		}
		if isCostly(b) {
			costly = append(costly, b)
		}
		isSeen[b.prefix] = true
	}

	switch {
	case len(repeated) > 0:
		return olderHalf(repeated)
	case len(costly) > 0:
		return costly[len(costly)-1:]
	}
	return listings[len(listings)/2:]
}

func byAge(a, b *bookmark) int { return cmp.Compare(a.placed, b.placed) }

// olderHalf returns at least one of some bookmarks, which it sorts.
func olderHalf(marks []*bookmark) []*bookmark {
	slices.SortFunc(marks, byAge)
	return marks[:(len(marks)+1)/2]
}
