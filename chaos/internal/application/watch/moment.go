package watch

import (
	"slices"
	"time"

	"raftlab/chaos/internal/application"
)

// moment is all that a check may know beside its own observations. A check is a function of these two, and reads neither the clock nor
// the Watch.
type moment struct {
	wait
	timeline
	fleet
	now      time.Time
	baseline *application.Baseline
	ids      requestIDs

	onDemand  bool      // see Watch.onDemand
	tapped    bool      // see Watch.tapped
	loadFails bool      // a load has not worked for long enough since the heal
	lastTrial time.Time // when the last trial of a batch began; zero without a batch
}

// momentOf needs w.mu.
func (w *Watch) momentOf(a wait) moment {
	m := moment{wait: a, timeline: w.timeline, fleet: w.fleet, now: time.Now(), baseline: w.baseline, ids: w.ids}
	m.onDemand = w.onDemand()
	m.tapped = w.tapped()
	m.loadFails = w.failsSince(a.since, m.now)
	m.lastTrial = w.trials.lastBegan()
	return m
}

// now returns a moment outside of any wait. It needs w.mu.
func (w *Watch) now() moment { return w.momentOf(wait{}) }

// condition is how far a container has recovered, by one of its signs or by all.
type condition struct {
	since   time.Time // the sign has been as usual since then
	missing string    // what the lab still waits for; empty if it has recovered
	trouble trouble   // has a symptom if the lab has waited for long enough
	skipped bool      // a sign cannot be judged while the load fails
}

// weakTrouble is a trouble that counts only if the project does not show it without faults. The caller of the check names the container.
func (m moment) weakTrouble(symptom application.Symptom, detail string, since time.Time, sign application.Sign) trouble {
	t := trouble{application.Trouble{Symptom: symptom, Detail: detail}, since}
	if !m.firstFault.IsZero() {
		t.Sign = m.dated(sign, m.now)
	}
	return t
}

// weakLimit is the limit for connections and logs. A client that doubles its pauses may wait as long again as the fault has lasted.
func (m moment) weakLimit() time.Time {
	if m.groupBegan.IsZero() {
		return m.limit
	}
	return m.limit.Add(m.healed.Sub(m.backsOff))
}

// signLimit is weakLimit for a connection or an ask of one container. The default bound leaves the slowest service the time for its start.
// Once the container and its servers work, only its own start counts, and the pause that it may have reached until then.
func (m moment) signLimit(c *container) time.Time {
	if m.overtime {
		return m.limit
	}

	ready := later(m.since, c.since)
	start := c.usual.Start // without its wait for the servers
	for _, server := range m.running() {
		if !slices.ContainsFunc(c.links, func(l *link) bool { return l.server == server.state.Service }) {
			continue
		}
		if server.symptom != "" {
			return m.weakLimit()
		}
		ready = later(ready, server.since)
		start = min(start, c.usual.Start-server.usual.Start)
	}

	patience := max(boundMin, c.usual.Start+2*start)
	own := later(ready, m.quiet).Add(patience + ready.Sub(m.backsOff))
	if m.ownBound || own.After(m.weakLimit()) {
		return m.weakLimit()
	}
	return own
}

// quietTime returns how long a container needs to log an error, if its periodic work fails. A slow timer is worth a whole wait only at the
// end of the run.
func (m moment) quietTime(c *container) time.Duration {
	period := c.usual.LogEvery + lookEvery
	if m.fault != 0 {
		period = min(period, m.bound)
	}
	return max(steady, period)
}
