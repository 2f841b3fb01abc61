package server

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ownedPrefix is a prefix of the grants with this name.
type ownedPrefix struct{ prefix, name string }

// checkNeighbours refuses a prefix that ends within a word of the prefix of another name, as shop does in shopping/. Its writer has most
// likely forgotten a slash. A grant that is meant to cover the longer prefix lists it too.
func checkNeighbours(grants []Grant) error {
	var all []ownedPrefix
	for _, g := range grants {
		for _, prefix := range slices.Concat(g.Write, g.Read) {
			all = append(all, ownedPrefix{prefix, g.Name})
		}
	}
	slices.SortStableFunc(all, func(a, b ownedPrefix) int { return strings.Compare(a.prefix, b.prefix) })

	for _, g := range grants {
		for _, prefixes := range [][]string{g.Write, slices.Concat(g.Write, g.Read)} {
			listed := slices.Sorted(slices.Values(prefixes))
			for _, prefix := range listed {
				other, found := findNeighbour(all, ownedPrefix{prefix, g.Name}, listed)
				if found {
					return fmt.Errorf("server: prefix %q of %s also matches %q of %s; end it with a separator such as /, or list %[3]q as well if that is intended",
						prefix, g.Name, other.prefix, other.name)
				}
			}
		}
	}
	return nil
}

// findNeighbour returns a prefix of another name that continues the last word of `own`, and is not listed. Both lists are sorted.
func findNeighbour(all []ownedPrefix, own ownedPrefix, listed []string) (ownedPrefix, bool) {
	last, _ := utf8.DecodeLastRuneInString(own.prefix)
	if !unicode.In(last, unicode.Letter, unicode.Number, unicode.Mark) {
		return ownedPrefix{}, false
	}

	first, _ := slices.BinarySearchFunc(all, own.prefix, func(p ownedPrefix, prefix string) int { return strings.Compare(p.prefix, prefix) })
	for _, other := range all[first:] {
		rest, covered := strings.CutPrefix(other.prefix, own.prefix)
		if !covered {
			break
		}

		_, isListed := slices.BinarySearch(listed, other.prefix)
		if other.name != own.name && !isListed && !strings.HasPrefix(rest, "/") {
			return other, true
		}
	}
	return ownedPrefix{}, false
}
