package watch

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/steps"
	"raftlab/chaos/internal/steps/protocol"
)

// This file adds the messages of the idle project to the baseline. A connection can be alive although its consumer is dead: after the loss
// of Redis, Celery 5.2 connects again and sends heartbeats, but no BRPOP. So a service that has asked for work must ask again.
//
// All functions but lookAtMessages and suspectUnsent need w.mu.

// exchange is a kind of message on the connections that a container opens to a service.
type exchange struct {
	server, message string
	shape           uint32 // see application.Ask
	fromClient      bool
}

// exchanged says when such a message has come.
type exchanged struct {
	sent                   rhythm
	meaning                protocol.Meaning
	reply, durable, opaque bool
	errors                 string

	// Only for a request with a name.
	command protocol.Command
	asked   rhythm    // it was sent, or it still waited for work
	idleAt  time.Time // when it last waited for work, or found none
	waits   bool      // it is a subscription or a blocking read
	excused bool      // this copy has never sent it

	standing, standingBefore int // how many such requests wait now, and how many did before the first fault
}

// exchangesMax limits the kinds of messages of a container. A name may have a random part that the decoder has not recognised.
const exchangesMax = 1000

func (c *container) exchanged(e exchange) *exchanged {
	if c.messages[e] != nil {
		return c.messages[e]
	}

	if len(c.messages) >= exchangesMax {
		maps.DeleteFunc(c.messages, func(e exchange, m *exchanged) bool {
			isRare := max(m.sent.count, m.asked.count) < repeatsMin
			return !c.isUsual(e) && (isRare || e.shape != 0)
		})
	}
	m := &exchanged{}
	if c.isUsual(e) || len(c.messages) < exchangesMax {
		c.messages[e] = m
	}
	return m
}

func (c *container) isUsual(e exchange) bool {
	_, usual := c.usual.Ask(e.server, e.message, e.shape)
	return usual
}

func (c *container) request(ask application.Ask) *exchanged {
	return c.exchanged(exchange{ask.Server, ask.Message, ask.Shape, true})
}

// sortedExchanges keeps the baseline the same for each seed.
func (c *container) sortedExchanges() []exchange {
	return slices.SortedFunc(maps.Keys(c.messages), func(a, b exchange) int {
		return cmp.Or(cmp.Compare(a.server, b.server), cmp.Compare(a.message, b.message), cmp.Compare(a.shape, b.shape),
			cmp.Compare(fmt.Sprint(b), fmt.Sprint(a)))
	})
}

// lookAtMessages takes what the listener has seen on the connections of a container.
func (w *Watch) lookAtMessages(c *container) {
	if c.job {
		w.listener.Remove(c.name)
		return
	}
	w.listener.Place(c.name, c.state.Service, c.state.Addresses)
	sent := w.listener.TakeSent(c.name)
	waiting := w.listener.Waiting(c.name)

	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if w.loadBegan.IsZero() && w.firstFault.IsZero() {
		w.listener.NoteStreams()
	}

	for _, s := range sent {
		server := w.containerNamed(s.Server)
		if server == nil {
			continue
		}
		if s.Name == "" {
			c.assumeAsked(server.state.Service, now)
			continue
		}

		m := c.exchanged(exchange{server.state.Service, s.Name, s.Shape, s.FromClient})
		if s.Whole {
			m.sent.add(now)
			m.meaning = s.Meaning
			m.reply = s.Reply
			m.opaque = s.Opaque
			m.durable = m.durable || s.Durable
			m.errors = cmp.Or(s.Errors, m.errors)
		}
		if s.Asked {
			m.command = s.Command
			m.asked.add(now)
		}
		if s.FoundNothing {
			m.idleAt = now
		}
	}

	for _, m := range c.messages {
		m.standing = 0
	}
	for _, wait := range waiting {
		server := w.containerNamed(wait.Server)
		if server == nil || !c.hasRunSince(wait.Opened) || !server.hasRunSince(wait.Opened) {
			continue
		}

		for _, shape := range slices.Compact([]uint32{0, wait.Shape}) {
			m := c.exchanged(exchange{server.state.Service, wait.Name, shape, true})
			m.asked.add(now)
			m.idleAt = now
			m.waits = true
			m.standing++
		}
	}
}

