package applist

import (
	"slices"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/steps"
)

// This file divides the faults at steps into classes that an application cannot tell apart: they leave the same data, and give the same
// error. The list has the first fault of each class. So it grows with the writes of a request, and not with its messages.

// role is what a step means for the data.
type role int

const (
	write role = iota // it can change data for good, or take a job
	cache             // a write to a cache
	read              // also a step of a transaction before its commit, whose loss ends in a rollback
	idle              // it needs no request and changes nothing, as an empty poll or the lab's own probe
	start             // a write of a service that starts
	edge              // between the load and a service that passes the request on
)

// placed is a step with its place in its request.
type placed struct {
	steps.Listed
	role role
	// stretch counts the earlier writes of its caller.
	stretch int
	// ends means that no reply follows it. A caller gets the same error for a lost request as for its lost reply, after which the server
	// has also done the work.
	ends bool
	// bringsWork means that its receiver has not asked for it within the request, as with a call or a job.
	bringsWork bool
	// polls means that its reply is empty in the background.
	polls bool
	// halfDone means that it stands between two writes of a transaction, or of a start.
	halfDone bool
}

// round returns the step that stands for this one. The second round of a loop stands for the later ones: each leaves a part of the work
// done. But equal names of commits and of opaque messages do not show a loop.
func (p placed) round() steps.Step {
	if !p.InTransaction && !p.Opaque {
		p.Nth = min(p.Nth, 2)
	}
	return p.Step
}

// placedSteps returns all steps of the catalog.
func (l *List) placedSteps() (all []placed) {
	for _, request := range l.Steps().Requests {
		all = append(all, place(request.Steps, request.Steps)...)
	}
	return slices.Concat(all, place(l.Steps().Background, l.Steps().All()), placeStarts(l.Steps().Starts))
}

// place takes the steps of a request or of the background. A store is a cache only if one of the steps `beside` writes to another.
func place(request, beside []steps.Listed) (all []placed) {
	writes := map[string]int{}
	for i, step := range request {
		caller := step.Sender
		if step.Reply {
			caller = step.Receiver
		}

		p := placed{Listed: step, role: roleOf(step, request, beside), stretch: writes[caller]}
		p.ends = !slices.ContainsFunc(request, func(reply steps.Listed) bool { return answers(reply, step) })
		p.bringsWork = !slices.ContainsFunc(request, func(call steps.Listed) bool { return answers(step, call) })
		p.polls = step.InBackground() && slices.ContainsFunc(request, func(reply steps.Listed) bool { return answers(reply, step) && isEmpty(reply) })
		p.halfDone = leavesHalfDone(step, request[i+1:])

		if p.role == write {
			writes[caller]++
		}
		all = append(all, p)
	}
	return all
}

func answers(reply, call steps.Listed) bool {
	isOpposite := reply.Sender == call.Receiver && reply.Receiver == call.Sender
	return reply.Reply && !call.Reply && isOpposite && reply.Answer.To == call.Message
}

func roleOf(step steps.Listed, request, beside []steps.Listed) role {
	touches := func(service string) bool { return step.Sender == service || step.Receiver == service }
	passesOn := func(s steps.Listed) bool { return !s.Reply && !ofLoad(s) && touches(s.Sender) }
	findsNothing := func(reply steps.Listed) bool { return answers(reply, step) && !reply.Durable }
	storesElsewhere := func(s steps.Listed) bool { return s.Durable && !s.Reply && !ofLoad(s) && !touches(s.Receiver) }

	switch {
	case ofLoad(step) && slices.ContainsFunc(request, passesOn):
		return edge
	case step.InBackground() && (!step.Durable || slices.ContainsFunc(request, findsNothing)):
		return idle
	case !step.Durable && !step.Opaque: // under TLS, each step may be a write
		return read
	case step.First().Action.FitsCache() && slices.ContainsFunc(beside, storesElsewhere):
		return cache
	}
	return write
}

func isEmpty(reply steps.Listed) bool { return reply.Answer.Outcome == protocol.Nothing }

