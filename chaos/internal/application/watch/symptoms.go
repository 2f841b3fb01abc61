package watch

import (
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
)

// This file checks whether the symptoms and restarts of a container have ended after a heal. It changes no state.

// checkSymptom says whether the process, the health check and the ports have worked for long enough, and returns a trouble if that is overdue.
func (c *container) checkSymptom(m moment) condition {
	if c.symptom == "" {
		found := condition{since: later(m.since, c.since)}
		stay := c.stay(m)
		switch {
		case c.hasHealthCheck() && c.health.missing(m) != "":
			found.missing = c.health.missing(m)
		case c.polled.Sub(found.since) < stay:
			found.missing = fmt.Sprintf("must keep working for %v", humanize.Duration(stay))
		}
		return found
	}

	// A wait can outlast its deadline while another service is slow. One slow answer at that time is no failure.
	hasRelapsed := slices.ContainsFunc(c.outages, func(o outage) bool { return o.to.After(m.deadline) })
	lasts := c.troubleSince.Before(m.deadline) || m.now.Sub(c.troubleSince) > m.timeLimit || hasRelapsed

	found := condition{missing: c.detail}

	isCurrent := c.polled.After(m.since) // on a busy machine, the first poll after the heal can outlast the deadline
	isOverdue := m.now.After(m.deadline) && isCurrent && lasts
	if isOverdue && c.symptom != application.Restarts { // checkRestarts counts those
		found.trouble = c.troubleNow(m)
	}
	return found
}

// stay returns how long a container must keep working before it counts as recovered: long enough that a failure would have shown.
func (c *container) stay(m moment) time.Duration {
	if !m.isQuiet() && m.onDemand() { // the wait without the load follows
		return 0
	}
	if !m.isQuiet() || !m.concerns(c) {
		return steady
	}

	stay := m.quietTime(c)
	isNewProcess := c.state.Started.After(m.groupBegan) && !c.recycled.Equal(c.state.Started)
	switch {
	case isNewProcess && showsWork(c.usual, c):
		return max(stay, min(c.usual.Start, m.timeLimit))
	case isNewProcess: // nothing tells when it has started
		return max(stay, c.usual.Start+steady, m.timeLimit)
	}
	return stay
}

// checkRestarts looks for a crash loop. The next process may exit like the last one, so it must live twice as long.
func (c *container) checkRestarts(m moment) condition {
	restarts := c.restartsSince(m.since)
	if len(restarts) == 0 {
		return condition{}
	}

	last := restarts[len(restarts)-1]
	lasting := 2 * steady
	endedWithoutFault := last.at.Add(-last.life).After(m.since.Add(-steady)) || last.at.After(m.since.Add(m.timeLimit/2))
	if endedWithoutFault { // otherwise the fault may have ended a process of any age
		lasting = max(lasting, 2*min(last.life, m.timeLimit))
	}
	found := condition{since: last.at}
	if c.polled.Sub(last.at) >= lasting && !c.state.Restarting {
		return found
	}

	found.missing = "has restarted, and must keep running"
	endedAgain := last.at.After(m.deadline) || (c.state.Restarting && m.now.After(m.deadline))
	if len(restarts) >= 2 && endedAgain && !c.isDown() {
		detail := fmt.Sprintf("is crash-looping: %d restarts since the heal; its last process lived for %v",
			len(restarts), humanize.Duration(last.life))
		found.trouble = m.weakTrouble(application.Restarts, detail, c.loopBegan(), application.Sign{Life: last.life})
	}
	return found
}

// loopBegan returns when the first process of the latest row of restarts began. The lab may have taken this process for recovered.
func (c *container) loopBegan() time.Time {
	first := len(c.restarts) - 1
	began := func(r restart) time.Time { return r.at.Add(-r.life) }
	for first > 0 && began(c.restarts[first]).Equal(c.restarts[first-1].at) && c.restarts[first-1].life <= 2*c.restarts[first].life {
		first--
	}
	return began(c.restarts[first])
}

// troubleNow describes the symptom that a container has now.
func (c *container) troubleNow(m moment) trouble {
	if m.isOutside(c) { // the lab cannot judge its clients without it
		return c.trouble(application.Unseen, "is outside, and "+c.detail, c.troubleSince)
	}

	t := c.trouble(c.symptom, c.detail, c.troubleSince)
	mayBeJob := c.isDown() && c.state.Exit == 0 && len(c.state.Ports) == 0 && c.state.Started.Before(m.firstFault)
	if mayBeJob {
		t.Sign = m.dated(application.Sign{}, m.now)
	}
	return t
}
