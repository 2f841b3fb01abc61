package watch

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/steps"
)

// This file records the messages of each container, and adds those of the idle project to the baseline. asks.go judges them.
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

// suspectUnsent reports, at the end of a run, the periodic requests that have ceased.
func (w *Watch) suspectUnsent(ctx context.Context) {
	ended := time.Now()
	hasUnread := func(c *container) bool { return len(c.usual.Asks) > 0 && !c.looked.After(ended) }
	hasRead := w.until(ctx, func() bool { // only the next look takes the messages of the last health check
		return !w.onDemand() || w.Broken() || !slices.ContainsFunc(w.running(), hasUnread)
	})

	w.mu.Lock()
	defer w.mu.Unlock()
	if !hasRead || w.firstFault.IsZero() || w.Broken() || !w.tapped() {
		return
	}

	m := w.now()
	for _, c := range w.running() {
		w.suspicions = append(w.suspicions, c.ceasedAsks(m)...)
	}
}

// tapped reports whether the lab sees the messages between the services.
func (w *Watch) tapped() bool { return w.listener != nil && w.listener.Err() == nil }
