package watch

import (
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
)

// suspicion is mostly an idle connection that a fault has ended, and that has not come again. A pool opens it for the next request, and that
// is correct. A consumer that waited on it for work is dead. Without a request, the two look the same.
type suspicion struct {
	application.Suspicion
	client  *container
	link    *link     // nil if it is about something else
	process time.Time // the start of the process that has lost the connection
}

// cleared reports whether the same process has connected again. A restart would repair a dead consumer too.
func (s suspicion) cleared() bool {
	return s.link != nil && !s.link.excused && s.link.open && s.client.state.Started.Equal(s.process)
}

// excuse reports a suspicion about a link for which this run waits no more. It needs w.mu.
func (w *Watch) excuse(c *container, l *link, fault int, text string) {
	l.excused = true
	w.suspicions = append(w.suspicions, suspicion{Suspicion: application.Suspicion{Fault: fault, Container: c.name, Text: text}, link: l})
}

// suspect adds the suspicions of a group. It needs w.mu.
func (w *Watch) suspect(fault int) {
	for _, c := range w.running() {
		for _, habit := range c.usual.Habits {
			l := c.link(habit.Server, habit.Port)
			isIdle := habit.Held && !habit.Standing
			if !isIdle || !l.openBefore || l.open || c.symptom != "" || c.unlinked != nil {
				continue
			}

			text := fmt.Sprintf("has not opened its idle connection to %s again; a pool may wait for the next request, but a consumer "+
				"would be dead; a load that makes %s use %s would decide", habit, c.state.Service, habit.Server)
			s := suspicion{application.Suspicion{Fault: fault, Container: c.name, Text: text}, c, l, c.state.Started}
			w.suspicions = append(w.suspicions, s)
		}
	}
}

// clearSuspicions forgets those whose connections have come again. It needs w.mu.
func (w *Watch) clearSuspicions() {
	w.suspicions = slices.DeleteFunc(w.suspicions, suspicion.cleared)
}
