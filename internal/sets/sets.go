// Package sets treats short slices as sets. Its results keep the order of the first slice.
package sets

import "slices"

// Union returns the elements of a, and then those of b that a does not contain.
func Union[T comparable](a, b []T) []T {
	all := slices.Clone(a)
	for _, x := range b {
		if !slices.Contains(all, x) {
			all = append(all, x)
		}
	}
	return all
}

// Except returns the elements of a that b does not contain.
func Except[T comparable](a, b []T) []T {
	return slices.DeleteFunc(slices.Clone(a), func(x T) bool { return slices.Contains(b, x) })
}

// With returns the elements of a, and then x unless a contains it.
func With[T comparable](a []T, x T) []T { return Union(a, []T{x}) }

// Without returns the elements of a other than x.
func Without[T comparable](a []T, x T) []T { return Except(a, []T{x}) }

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

// Find returns the first element for which `meets` is true.
func Find[T any](all []T, meets func(T) bool) (first T, found bool) {
	i := slices.IndexFunc(all, meets)
	if i < 0 {
		return first, false
	}
	return all[i], true
}

// Map returns the result of `change` for each element, or nil if there is no element.
func Map[T, U any](all []T, change func(T) U) (changed []U) {
	for _, x := range all {
		changed = append(changed, change(x))
	}
	return changed
}
