// Package sorted reads a map in the order of its keys, so that a run or a message is repeatable.
package sorted

import (
	"cmp"
	"iter"
	"maps"
	"slices"
)

// All yields the keys that the map has when the loop begins, each with its present value.
func All[K cmp.Ordered, V any](m map[K]V) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for _, key := range slices.Sorted(maps.Keys(m)) {
			if !yield(key, m[key]) {
				return
			}
		}
	}
}

// Values returns the values of the map, or nil if it has none.
func Values[K cmp.Ordered, V any](m map[K]V) []V {
	values := slices.Grow([]V(nil), len(m))
	for _, value := range All(m) {
		values = append(values, value)
	}
	return values
}
