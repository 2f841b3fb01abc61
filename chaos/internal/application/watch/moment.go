package watch

import (
	"time"

	"raftlab/chaos/internal/application"
)

// This file has what the checks of a container are given, and what they return. It changes no state.

// wait describes one wait for a recovery: when it began, and by when all must work. In this package, a variable named `a` is a wait.
type wait struct {
	fault    int       // whose heal began it; 0 at the end of the run
	since    time.Time // all should work from now on
	deadline time.Time // a symptom after this time is a failure
	quiet    time.Time // no load has run since then; zero while it runs
	until    time.Time // the wait does not end earlier
	found    []trouble // by the wait under the load, which this one follows

	stranded []string // the checks that this earlier wait has left without a result
	overtime bool     // its deadline has passed, and the lab only measures how late the recovery is
}

func (a wait) isQuiet() bool { return !a.quiet.IsZero() }

// decisive returns the time from which a passed health check counts towards the end of a quiet wait.
func (a wait) decisive() time.Time { return later(a.quiet.Add(steady), a.until) }

// moment is all that a check of a container may know beside its own observations. A check is a function of these two, and doesn't read
// the clock.
type moment struct {
	wait
	timeline
	fleet
	now       time.Time
	loadFails bool      // a load has not worked for long enough since the heal
	lastTrial time.Time // when the last trial of a batch began; zero without a batch
}

// condition is the result of checking one sign of a container, such as its log or its connections, or of checking all: whether it is back
// to normal, and if not, whether that is overdue.
type condition struct {
	since   time.Time // the sign has been as usual since then
	missing string    // what the lab still waits for; empty if it has recovered
	trouble trouble   // has a symptom if the lab has waited for long enough
	skipped bool      // a sign cannot be judged while the load fails
}

// weakTrouble returns a trouble that is a weak sign. The caller of the check names the container.
func (m moment) weakTrouble(symptom application.Symptom, detail string, since time.Time, sign application.Sign) trouble {
	t := trouble{Symptom: symptom, Detail: detail, since: since}
	if m.hadFault() {
		t.Sign = m.dated(sign, m.now)
	}
	return t
}

// weakDeadline returns the deadline for weak signs, such as connections and logs: that of the wait, plus the length of the faults. A client
// that backs off exponentially may need that long for its next attempt.
func (m moment) weakDeadline() time.Time {
	if m.groupBegan.IsZero() {
		return m.deadline
	}
	return m.deadline.Add(m.healed.Sub(m.backoffBegan))
}

// signDeadline is the deadline for a habit or an ask of one container, and at most weakDeadline. The default time limit leaves the slowest
// service the time for its start. Once this container and its servers work, only its own start counts, and its backoff until then.
func (m moment) signDeadline(c *container) time.Time {
	if m.overtime {
		return m.deadline
	}

	ready := later(m.since, c.since)
	start := c.usual.Start // without its wait for the servers
	for _, server := range m.running() {
		if !c.connectsTo(server) {
			continue
		}
		if server.symptom != "" {
			return m.weakDeadline()
		}
		ready = later(ready, server.since)
		start = min(start, c.usual.Start-server.usual.Start)
	}

	patience := max(timeLimitMin, c.usual.Start+2*start)
	own := later(ready, m.quiet).Add(patience + ready.Sub(m.backoffBegan))
	if m.hasUserLimit || own.After(m.weakDeadline()) {
		return m.weakDeadline()
	}
	return own
}

// quietTime returns how long a container needs to log an error, if its periodic work fails. A slow timer is worth a whole wait only at the
// end of the run.
func (m moment) quietTime(c *container) time.Duration {
	period := c.usual.LogEvery + pollEvery
	if m.fault != 0 {
		period = min(period, m.timeLimit)
	}
	return max(steady, period)
}
