package burst

import (
	"fmt"
	"time"

	"raftlab/chaos/internal/humanize"
)

// Outcome is what the load after the flood has shown.
type Outcome int

const (
	Undecided   Outcome = iota // only the wait for the recovery judges the application
	CaughtUp                   // under the load
	StaysBehind                // at a rate that it bears without a burst
	LockedOut                  // a rate limiter still refuses single requests
)

// Result is the evidence of a burst.
type Result struct {
	Requests int // of the waves and the flood
	AtOnce   int // the most that were open at one time

	Rate     float64 // requests a second after the flood; zero if the work of a wave has stayed undone
	Followed time.Duration
	Failed   int // until the end of that time

	Outcome      Outcome
	Middle, Last Sample // the ends of the two windows of StaysBehind
}

func (r Result) String() string {
	text := fmt.Sprintf("%s, up to %d at once", humanize.Count(r.Requests, "request"), r.AtOnce)
	if r.Rate == 0 {
		return text
	}

	text += fmt.Sprintf(", and then %.2g a second for %v; %d failed", r.Rate, r.Followed, r.Failed)
	switch r.Outcome {
	case CaughtUp:
		text += "; by then, no answer and no invariant showed a backlog"
	case Undecided:
		text += "; the trend under this load was inconclusive"
	}
	return text
}

// Lag describes StaysBehind. It continues a sentence whose subject is the application.
func (r Result) Lag() string {
	var sign string
	switch last := r.Last; {
	case last.Backlog > last.Open+last.Failed:
		sign = fmt.Sprintf("the backlog in `eventually` has gone from %d to %d", r.Middle.Backlog, last.Backlog)
	case last.hasCollapsed():
		sign = fmt.Sprintf("%d of the last %d requests have failed", last.Failed, last.Failed+last.Succeeded)
	default:
		sign = fmt.Sprintf("%d requests are still pending", last.Open)
	}
	if r.Last.Problem != "" {
		sign += " (" + r.Last.Problem + ")"
	}

	return fmt.Sprintf("is still behind %v after a burst of %s: %s, under %.2g requests a second; "+
		"it sustained this rate after a pause, so look for retries or other work that a backlog causes",
		r.Followed, humanize.Count(r.Requests, "request"), sign, r.Rate)
}
