package watch

import (
	"fmt"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
)

// This file judges what the looks at a container have shown: its symptom and its restarts.

// judgeSymptom judges the process, the health check and the ports.
func (c *container) judgeSymptom(m moment) condition {
	if c.symptom == "" {
		found := condition{since: later(m.since, c.since)}
		stay := c.stay(m)
		switch {
		case c.hasHealthCheck() && c.health.missing(m) != "":
			found.missing = c.health.missing(m)
		case c.looked.Sub(found.since) < stay:
			found.missing = fmt.Sprintf("must keep working for %v", humanize.Duration(stay))
		}
		return found
	}

	// A wait can outlast its limit while another service is slow. One slow answer at that time is no failure.
	relapses := 0
	for _, o := range c.outages {
		if o.to.After(m.limit) {
			relapses++
		}
	}
	lasts := c.troubleSince.Before(m.limit) || m.now.Sub(c.troubleSince) > m.bound || relapses > 0

	found := condition{missing: c.detail}

	isCurrent := c.looked.After(m.since) // on a full machine, the first look after the heal can outlast the limit
	isOverdue := m.now.After(m.limit) && isCurrent && lasts
	if isOverdue && c.symptom != application.Restarts { // judgeRestarts counts those
		found.trouble = c.troubleNow(m)
	}
	return found
}

// stay returns for how long a container must work until it would have shown a failure.
func (c *container) stay(m moment) time.Duration {
	if !m.isQuiet() && m.onDemand { // the wait without the load follows
		return 0
	}
	if !m.isQuiet() || !m.concerns(c) {
		return steady
	}

	stay := m.quietTime(c)
	isNewProcess := c.state.Started.After(m.groupBegan) && !c.recycled.Equal(c.state.Started)
	switch {
	case isNewProcess && showsWork(c.usual, c):
		return max(stay, min(c.usual.Start, m.bound))
	case isNewProcess: // nothing tells when it has started
		return max(stay, c.usual.Start+steady, m.bound)
	}
	return stay
}

// judgeRestarts looks for a crash loop. The next process may end like the last one, so it must live twice as long.
func (c *container) judgeRestarts(m moment) condition {
	restarts := c.restartsSince(m.since)
	if len(restarts) == 0 {
		return condition{}
	}

	last := restarts[len(restarts)-1]
	lasting := 2 * steady
	endedWithoutFault := last.at.Add(-last.life).After(m.since.Add(-steady)) || last.at.After(m.since.Add(m.bound/2))
	if endedWithoutFault { // otherwise the fault may have ended a process of any age
		lasting = max(lasting, 2*min(last.life, m.bound))
	}
	found := condition{since: last.at}
	if c.looked.Sub(last.at) >= lasting && !c.state.Restarting {
		return found
	}

	found.missing = "has restarted, and must keep running"
	endedAgain := last.at.After(m.limit) || (c.state.Restarting && m.now.After(m.limit))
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

func (c *container) trouble(symptom application.Symptom, detail string, since time.Time) trouble {
	return trouble{application.Trouble{Service: c.state.Service, Container: c.name, Symptom: symptom, Detail: detail}, since}
}