// isFull reports whether a step is a reply that is neither empty nor an error.
func isFull(step steps.Listed) bool { return step.Answer.Outcome == protocol.Done }

func ofLoad(s steps.Listed) bool { return s.Sender == steps.Load || s.Receiver == steps.Load }

// class is equal for the faults that stand for each other.
type class struct {
	fault string
	role  role
	steps.Step
}

// classOf returns false if a fault at another step covers this one.
func (l *List) classOf(strike steps.Strike, p placed) (_ class, isOwn bool) {
	ofLink := class{fault: strike.Label(), role: p.role, Sender: p.Sender, Receiver: p.Receiver}
	if strike.Fault == steps.Refuse {
		return classOfRefusal(strike, p, ofLink)
	}

	isReset := strike.Fault == steps.Reset && strike.Times == 1
	isLate := strike.Fault == steps.Late && strike.Within <= steps.Brief

	switch strike.Fault {
	case steps.Twice:
		return classOfTwice(strike, p)
	case steps.Truncate:
		return classOfTruncation(p, ofLink)
	case steps.Mute:
		return classOfMute(strike, p)
	case steps.Never: // its reset frees a client that `mute` shows to hang
		return ofLink, false
	}

	switch p.role {
	case start:
		return classOfStart(p)

	case edge: // the application never learns of a lost request
		return class{strike.Label(), edge, p.Step}, isReset && p.Durable && p.Reply

	case cache:
		ofVerb := ofLink
		ofVerb.Message = p.First().Verb
		return ofVerb, isReset || !p.Reply && (isLate || strike.Fault == steps.KillSender) // with its reply, because it may take a lock

	case read:
		ofStretch := ofLink
		ofStretch.Request = p.Request
		ofStretch.Nth = p.stretch
		if p.halfDone { // after a timeout or a new connection, a client may store one half
			ofStretch.Message = "half done"
		}
		if isReset || isLate {
			isLikeLateCommit := isLate && p.InTransaction && !p.halfDone // which makes each read old
			return ofStretch, p.ends && !isLikeLateCommit
		}

	case idle: // a poll may have a connection and a timeout of its own
		if isEmpty(p.Listed) {
			ofLink.Message = p.First().Verb
		}

	case write:
		return l.classOfWrite(strike, p, ofLink)
	}

	// The library of a link decides what a close or many errors do.
	losesMessage := isReset || strike.Fault == steps.Close
	return ofLink, strike.Times > 1 || losesMessage && p.ends
}

func (l *List) classOfWrite(strike steps.Strike, p placed, ofLink class) (_ class, isOwn bool) {
	ofStep := class{strike.Label(), write, p.round()}

	switch {
	case strike.Times > 1 || strike.Within > steps.Brief: // pools, timeouts and leases belong to a link
		return ofLink, true
	case strike.Fault == steps.Reset || strike.Fault == steps.Late:
		return ofStep, true
	case strike.Fault == steps.Close:
		return ofStep, p.ends
	case l.isStore(strike.Victim()): // has it kept what it has confirmed?
		return ofLink, true
	case strike.Fault == steps.KillSender: // each kill between two writes leaves the same data
		return ofStep, !p.Reply
	case strike.Fault == steps.KillReceiver:
		return ofStep, p.bringsWork
	}
	return ofLink, !p.Reply // a pause is a late reply, except for the other connections of the process
}

func classOfTwice(strike steps.Strike, p placed) (_ class, isOwn bool) {
	if strike.RepeatsAfterwards() {
		return class{fault: strike.Label(), Request: p.Request}, true
	}
	return class{strike.Label(), write, p.round()}, p.role == write
}

// classOfMute has few classes, because each may wait for minutes. Timeouts belong to the library of a link, but a loop in the background
// may have a connection of its own. Only a client that expects a reply can miss it.
func classOfMute(strike steps.Strike, p placed) (_ class, isOwn bool) {
	c := class{fault: strike.Label(), Sender: p.Sender, Receiver: p.Receiver}
	if p.InBackground() {
		c.role = idle
	}
	if p.polls {
		c.Message = p.First().Verb
	}
	return c, !p.ends || p.Opaque
}
