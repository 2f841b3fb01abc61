// Package blocks keeps a set of the blocks of a file, such as those that fallocate(2) has reserved on a simulated disk.
//
// The sets round as ext4 does: a byte occupies its whole block (see Touched), and only whole blocks become free (see Within).
package blocks

import (
	"bytes"
	"io"
	"math"
	"slices"
)

// Size is the number of bytes in a block.
const Size = 4096

// End is an offset after the end of each file.
const End = math.MaxInt64 - Size

// Set is a sorted list of runs that do not touch each other. No method changes a Set, so files can share one.
type Set []Run

// Run is the blocks from the number First up to the number After, which is not one of them.
type Run struct {
	First int64 `json:"first"`
	After int64 `json:"after"`
}

// Touched returns the blocks that contain at least one of the bytes.
func Touched(from, to int64) Run {
	if from >= to {
		return Run{}
	}
	return Run{First: from / Size, After: (to + Size - 1) / Size}
}

// Within returns the blocks that contain no other bytes.
func Within(from, to int64) Run {
	return Run{First: (from + Size - 1) / Size, After: to / Size}
}

func (r Run) empty() bool { return r.First >= r.After }

// With returns the set with the blocks of a run.
func (s Set) With(added Run) Set {
	if added.empty() {
		return s
	}

	var before, after Set
	for _, r := range s {
		switch {
		case r.After < added.First:
			before = append(before, r)
		case r.First > added.After:
			after = append(after, r)
		default:
			added = Run{First: min(r.First, added.First), After: max(r.After, added.After)}
		}
	}
	return slices.Concat(before, Set{added}, after)
}

// Without returns the set without the blocks of a run.
func (s Set) Without(removed Run) Set {
	if !s.HasAny(removed) {
		return s
	}

	var rest Set
	for _, r := range s {
		below := Run{First: r.First, After: min(r.After, removed.First)}
		above := Run{First: max(r.First, removed.After), After: r.After}
		rest = append(rest, below, above)
	}
	return slices.DeleteFunc(rest, Run.empty)
}

// HasAll reports whether each block of a run is in the set.
func (s Set) HasAll(wanted Run) bool {
	return wanted.empty() || slices.ContainsFunc(s, func(r Run) bool { return r.First <= wanted.First && wanted.After <= r.After })
}

// HasAny reports whether at least one block of a run is in the set.
func (s Set) HasAny(wanted Run) bool {
	return slices.ContainsFunc(s, func(r Run) bool { return max(r.First, wanted.First) < min(r.After, wanted.After) })
}

// FillsHole reports whether a write to these blocks of a file is the first one to any of them. The set has the blocks that are known to
// have been written. Any other block counts as a hole if it has only zeros.
func (s Set) FillsHole(file io.ReaderAt, written Run) bool {
	if s.HasAll(written) {
		return false
	}

	content := make([]byte, Size)
	for block := written.First; block < written.After; block++ {
		if s.HasAll(Run{First: block, After: block + 1}) {
			continue
		}

		length, _ := file.ReadAt(content, block*Size) // what lies after the end is a hole too
		if len(bytes.TrimLeft(content[:length], "\x00")) == 0 {
			return true
		}
	}
	return false
}
