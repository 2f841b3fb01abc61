package watch

import (
	"context"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/tap"
)

// This file holds the results that the parts report. It changes only the findings.

// findings is what a run has found so far, apart from the results of its invariants.
type findings struct {
	recoveries []recovery
	suspicions []suspicion

	broken   context.Context // ends when a service has not recovered, or an invariant is violated
	breakOff context.CancelFunc
}

// isBroken reports whether the run has failed, so that it needs no further fault. It needs no lock.
func (fs *findings) isBroken() bool { return fs.broken.Err() != nil }

// conclude records the result of a recovery, and ends the run if it has failed.
func (fs *findings) conclude(r recovery) {
	fs.recoveries = append(fs.recoveries, r)
	if r.failed() {
		fs.breakOff()
	}
}

// setCrashes gives the last recovery all crashes of the run, in place of those that it has seen itself: some come later, and the name of one
// may have lacked its function. If the run has ended without a final or a failed recovery, they get one of their own.
func (fs *findings) setCrashes(crashes []trouble, healed time.Time) {
	if len(crashes) == 0 {
		return
	}

	n := len(fs.recoveries)
	if n == 0 || fs.recoveries[n-1].fault != 0 && !fs.recoveries[n-1].failed() {
		fs.recoveries = append(fs.recoveries, recovery{since: later(healed, crashes[0].since)})
	}
	last := &fs.recoveries[len(fs.recoveries)-1]
	last.troubles = append(slices.DeleteFunc(last.troubles, trouble.isCrash), crashes...)
}

// failure returns the latest recovery that has failed, or the zero value.
func (fs *findings) failure() recovery {
	for _, r := range slices.Backward(fs.recoveries) {
		if r.failed() {
			return r
		}
	}
	return recovery{}
}

// recovery is the result of a wait.
type recovery struct {
	wait
	took     time.Duration
	troubles []trouble
	work     []tap.Difference // behind the troubles of lost or doubled work
}

func (r recovery) failed() bool { return len(r.troubles) > 0 }

// trouble is an application.Trouble with the time at which it began.
type trouble struct {
	application.Trouble
	since time.Time
}

func (t trouble) isCrash() bool { return t.Symptom == application.Crashes }

// suspicion is an application.Suspicion that may still be withdrawn. Most are about an idle connection that a fault has closed, and that
// hasn't been reopened. A pool reopens it for the next request, which is correct, but a consumer that waited on it for work is dead.
// Without a request, the two look the same.
type suspicion struct {
	application.Suspicion
	client  *container
	link    *link     // nil if it is about something else
	process time.Time // the start of the process that has lost the connection
}

// cleared reports whether the same process has connected again. A restart would repair a dead consumer too.
func (s suspicion) cleared() bool {
	return s.link != nil && !s.link.tolerated && s.link.open && s.client.state.Started.Equal(s.process)
}

// suspect adds a suspicion that stays.
func (fs *findings) suspect(fault int, container, text string) {
	fs.suspicions = append(fs.suspicions, suspicion{Fault: fault, Container: container, Text: text})
}

// withdrawCleared drops the suspicions about connections that are back.
func (fs *findings) withdrawCleared() {
	fs.suspicions = slices.DeleteFunc(fs.suspicions, suspicion.cleared)
}

// suspectIdle adds a suspicion for each idle connection that a group of faults has closed.
func (fs *findings) suspectIdle(f fleet, fault int) {
	for _, c := range f.running() {
		for _, habit := range c.usual.Habits {
			l := c.linkOf(habit)
			isIdle := habit.Held && !habit.Standing
			if !isIdle || !l.openBefore || l.open || c.symptom != "" || c.socketsErr != nil {
				continue
			}

			text := fmt.Sprintf("has not reopened its idle connection to %s; a pool may wait for the next request, but a consumer "+
				"would be dead; add a load that makes %s use %s to find out", habit, c.service, habit.Server)
			fs.suspicions = append(fs.suspicions, suspicion{
				Fault: fault, Container: c.name, Text: text, client: c, link: l, process: c.state.Started,
			})
		}
	}
}
