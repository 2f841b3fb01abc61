package verdict

import (
	"cmp"
	"slices"
	"time"

	"raftlab/internal/harness/control"
)

func overlap(a, b control.Interval) bool { return a.From < b.To && b.From < a.To }

func middle(i control.Interval) time.Duration { return i.From + (i.To-i.From)/2 }

// merged sorts intervals, and joins intervals that overlap or touch.
func merged(gaps []control.Interval) (apart []control.Interval) {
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

func total(gaps []control.Interval) (sum time.Duration) {
	for _, gap := range gaps {
		sum += gap.To - gap.From
	}
	return sum
}

// outside returns the parts of gap that are outside all exempt intervals, which must be in order and apart.
func outside(gap control.Interval, exempt []control.Interval) (parts []control.Interval) {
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

// longestOutside returns the length of the longest part of gap that is outside all exempt intervals.
func longestOutside(gap control.Interval, exempt []control.Interval) (longest time.Duration) {
	for _, part := range outside(gap, exempt) {
		longest = max(longest, part.To-part.From)
	}
	return longest
}