func (c *container) hasRunSince(t time.Time) bool {
	return c.state.Running && !c.state.Started.After(t)
}

// assumeAsked is for a connection of which the listener has lost track. The lab says only what it saw.
func (c *container) assumeAsked(server string, now time.Time) {
	for _, ask := range c.usual.Asks {
		if ask.Server == server {
			c.request(ask).asked.add(now)
		}
	}
}

// usualAsks returns the requests that a container sends by itself. Those between the replicas of one service depend on their roles.
func (w *Watch) usualAsks(c *container, now time.Time) (asks []application.Ask) {
	for _, e := range c.sortedExchanges() {
		m := c.messages[e]
		if e.shape != 0 && !c.sharesName(e, w.half(now)) {
			continue
		}

		if m.asked.regular(now) && m.asked.first.Before(w.half(now)) && e.server != c.state.Service {
			ask := application.Ask{Server: e.server, Message: e.message, Shape: e.shape, Every: m.asked.gap, Waits: m.waits}
			ask.Command = m.command
			ask.ForWork = m.idleAt.After(w.half(now))
			asks = append(asks, ask)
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

// background returns a catalog with the messages of the idle project, and those of its start.
func (w *Watch) background(now time.Time) (catalog steps.Catalog) {
	for _, c := range w.running() {
		for _, e := range c.sortedExchanges() {
			m := c.messages[e]
			kind := steps.Kind{Sender: c.state.Service, Receiver: e.server, Message: e.message}
			if !e.fromClient {
				kind.Sender, kind.Receiver = kind.Receiver, kind.Sender
			}

			step := steps.Step{Kind: kind}
			if m.sent.last.After(w.half(now)) && !catalog.IsIdle(kind) {
				catalog.Idle = append(catalog.Idle, steps.Listed{Step: step, Meaning: m.meaning})
			}
			if _, listed := catalog.Find(step); m.sent.regular(now) && !listed {
				periodic := steps.Listed{Step: step, Meaning: m.meaning, Reply: m.reply, Durable: m.durable, Opaque: m.opaque, Every: m.sent.gap}
				periodic.Errors = m.errors
				catalog.Background = append(catalog.Background, periodic)
			}
		}
	}
	catalog.Starts = w.stepsOfStarts(catalog, now)
	return catalog
}

// stepsOfStarts leaves out what the idle project goes on sending. But the name of a commit does not tell what it has stored.
func (w *Watch) stepsOfStarts(catalog steps.Catalog, now time.Time) (all []steps.Listed) {
	for _, c := range w.running() {
		if c == w.firstOf(c.state.Service) {
			all = append(all, w.listener.StepsOfStart(c.state.Addresses, c.state.Started, w.half(now))...)
		}
	}
	return slices.DeleteFunc(all, func(step steps.Listed) bool { return catalog.IsIdle(step.Kind) && !step.InTransaction })
}

// extendedAsks corrects the asks of a container by what it has done in this run without faults.
func (w *Watch) extendedAsks(c *container, known []application.Ask, now time.Time) (asks []application.Ask) {
	for _, ask := range known {
		asked := c.askedInThisCopy(ask)
		hasEnded := asked.count > 0 && now.Sub(asked.last) > silenceMax(ask.Every)
		if hasEnded && w.listener.Err() == nil {
			continue
		}

		ask.Every = max(ask.Every, asked.gap)
		asks = append(asks, ask)
	}
	return asks
}

// excuseUnsent deals with the asks that a container has never sent in this copy, as excuseUnused does with connections.
func (c *container) excuseUnsent() {
	for _, ask := range c.usual.Asks {
		request := c.request(ask)
		request.excused = c.askedInThisCopy(ask).count == 0
		request.standingBefore = request.standing
	}
}

// asksForWork returns those asks of a container that must come again. Without the messages, the lab cannot tell.
func (w *Watch) asksForWork(c *container) []application.Ask {
	if len(c.usual.Asks) == 0 || w.listener.Err() != nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(c.usual.Asks), func(ask application.Ask) bool { return !ask.ForWork || c.request(ask).excused })
}

// judgeAsks waits until a container asks for work again. Under the load, it may be too busy for that.
func (w *Watch) judgeAsks(c *container, m moment) (missing string, overdue trouble) {
	if !m.isQuiet() {
		return "", trouble{}
	}

	for _, ask := range w.asksForWork(c) {
		// A slow timer is not worth m moment after each fault. It is missed when it is overdue, or at the end of the run.
		awaited := m.fault == 0 || (w.concerns(c) && ask.Every <= w.bound/3)
		since := c.looked.Add(-silenceMax(ask.Every))
		if awaited {
			since = later(since, m.since.Add(steady))
		}
		if w.hasAsked(c, ask, since) {
			continue
		}

		missing = "has not sent " + ask.Message + " again"
		if c.looked.After(m.signLimit(c).Add(2 * ask.Every)) {
			detail := fmt.Sprintf("no longer asks %s for work; without faults, it always waits in %s, or sends it at least every %v",
				ask.Server, ask.Message, max(ask.Every.Round(time.Second), time.Second))
			if ask.Shape != 0 {
				detail += "; it has several requests with this name, and one of them has ceased"
			}
			sign := application.Sign{Server: ask.Server, Ask: ask.Message, Shape: ask.Shape}
			return missing, m.weakTrouble(application.Stalls, detail, w.groupBegan, sign)
		}
	}
	return missing, trouble{}
}

// hasAsked reports whether the request of an ask has come since a time. After a failover, it is correct that another client sends it, or
// that another server gets it. And a proxy may send the requests that cause it to another replica.
func (w *Watch) hasAsked(c *container, ask application.Ask, since time.Time) bool {
	for _, client := range w.running() {
		for e, m := range client.messages {
			if e.message != ask.Message || e.shape != ask.Shape || m.asked.last.Before(since) {
				continue
			}

			hasNewRole := (!client.isUsual(e) || m.excused) && (client == c || e.server == ask.Server)
			isPeer := client.state.Service == c.state.Service && w.isServer(c) && !ask.Waits
			if hasNewRole || (e.server == ask.Server && (client == c || isPeer)) {
				return true
			}
		}
	}
	return w.isReplaced(c, ask, since)
}

// suspectUnsent reports, at the end of a run, the other periodic requests that have ceased. A client may rightly do without a heartbeat.
func (w *Watch) suspectUnsent(ctx context.Context) {
	ended := time.Now()
	hasUnread := func(c *container) bool { return len(c.usual.Asks) > 0 && !c.looked.After(ended) }
	hasRead := w.until(ctx, func() bool { // only the next look takes the messages of the last health check
		return !w.onDemand() || w.Broken() || !slices.ContainsFunc(w.running(), hasUnread)
	})

	w.mu.Lock()
	defer w.mu.Unlock()
	if !hasRead || w.firstFault.IsZero() || w.broken.Err() != nil || w.listener.Err() != nil {
		return
	}

	for _, c := range w.running() {
		for _, ask := range c.usual.Asks {
			since := c.looked.Add(-max(silenceMax(ask.Every), w.bound/2))
			if ask.ForWork || c.request(ask).excused || w.hasAsked(c, ask, since) {
				continue
			}

			text := fmt.Sprintf("no longer sends %s to %s, as it does again and again without faults; "+
				"if this is work on a timer, an invariant in `eventually` would decide", ask.Message, ask.Server)
			s := suspicion{Suspicion: application.Suspicion{Container: c.name, Text: text}}
			if !slices.Contains(w.suspicions, s) { // several shapes have one name
				w.suspicions = append(w.suspicions, s)
			}
		}
	}
}
