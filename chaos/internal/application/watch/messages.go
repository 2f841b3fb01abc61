package watch

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/internal/wire/tap"
)

// This file records which messages a container exchanges with other services, and when. It changes only the container's `messages`.
// asks.go compares them with the baseline.

// exchange is a kind of message on the connections that a container opens to a service.
type exchange struct {
	server, message string
	shape           uint32 // tells apart the requests that have one name; zero stands for all of them
	fromClient      bool
}

// exchanged says when the messages of one exchange have come, and what the listener knows about them.
type exchanged struct {
	sent   rhythm
	listed steps.Listed // what a catalog says about the message, without its step and its period

	// Only for a request with a name.
	command   protocol.Command
	asked     rhythm    // it was sent, or it still waited for work
	idleAt    time.Time // when it last waited for work, or found none
	waits     bool      // it is a subscription or a blocking read
	tolerated bool      // this copy has never sent it

	standing, standingBefore int // how many such requests wait now, and how many did before the first fault
}

// exchangesMax limits the kinds of messages of a container. A name may have a random part that the decoder has not recognised.
const exchangesMax = 1000

// exchanged returns the entry of an exchange, and adds it if it is new. A full table first drops the rare exchanges.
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

// isUsual reports whether the baseline has an ask for the exchange.
func (c *container) isUsual(e exchange) bool {
	_, usual := c.usual.Ask(e.server, e.message, e.shape)
	return usual
}

// request returns the entry of an ask.
func (c *container) request(ask application.Ask) *exchanged {
	return c.exchanged(exchange{ask.Server, ask.Message, ask.Shape, true})
}

// sortedExchanges returns the exchanges in a fixed order, so that a seed repeats its baseline.
func (c *container) sortedExchanges() []exchange {
	return slices.SortedFunc(maps.Keys(c.messages), func(a, b exchange) int {
		return cmp.Or(cmp.Compare(a.server, b.server), cmp.Compare(a.message, b.message), cmp.Compare(a.shape, b.shape),
			cmp.Compare(fmt.Sprint(b), fmt.Sprint(a)))
	})
}

// noteSent records the messages since the last poll.
func (c *container) noteSent(sent []tap.Sent, f fleet, now time.Time) {
	for _, s := range sent {
		server := f.containerNamed(s.Server)
		if server == nil {
			continue
		}
		if s.Name == "" {
			c.assumeAsked(server.service, now)
			continue
		}

		m := c.exchanged(exchange{server.service, s.Name, s.Shape, s.FromClient})
		if s.Whole {
			m.sent.add(now)
			m.listed.Meaning = s.Meaning
			m.listed.Reply = s.Reply
			m.listed.Opaque = s.Opaque
			m.listed.Durable = m.listed.Durable || s.Durable
			m.listed.Errors = cmp.Or(s.Errors, m.listed.Errors)
		}
		if s.Asked {
			m.command = s.Command
			m.asked.add(now)
		}
		if s.FoundNothing {
			m.idleAt = now
		}
	}
}

// noteWaiting records the requests that wait for an answer now, such as subscriptions and blocking reads.
func (c *container) noteWaiting(waiting []tap.Waiting, f fleet, now time.Time) {
	for _, m := range c.messages {
		m.standing = 0
	}
	for _, wait := range waiting {
		server := f.containerNamed(wait.Server)
		if server == nil || !c.hasRunSince(wait.Opened) || !server.hasRunSince(wait.Opened) {
			continue
		}

		for _, shape := range slices.Compact([]uint32{0, wait.Shape}) {
			m := c.exchanged(exchange{server.service, wait.Name, shape, true})
			m.asked.add(now)
			m.idleAt = now
			m.waits = true
			m.standing++
		}
	}
}

// assumeAsked counts all asks to a server as sent, after the listener has lost track of a connection to it. The lab must not report a
// request as missing that it couldn't have seen.
func (c *container) assumeAsked(server string, now time.Time) {
	for _, ask := range c.usual.Asks {
		if ask.Server == server {
			c.request(ask).asked.add(now)
		}
	}
}
