package watch

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

// This file describes for the console what the run is waiting for. It only asks the parts.

// Waits says what the Watch waits for now, and for how long.
func (w *Watch) Waits() string {
	w.lock()
	defer w.unlock()

	t := w.timeline
	var parts []string
	for _, c := range w.fleet.running() {
		if missing := w.missing(c); missing != "" {
			parts = append(parts, c.name+" "+missing)
		}
	}
	for _, l := range w.workload.loads {
		neverWorked := l.problem != "" && len(l.proven) < len(l.commands) // it may be paused between the single requests that list the steps
		if neverWorked || !w.workload.paused && !l.worksSince(t.healed, time.Now()) {
			parts = append(parts, l.trouble().String())
		}
	}
	for _, i := range w.invariants.all {
		switch {
		case i.pending != "":
			parts = append(parts, i.Name+": "+i.pending)
		case i.Runs == 0 && i.Problem != "":
			parts = append(parts, i.Name+": "+i.Problem)
		}
	}

	if w.work.pending != "" {
		parts = append(parts, w.work.pending)
	}

	text := strings.Join(parts, "; ")
	switch {
	case t.ready.IsZero():
		return cmp.Or(text, "all services must stay up for "+steady.String()) + within(t.began.Add(t.startLimit))
	case w.fleet.baseline == nil:
		left := time.Until(w.learner.baselineEnd()).Round(time.Second)
		if left <= 0 {
			return cmp.Or(text, "a connection or a log line may be on a timer, and must recur")
		}
		return cmp.Or(text, fmt.Sprintf("%v more, if it shows nothing new", left))
	case t.waiting != nil && text != "":
		return text + within(t.waiting.deadline)
	}
	return text
}

// within says how much time is left until a deadline.
func within(deadline time.Time) string {
	left := time.Until(deadline).Round(time.Second)
	if left <= 0 {
		return ""
	}
	return fmt.Sprintf(" (%v left)", left)
}

// missing says what a container lacks now, or returns an empty string.
func (w *Watch) missing(c *container) string {
	switch {
	case c.symptom != "":
		return c.detail
	case w.timeline.waiting != nil:
		return w.waiter.checkContainer(c, w.waiter.momentOf(*w.timeline.waiting)).missing
	case w.timeline.ready.IsZero() && w.fleet.baseline != nil:
		return w.awaitedAtStart(c)
	}
	return ""
}
