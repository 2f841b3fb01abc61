package steps

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// This file says what the writes of a request are for. Only its effects must be stored, and only once. A queue may rightly get a job
// twice, or not at all if a sweeper does the work, and a cache may miss any write.

// Purpose is what a write is for, as far as the names of the messages tell.
type Purpose int

const (
	Effect  Purpose = iota // a result of the request
	Queues                 // it hands over a job or lends it to a worker, and the store still has the job afterwards
	Removes                // the store gives up a job for good
	Aside                  // a cache, bookkeeping, or a call of a service whose own writes follow
)

var (
	// cacheVerbs are the commands of Redis and memcached that only replace or drop a value.
	cacheVerbs = strings.Fields("SET SETEX PSETEX MSET DEL UNLINK EXPIRE PEXPIRE EXPIREAT PEXPIREAT set add replace cas delete touch")
	// A script of Redis may do anything, and most queues for it are made of scripts. A tailing cursor of MongoDB removes nothing.
	queueVerbs = strings.Fields(`LPUSH RPUSH LPUSHX RPUSHX ZADD XADD PUBLISH SPUBLISH RPOPLPUSH BRPOPLPUSH LMOVE BLMOVE SMOVE XREADGROUP
		XCLAIM XAUTOCLAIM EVAL EVALSHA FCALL NOTIFY PUB basic.publish put push enqueue next reserve reserve-with-timeout claim lease tailing`)
	// AMQP has no lease: a broker hands out a delivery again as soon as its channel closes ("Automatic Requeueing" in RabbitMQ's guide
	// to acknowledgements). So a delivery is the removal if the consumer sends no acknowledgements, and a part of it otherwise.
	removalVerbs = strings.Fields(`LPOP RPOP LMPOP BLPOP BRPOP BLMPOP SPOP ZPOPMIN ZPOPMAX ZMPOP BZPOPMIN BZPOPMAX BZMPOP LREM ZREM XACK XDEL
		basic.deliver basic.get basic.ack pop dequeue remove ack`)

	// bookkeeping matches the tables, keys and routes that applications commonly write with best effort, or once for each attempt. ORMs join
	// words without a gap, so those count anywhere that are no part of other words, as audit is of auditorium.
	bookkeeping = regexp.MustCompile(`(?i)cache|statistic|analytic|telemetry|attempt|heartbeat|ratelimit|` +
		`audit(s|ing|log|trail|entr|event|record|$|[^a-z])|(^|[^a-z]|user)(session|metric)|(?-i:Session|Metric|Audit[A-Z])|` +
		`(^|[^a-z])(logs?|logging|stats?|history|traces?|tracking|(page)?views?|visits?|hits|tries|retries|locks?|rate|progress)($|[^a-z])`)
)

// IsCacheVerb reports whether a command only replaces or drops a value.
func IsCacheVerb(verb string) bool { return slices.Contains(cacheVerbs, verb) }

// Verb returns the first word of a write.
func (k Kind) Verb() string {
	verb, _, _ := strings.Cut(k.Message, " ")
	return verb
}

// subject returns the table, key or route of a write. It is empty if the name has none.
func (k Kind) subject() string {
	last := k.Message[strings.LastIndex(k.Message, " ")+1:]
	if last == k.Message || last == "ID" || last == "*" {
		return ""
	}
	return last
}

// SharesSubject reports whether two writes go to the same table, key or route.
func (k Kind) SharesSubject(other Kind) bool {
	return k.Receiver == other.Receiver && k.subject() != "" && k.subject() == other.subject()
}

// Inserts reports whether a write makes a row or a document.
func (k Kind) Inserts() bool { return strings.EqualFold(k.Verb(), "INSERT") }

// Deletes reports whether a write drops rows, documents or keys.
func (k Kind) Deletes() bool {
	return strings.EqualFold(k.Verb(), "DELETE") || k.Verb() == "DEL" || k.Verb() == "findOneAndDelete"
}

// IsWorker reports whether a service answers no call of the request, so that no caller learns what has become of its work.
func (r Request) IsWorker(service string) bool {
	return service != Load && !slices.ContainsFunc(r.Steps, func(s Listed) bool { return s.Reply && s.Sender == service })
}

// PurposeOf returns the purpose of a write in this request.
func (r Request) PurposeOf(write Kind) Purpose {
	purpose, _ := r.classify(write)
	return purpose
}

// classify also says why a write is no effect.
func (r Request) classify(write Kind) (_ Purpose, why string) {
	verb := write.Verb()
	byWorker := r.IsWorker(write.Sender)

	// A table is a queue if a worker deletes what the request has inserted, as with an outbox.
	fills := func(s Stored) bool { return s.SharesSubject(write) && s.Inserts() }
	drains := func(s Stored) bool { return s.SharesSubject(write) && s.Deletes() && r.IsWorker(s.Sender) }
	isQueueTable := slices.ContainsFunc(r.Stored, fills) && slices.ContainsFunc(r.Stored, drains)

	goesOn := func(s Listed) bool { return s.Sender == write.Receiver && !s.Reply && !r.IsWorker(s.Receiver) }
	usesOtherStore := func(s Listed) bool { return s.Sender == write.Sender && !s.Reply && s.Receiver != write.Receiver }

	switch {
	case !byWorker && slices.ContainsFunc(r.Steps, goesOn) && !slices.Contains(queueVerbs, verb):
		return Aside, "its receiver passes it on"
	case verb == "SELECT":
		return Aside, "its function may only read"
	case slices.Contains(removalVerbs, verb) || isQueueTable && write.Deletes():
		return Removes, "a queue"
	case slices.Contains(queueVerbs, verb) || isQueueTable:
		return Queues, "a queue"
	case bookkeeping.MatchString(write.Message):
		return Aside, "bookkeeping, by its name"
	case IsCacheVerb(verb) && (write.Deletes() || strings.Contains(verb, "EXPIRE") || slices.ContainsFunc(r.Steps, usesOtherStore)):
		return Aside, "a cache"
	}
	return Effect, ""
}

// Writes returns the usual writes of the request that have a purpose.
func (r Request) Writes(purpose Purpose) []Stored {
	return slices.DeleteFunc(slices.Clone(r.Stored), func(s Stored) bool { return s.Varies() || s.Sender == Load || r.PurposeOf(s.Kind) != purpose })
}

// MayLease reports whether the request uses a queue from which the lab sees no removal. Such a queue may hand out a job again after hours.
func (r Request) MayLease() bool {
	removals := r.Writes(Removes)
	keeps := func(k Kind) bool {
		removes := func(s Stored) bool { return s.Receiver == k.Receiver }
		return slices.Contains(queueVerbs, k.Verb()) && !slices.ContainsFunc(removals, removes)
	}

	return slices.ContainsFunc(r.Steps, func(s Listed) bool { return keeps(s.Kind) }) ||
		slices.ContainsFunc(r.Stored, func(s Stored) bool { return keeps(s.Kind) })
}

// Polls reports whether the idle project searches the table of a write in vain, as a sweeper does.
func (c Catalog) Polls(write Kind) bool {
	return slices.ContainsFunc(c.Idle, func(idle Kind) bool {
		calls, isEmpty := strings.CutPrefix(idle.Message, "empty reply to ")
		searches := func(call string) bool { return write.SharesSubject(Kind{Receiver: idle.Sender, Message: call}) }
		return isEmpty && slices.ContainsFunc(strings.Split(calls, "; "), searches)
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
			purpose, why := r.classify(s.Kind)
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
