package watch

import (
	"fmt"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/sets"
)

// This file learns the asks of a container, and checks that they come again after a heal. A connection can be alive although its consumer
// is dead: after the loss of Redis, Celery 5.2 reconnects and sends heartbeats, but no BRPOP. Only tolerateUnsent changes any state, in the
// container's `messages`.

// usualAsks returns the asks for the baseline: the requests that a container has repeated since before `half`. It leaves out those between
// the replicas of one service, which depend on their roles.
func (c *container) usualAsks(half, now time.Time) (asks []application.Ask) {
	for _, e := range c.sortedExchanges() {
		m := c.messages[e]
		if e.shape != 0 && !c.sharesName(e, half) {
			continue
		}

		if m.asked.regular(now) && m.asked.first.Before(half) && e.server != c.service {
			asks = append(asks, application.Ask{
				Server: e.server, Message: e.message, Shape: e.shape, Command: m.command,
				Every: m.asked.gap, Waits: m.waits, ForWork: m.idleAt.After(half),
			})
		}
	}
	return asks
}

// sharesName reports whether the container has sent another request with this name since a time, which would hide the end of this one.
func (c *container) sharesName(e exchange, since time.Time) bool {
	for other, m := range c.messages {
		isSibling := other.server == e.server && other.message == e.message && other.shape != 0 && other.shape != e.shape
		if isSibling && m.asked.last.After(since) {
			return true
		}
	}
	return false
}

// extendedAsks returns the known asks, updated from this run's time without faults. It drops those that have ceased, and lengthens the
// period of those that came less often.
func (c *container) extendedAsks(known []application.Ask, tapped bool, now time.Time) (asks []application.Ask) {
	for _, ask := range known {
		asked := c.askedInThisCopy(ask)
		hasEnded := asked.count > 0 && now.Sub(asked.last) > silenceMax(ask.Every)
		if hasEnded && tapped {
			continue
		}

		ask.Every = max(ask.Every, asked.gap)
		asks = append(asks, ask)
	}
	return asks
}

// tolerateUnsent marks each ask of the baseline that this container hasn't sent before the first fault, so that no recovery waits for it.
func (c *container) tolerateUnsent() {
	for _, ask := range c.usual.Asks {
		request := c.request(ask)
		request.tolerated = c.askedInThisCopy(ask).count == 0
		request.standingBefore = request.standing
	}
}

// asksForWork returns the asks that must come again after a heal. There are none if the lab can't see the messages.
func (f fleet) asksForWork(c *container) []application.Ask {
	if !f.tapped() {
		return nil
	}
	return sets.Filter(c.usual.Asks, func(ask application.Ask) bool { return ask.ForWork && !c.request(ask).tolerated })
}

// checkAsks says which ask for work a container hasn't sent again, and returns a trouble if that is overdue. It checks only in a quiet
// wait, because under the load a worker may be too busy to ask.
func (c *container) checkAsks(m moment) (missing string, overdue trouble) {
	if !m.isQuiet() {
		return "", trouble{}
	}

	for _, ask := range m.asksForWork(c) {
		// A slow timer is not worth a wait after each fault. It is missed when it is overdue, or at the end of the run.
		awaited := m.fault == 0 || (m.concerns(c) && ask.Every <= m.timeLimit/3)
		since := c.polled.Add(-silenceMax(ask.Every))
		if awaited {
			since = later(since, m.since.Add(steady))
		}
		if m.hasAsked(c, ask, since) {
			continue
		}

		missing = "has not sent " + ask.Message + " again"
		if c.polled.After(m.signDeadline(c).Add(2 * ask.Every)) {
			detail := fmt.Sprintf("no longer asks %s for work; without faults, it always waits in %s, or sends it at least every %v",
				ask.Server, ask.Message, max(ask.Every.Round(time.Second), time.Second))
			if ask.Shape != 0 {
				detail += "; it has several requests with this name, and one of them has stopped"
			}
			sign := application.Sign{Server: ask.Server, Ask: ask.Message, Shape: ask.Shape}
			return missing, m.weakTrouble(application.Stalls, detail, m.groupBegan, sign)
		}
	}
	return missing, trouble{}
}

// hasAsked reports whether the request of an ask has come since a time. After a failover, it is correct that another client sends it, or
// that another server gets it. And a proxy may send the requests that cause it to another replica.
func (f fleet) hasAsked(c *container, ask application.Ask, since time.Time) bool {
	for _, client := range f.running() {
		for e, m := range client.messages {
			if e.message != ask.Message || e.shape != ask.Shape || m.asked.last.Before(since) {
				continue
			}

			hasNewRole := (!client.isUsual(e) || m.tolerated) && (client == c || e.server == ask.Server)
			isPeer := client.service == c.service && f.isServer(c) && !ask.Waits
			if hasNewRole || (e.server == ask.Server && (client == c || isPeer)) {
				return true
			}
		}
	}
	return f.isReplaced(c, ask, since)
}

// ceasedAsks returns a suspicion for each ask that isn't for work, and has ceased. A client may rightly do without a heartbeat.
func (c *container) ceasedAsks(m moment) (all []suspicion) {
	for _, ask := range c.usual.Asks {
		since := c.polled.Add(-max(silenceMax(ask.Every), m.timeLimit/2))
		if ask.ForWork || c.request(ask).tolerated || m.hasAsked(c, ask, since) {
			continue
		}

		text := fmt.Sprintf("no longer sends %s to %s, as it does repeatedly without faults; "+
			"if this is scheduled work, add an `eventually` invariant to check it", ask.Message, ask.Server)
		all = sets.With(all, suspicion{Container: c.name, Text: text}) // several shapes have one name
	}
	return all
}
