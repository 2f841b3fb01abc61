// Package frequent finds the errors that clients got most often. The last error of a wait says little, because the end of the wait has
// usually cut the last operation off.
package frequent

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Errors counts the texts of errors. Texts that differ only in numbers and ids count as one. The zero value is ready for use.
type Errors struct {
	kinds []kind // in the order of their first appearance
	index map[string]int
}

type kind struct {
	text  string // the first one
	count int
}

// varying matches words with a digit, such as ports, durations and ids.
var varying = regexp.MustCompile(`[\w-]*\d[\w-]*`)

// Add counts one error. It ignores an empty text.
func (e *Errors) Add(text string) {
	if text == "" {
		return
	}
	key := varying.ReplaceAllString(text, "0")
	at, known := e.index[key]
	if !known {
		if e.index == nil {
			e.index = map[string]int{}
		}
		at = len(e.kinds)
		e.index[key], e.kinds = at, append(e.kinds, kind{text: text})
	}
	e.kinds[at].count++
}

// String returns the most frequent error. If there are others, it adds the next one that was repeated, and the counts. Without errors,
// it returns an empty string.
func (e *Errors) String() string {
	kinds := slices.Clone(e.kinds)
	slices.SortStableFunc(kinds, func(a, b kind) int { return cmp.Compare(b.count, a.count) })
	switch {
	case len(kinds) == 0:
		return ""
	case len(kinds) == 1 || kinds[1].count == 1:
		return kinds[0].text
	}
	var parts []string
	for _, k := range kinds[:2] {
		parts = append(parts, fmt.Sprintf("%s (%d times)", k.text, k.count))
	}
	return strings.Join(parts, ", and ")
}
