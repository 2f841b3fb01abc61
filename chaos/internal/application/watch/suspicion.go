package watch

import (
	"fmt"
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

// suspicions are those of a run. Watch.mu guards them.
type suspicions []suspicion

func (all *suspicions) add(fault int, container, text string) {
	*all = append(*all, suspicion{Suspicion: application.Suspicion{Fault: fault, Container: container, Text: text}})
}

// excuse returns a suspicion about a link for which the run should wait no more.
func (c *container) excuse(l *link, fault int, text string) suspicion {
	return suspicion{Suspicion: application.Suspicion{Fault: fault, Container: c.name, Text: text}, link: l}
}

func (all *suspicions) addExcuses(excused []suspicion) {
	for _, s := range excused {
		s.link.excused = true
		*all = append(*all, s)
	}
}

// addIdle adds the suspicions about the connections that a group of faults has ended.
func (all *suspicions) addIdle(f fleet, fault int) {
	for _, c := range f.running() {
		for _, habit := range c.usual.Habits {
			l := c.link(habit.Server, habit.Port)
			isIdle := habit.Held && !habit.Standing
			if !isIdle || !l.openBefore || l.open || c.symptom != "" || c.unlinked != nil {
				continue
			}

			text := fmt.Sprintf("has not reopened its idle connection to %s; a pool may wait for the next request, but a consumer "+
				"would be dead; add a load that makes %s use %s to find out", habit, c.state.Service, habit.Server)
			s := suspicion{application.Suspicion{Fault: fault, Container: c.name, Text: text}, c, l, c.state.Started}
			*all = append(*all, s)
		}
	}
}
