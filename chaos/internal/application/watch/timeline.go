package watch

import (
	"cmp"
	"time"

	"raftlab/chaos/internal/application"
)

// timeline says when the phases and faults of a run began, and what the run is doing now. This file changes nothing else, except in
// showsSign. The comments name the parts that set fields directly. A check gets a copy, in its moment.
type timeline struct {
	// Set by the learner, unless the user has set them.
	timeLimit    time.Duration // for a recovery; zero until the baseline is known
	hasUserLimit bool          // the user has set timeLimit
	startLimit   time.Duration // for the start; a saved baseline shows how long a start can take

	// The time before the first fault. The observer sets lastNews, the learner `frozen`, and the Watch the rest.
	began     time.Time
	lastNews  time.Time // when the project last showed something new
	ready     time.Time // all services worked
	loadBegan time.Time
	warm      bool      // each load has succeeded
	frozen    time.Time // the baseline has stopped growing

	// The faults.
	firstFault    time.Time
	groupBegan    time.Time // the first fault since the latest recovery
	backoffBegan  time.Time // when clients began to back off: groupBegan, to which the stepper adds the time of a `mute` that goes on
	activeFaults  int
	faults        int       // number of faults that have begun
	healed        time.Time // end of the latest fault
	retransmitted time.Time // by when TCP has sent again what a partition has dropped

	// The wait for a recovery, set by the waiter.
	waiting   *wait // nil between two waits
	waitBegan time.Time
	recovered int // value of `faults` at the latest recovery
	// What decides how often requests and checks run: see demand.go. The workload sets `calm`, the stepper the next two fields, and the
	// Watch the others.
	calm      time.Duration // between two requests that decide nothing; zero unless the load is calm
	single    bool          // only the stepper's single requests run, and no invariant
	atRequest bool          // the latest trial is at a step of a request, and so needs no background traffic
	bursting  bool          // the fault `burst` is active
	resting   bool          // this is the control, and it only grows older
}

// hadFault reports whether the first fault has begun.
func (t *timeline) hadFault() bool { return !t.firstFault.IsZero() }

// beginFault counts a fault, and reports whether it is the first of a group.
func (t *timeline) beginFault(now time.Time) (beginsGroup bool) {
	beginsGroup = t.recovered == t.faults
	if beginsGroup {
		t.groupBegan = now
		t.backoffBegan = now
	}

	t.firstFault = cmp.Or(t.firstFault, now)
	t.activeFaults++
	t.faults++
	return beginsGroup
}

// retransmitMax is TCP_RTO_MAX of Linux.
const retransmitMax = 2 * time.Minute

// endFault notes a heal, and for how long the fault has dropped packets. TCP doubles its pause before each retransmission (RFC 6298, section
// 5.5), so a connection of a correct application may stay silent for as long again. No verdict comes before that, unless the user has set
// the time limit.
func (t *timeline) endFault(partitioned time.Duration) {
	t.activeFaults--
	t.healed = time.Now()
	if partitioned > 0 && !t.hasUserLimit {
		t.retransmitted = later(t.retransmitted, t.healed.Add(min(partitioned, retransmitMax)))
	}
}

// isStarting reports whether the lab still waits for what a container only declares, such as a port.
func (t *timeline) isStarting() bool { return t.ready.IsZero() && time.Since(t.began) < t.startLimit }

// onDemand reports whether requests and checks run only when a verdict waits for them. That is never so before the first fault, because
// that time must show the same as the baseline.
func (t *timeline) onDemand() bool { return t.calm > 0 && t.hadFault() }

// half returns the middle of the run so far. What comes before it may be noise of the start.
func (t *timeline) half(now time.Time) time.Time { return t.began.Add(now.Sub(t.began) / 2) }

// loadedFor returns the time since the load began.
func (t *timeline) loadedFor(now time.Time) time.Duration {
	if t.loadBegan.IsZero() {
		return 0
	}
	return now.Sub(t.loadBegan)
}

// hasRested reports whether a request or check that decides nothing is due again. Its pauses double from the latest fault or heal.
func (t *timeline) hasRested(last time.Time, pause time.Duration) bool {
	event := later(t.groupBegan, t.healed)
	return time.Since(last) >= max(pause, last.Sub(event))
}

// showsSign notes that a container has shown a sign of work for the first time. This measures the container's start only if an earlier poll
// has missed the sign, because it may otherwise be much older.
func (t *timeline) showsSign(c *container, missedBefore bool) {
	t.lastNews = time.Now()
	if missedBefore {
		c.start = time.Since(c.state.Started)
	}
}

// dated adds the age of the copy to a weak sign.
func (t *timeline) dated(sign application.Sign, now time.Time) *application.Sign {
	sign.Age = now.Sub(t.began)
	sign.Loaded = t.loadedFor(now)
	return &sign
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
