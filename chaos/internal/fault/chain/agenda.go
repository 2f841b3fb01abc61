package chain

import (
	"cmp"
	"slices"
	"time"
)

// agenda is the timetable of one storm: what is still to be done, and when. Its times are on the clock of the history.
type agenda struct {
	began, end   time.Duration // of the storm
	appointments []appointment // the earliest first
}

type appointment struct {
	at time.Duration
	do func()
	// isSteady marks an operation of a load on all nodes, which is never postponed.
	isSteady bool
}

// enter inserts an appointment in time order, after those with the same time.
func (a *agenda) enter(added appointment) {
	place := len(a.appointments)
	for place > 0 && a.appointments[place-1].at > added.at {
		place--
	}
	a.appointments = slices.Insert(a.appointments, place, added)
}

func (a *agenda) at(at time.Duration, do func()) { a.enter(appointment{at: at, do: do}) }

// beforeEnd is like at, but does nothing if the storm is over by then.
func (a *agenda) beforeEnd(at time.Duration, do func()) {
	if at < a.end {
		a.at(at, do)
	}
}

// atStartOf enters the start of a step, and extends the storm to the step's end.
func (a *agenda) atStartOf(step Step, do func()) {
	a.end = max(a.end, a.began+step.Begins+step.Lasts)
	a.at(a.began+step.Begins, do)
}

// atEndOf enters the end of a step. A step without a duration has none.
func (a *agenda) atEndOf(step Step, do func()) {
	if step.Lasts > 0 {
		a.at(a.endOf(step), do)
	}
}

// endOf returns when a step ends. One without a duration lasts until the end of the storm.
func (a *agenda) endOf(step Step) time.Duration {
	if step.Lasts == 0 {
		return a.end
	}
	return a.began + step.Begins + step.Lasts
}

// take removes and returns the earliest appointment that is due. With onlySteady, it considers only those of the steady load. If none is
// due, the result's function is nil.
func (a *agenda) take(now time.Duration, onlySteady bool) (next appointment) {
	n := slices.IndexFunc(a.appointments, func(due appointment) bool { return due.at <= now && (due.isSteady || !onlySteady) })
	if n >= 0 {
		next = a.appointments[n]
		a.appointments = slices.Delete(a.appointments, n, n+1)
	}
	return next
}

// postpone moves the whole storm, except its steady load.
func (a *agenda) postpone(by time.Duration) {
	a.began += by
	a.end += by

	for n, moved := range a.appointments {
		if !moved.isSteady {
			a.appointments[n].at += by
		}
	}
	slices.SortStableFunc(a.appointments, func(x, y appointment) int { return cmp.Compare(x.at, y.at) })
}
