package steps

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/internal/sets"
)

// This file says what the writes of a request are for. Only its effects must be stored, and only once. A queue may rightly get a job
// twice, or not at all if a sweeper does the work, and a cache may miss any write.

// Purpose is what a write is for, as far as the verbs and subjects of the messages tell.
type Purpose int

const (
	Effect  Purpose = iota // a result of the request
	Queues                 // it hands over a job or lends it to a worker, and the store still has the job afterwards
	Removes                // the store gives up a job for good
	Aside                  // a cache, bookkeeping, or a call of a service whose own writes follow
)

// bookkeeping matches the tables, keys and routes that applications commonly write with best effort, or once for each attempt. ORMs join
// words without a gap, so those count anywhere that are no part of other words, as audit is of auditorium.
var bookkeeping = regexp.MustCompile(`(?i)cache|statistic|analytic|telemetry|attempt|heartbeat|ratelimit|` +
	`audit(s|ing|log|trail|entr|event|record|$|[^a-z])|(^|[^a-z]|user)(session|metric)|(?-i:Session|Metric|Audit[A-Z])|` +
	`(^|[^a-z])(logs?|logging|stats?|history|traces?|tracking|(page)?views?|visits?|hits|tries|retries|locks?|rate|progress)($|[^a-z])`)

// SharesSubject reports whether two writes go to the same table, key or route.
func (s Stored) SharesSubject(other Stored) bool {
	return s.Receiver == other.Receiver && s.Command.SharesSubject(other.Command)
}

// IsWorker reports whether a service answers no call of the request, so that no caller learns what has become of its work.
func (r Request) IsWorker(service string) bool {
	return service != Load && !slices.ContainsFunc(r.Steps, func(s Listed) bool { return s.Reply && s.Sender == service })
}

// PurposeOf returns the purpose of a write in this request.
func (r Request) PurposeOf(write Stored) Purpose {
	purpose, _ := r.classify(write)
	return purpose
}

// classify also says why a write is no effect.
func (r Request) classify(write Stored) (_ Purpose, why string) {
	action := write.Action
	byWorker := r.IsWorker(write.Sender)

	// A table is a queue if a worker deletes what the request has inserted, as with an outbox.
	fills := func(s Stored) bool { return s.SharesSubject(write) && s.Action == protocol.Inserts }
	drains := func(s Stored) bool { return s.SharesSubject(write) && s.Action.Drops() && r.IsWorker(s.Sender) }
	isQueueTable := slices.ContainsFunc(r.Stored, fills) && slices.ContainsFunc(r.Stored, drains)

	goesOn := func(s Listed) bool { return s.Sender == write.Receiver && !s.Reply && !r.IsWorker(s.Receiver) }
	usesOtherStore := func(s Listed) bool { return s.Sender == write.Sender && !s.Reply && s.Receiver != write.Receiver }

	switch {
	case !byWorker && slices.ContainsFunc(r.Steps, goesOn) && action != protocol.Queues:
		return Aside, "its receiver passes it on"
	case action == protocol.Fetches:
		return Aside, "its function may only read"
	case action == protocol.Takes || isQueueTable && action.Drops():
		return Removes, "a queue"
	case action == protocol.Queues || isQueueTable:
		return Queues, "a queue"
	case bookkeeping.MatchString(write.Verb) || bookkeeping.MatchString(write.Subject):
		return Aside, "bookkeeping, by its name"
	case action.FitsCache() && (action != protocol.Sets || slices.ContainsFunc(r.Steps, usesOtherStore)):
		return Aside, "a cache"
	}
	return Effect, ""
}

// Writes returns the usual writes of the request that have a purpose.
func (r Request) Writes(purpose Purpose) []Stored {
	return sets.Filter(r.Stored, func(s Stored) bool { return !s.Varies() && s.Sender != Load && r.PurposeOf(s) == purpose })
}

// MayLease reports whether the request uses a queue from which the lab sees no removal. Such a queue may hand out a job again after hours.
func (r Request) MayLease() bool {
	removals := r.Writes(Removes)
	keeps := func(store string, command protocol.Command) bool {
		removes := func(s Stored) bool { return s.Receiver == store }
		return command.Action == protocol.Queues && !slices.ContainsFunc(removals, removes)
	}

	return slices.ContainsFunc(r.Steps, func(s Listed) bool { return !s.Reply && keeps(s.Receiver, s.First()) }) ||
		slices.ContainsFunc(r.Stored, func(s Stored) bool { return keeps(s.Receiver, s.Command) })
}

// Polls reports whether the idle project searches the table of a write in vain, as a sweeper does.
func (c Catalog) Polls(write Stored) bool {
	return slices.ContainsFunc(c.Idle, func(idle Listed) bool {
		findsNothing := idle.Answer.Outcome == protocol.Nothing && idle.Sender == write.Receiver
		return findsNothing && slices.ContainsFunc(idle.Commands, write.Command.SharesSubject)
	})
}

// HasEffects reports whether the lab can check the work of some request.
func (c Catalog) HasEffects() bool {
	return slices.ContainsFunc(c.Requests, func(r Request) bool { return len(r.Writes(Effect)) > 0 })
}

// Expects reports whether each execution of some request stores a write.
func (c Catalog) Expects(write Kind) bool {
	return slices.ContainsFunc(c.Requests, func(r Request) bool {
		return slices.ContainsFunc(r.Stored, func(s Stored) bool { return s.Kind == write && !s.Varies() })
	})
}

// Without returns a catalog that no longer expects a write, and knows it as one that varies.
func (c Catalog) Without(write Kind) Catalog {
	c.Requests = slices.Clone(c.Requests)
	for i, r := range c.Requests {
		c.Requests[i].Stored = slices.Clone(r.Stored)
		if n := slices.IndexFunc(r.Stored, func(s Stored) bool { return s.Kind == write }); n >= 0 {
			c.Requests[i].Stored[n].Times = 0
		}
	}
	return c
}

// WithoutVarying is Without for each write that varies in another catalog.
func (c Catalog) WithoutVarying(other Catalog) Catalog {
	for _, r := range other.Requests {
		for _, s := range r.Stored {
			if !other.Expects(s.Kind) {
				c = c.Without(s.Kind)
			}
		}
	}
	return c
}

// UncheckedText names each write of a service that the checks of the work leave out, and says why. It is empty if there is none.
func (c Catalog) UncheckedText() string {
	var texts []string
	note := func(write Kind, why string) {
		text := fmt.Sprintf("%s (%s)", Step{Kind: write, Nth: 1}, why)
		if why != "" && write.Sender != Load && !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
	}

	for _, r := range c.Requests {
		for _, s := range r.Stored {
			purpose, why := r.classify(s)
			if purpose == Effect && s.Varies() {
				why = "even without faults, some accepted requests lack or repeat it"
			}
			note(s.Kind, why)
		}
		for _, write := range r.Untraced {
			note(write, "it lacks the id of its request")
		}
	}

	if len(texts) == 0 {
		return ""
	}
	return "writes that only an invariant can check: " + strings.Join(texts, "; ")
}
