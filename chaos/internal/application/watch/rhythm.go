package watch

import "time"

// rhythm summarizes the times of a recurring event, such as a line in a log or the use of a connection, to tell whether it is periodic.
// This file changes nothing else.
type rhythm struct {
	first, last time.Time
	gap         time.Duration // the longest one
	count       int
}

// burstGap joins the parts of one event, such as the lines of several threads.
const burstGap = 200 * time.Millisecond

func (r *rhythm) add(at time.Time) {
	switch {
	case r.count == 0:
		r.first = at
	case at.Sub(r.last) < burstGap:
		return
	default:
		r.gap = max(r.gap, at.Sub(r.last))
	}
	r.last = at
	r.count++
}

// goesOn reports whether it has happened more than once, and is not overdue. The lab sees it only at its next poll.
func (r rhythm) goesOn(now time.Time) bool {
	return r.count >= 2 && now.Sub(r.last) <= r.gap*3/2+2*pollEvery
}

// regular reports whether it goes on, and has done so for about twice its longest gap. Two events alone may be steps of the start.
func (r rhythm) regular(now time.Time) bool {
	return r.goesOn(now) && r.last.Sub(r.first) >= r.gap*9/5
}

// undecided reports whether only the next event can tell if it is regular.
func (r rhythm) undecided(now time.Time) bool { return r.goesOn(now) && !r.regular(now) }

// hasEnded reports whether it was a series, and is overdue.
func (r rhythm) hasEnded(now time.Time) bool { return r.count >= 2 && !r.goesOn(now) }
