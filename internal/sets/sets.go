// Package sets treats short slices as sets. Its results keep the order of the first slice.
package sets

import "slices"

// Intersect returns the elements of a that b contains too.
func Intersect[T comparable](a, b []T) []T {
	return slices.DeleteFunc(slices.Clone(a), func(x T) bool { return !slices.Contains(b, x) })
}

// Filter returns the elements for which `keep` is true.
func Filter[T any](all []T, keep func(T) bool) (kept []T) {
	for _, x := range all {
		if keep(x) {
			kept = append(kept, x)
		}
	}
	return kept
}
