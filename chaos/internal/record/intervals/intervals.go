// Package intervals does set arithmetic on the time intervals of a run.
//
//	exempt := intervals.Merged(faultTimes)
//	longest := intervals.LongestOutside(outage, exempt)
//
// An interval includes its start, but not its end. A list is merged if its intervals are sorted, and neither overlap nor touch. [Merged]
// produces such a list, and [Outside] requires one.
package intervals

import (
	"cmp"
	"math"
	"slices"
	"time"

	"raftlab/internal/harness/control"
)

// Always is the interval that contains all times.
var Always = control.Interval{From: math.MinInt64, To: math.MaxInt64}

// Whole returns an interval that contains the whole run if something was present, and otherwise nothing. Its length does not overflow.
func Whole(present bool) []control.Interval {
	if !present {
		return nil
	}
	return []control.Interval{{From: math.MinInt64 / 2, To: math.MaxInt64 / 2}}
}

// Overlap reports whether two intervals share a moment.
func Overlap(a, b control.Interval) bool { return a.From < b.To && b.From < a.To }

// Middle returns the time halfway through an interval.
func Middle(i control.Interval) time.Duration { return i.From + (i.To-i.From)/2 }

// Merged returns the union of the intervals as a merged list, without empty intervals. It sorts its argument in place.
func Merged(gaps []control.Interval) (apart []control.Interval) {
	slices.SortFunc(gaps, func(a, b control.Interval) int { return cmp.Compare(a.From, b.From) })
	for _, gap := range gaps {
		last := len(apart) - 1
		switch {
		case gap.To <= gap.From:
		case last >= 0 && gap.From <= apart[last].To:
			apart[last].To = max(apart[last].To, gap.To)
		default:
			apart = append(apart, gap)
		}
	}
	return apart
}

// Total returns the sum of the lengths.
func Total(gaps []control.Interval) (sum time.Duration) {
	for _, gap := range gaps {
		sum += gap.To - gap.From
	}
	return sum
}

// Outside returns the parts of gap that are outside all exempt intervals, which must be in order and apart.
func Outside(gap control.Interval, exempt []control.Interval) (parts []control.Interval) {
	at := gap.From
	for _, e := range exempt {
		if e.To <= at || e.From >= gap.To {
			continue
		}
		if at < e.From {
			parts = append(parts, control.Interval{From: at, To: e.From})
		}
		at = e.To
	}
	if at < gap.To {
		parts = append(parts, control.Interval{From: at, To: gap.To})
	}
	return parts
}

// LongestOutside returns the length of the longest part of gap that is outside all exempt intervals.
func LongestOutside(gap control.Interval, exempt []control.Interval) (longest time.Duration) {
	for _, part := range Outside(gap, exempt) {
		longest = max(longest, part.To-part.From)
	}
	return longest
}
