package tap

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
)

// This file needs no invariant. It compares the trail of each request with the usual one: an accepted request must have its effects, and no
// request may add one twice. Correct applications differ from their usual trail in many ways, so most of the file looks for an excuse.

// Difference is an effect that a request lacks, or has too often.
type Difference struct {
	ID      int64
	Write   steps.Stored // as it is without faults
	Doubled bool
	Times   int // that it was stored

	// Sure means that the messages show nothing by which a correct application would explain or repair it.
	Sure bool
	// Removal is the write by which the job of a lost effect has left its queue, if that makes it sure.
	Removal steps.Kind
	// Queued means that no later request has the lost effect either, while its sender still stores it for earlier ones.
	Queued bool
	// Repeated means that the request itself came more than once.
	Repeated bool

	Began, Latest time.Time // of the request, and of its latest write
}

// Differences returns what the requests so far lack or have too often, in the order of their ids. Some of their work may be yet to come.
func (l *Listener) Differences(catalog steps.Catalog) (found []Difference) {
	usuals := usualsOf(catalog)

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failure != nil {
		return nil
	}
	for _, c := range l.conns {
		l.noteInDoubt(c)
	}

	progress := map[steps.Kind]*trail{} // the latest request that has each write
	for _, id := range slices.Sorted(maps.Keys(l.trails)) {
		t := l.trails[id]
		if u := usuals[t.request]; u != nil {
			found = append(found, comparison{l, u, t}.differences(id)...)
		}
		for _, kind := range t.order {
			progress[kind] = t
		}
	}

	for i, d := range found {
		done := progress[d.Write.Kind]
		found[i].Queued = !d.Doubled && done != nil && done.began.Before(d.Began.Add(overtakeMin)) && time.Since(done.latest) < workMax
	}
	return found
}

// overtakeMin is how much later a request must have begun, so that its job has surely come later into a queue.
const overtakeMin = time.Second

// Compared returns the number of requests that have an effect which the lab can count, and no write that the baseline does not know.
func (l *Listener) Compared(catalog steps.Catalog) (count int) {
	usuals := usualsOf(catalog)

	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range l.trails {
		c := comparison{l, usuals[t.request], t}
		isCounted := func(effect steps.Stored) bool { return !c.mayMiscount(effect) }
		if l.failure == nil && c.usual != nil && slices.ContainsFunc(c.effects, isCounted) && !anyEntry(c.writes, c.isUnknown) {
			count++
		}
	}
	return count
}

// usual is the trail of a request without faults.
type usual struct {
	steps.Request
	effects, removals []steps.Stored
	polled            []steps.Stored // the effects in whose tables a sweeper or a worker looks for work
	mayLease          bool
	loadWrites        int
}

func usualsOf(catalog steps.Catalog) map[string]*usual {
	usuals := map[string]*usual{}
	for _, request := range catalog.Requests {
		usuals[request.Name] = usualOf(request, catalog)
	}
	return usuals
}

func usualOf(request steps.Request, catalog steps.Catalog) *usual {
	u := &usual{Request: request, effects: request.Writes(steps.Effect), removals: request.Writes(steps.Removes), mayLease: request.MayLease()}
	u.polled = sets.Filter(u.effects, catalog.Polls)
	u.loadWrites = len(sets.Filter(request.Steps, func(s steps.Listed) bool { return s.Receiver == steps.Load && s.Reply && s.Durable }))
	return u
}

func sentBy(service string, writes []steps.Stored) []steps.Stored {
	return sets.Filter(writes, func(s steps.Stored) bool { return s.Sender == service })
}

// comparison needs the lock of the Listener.
type comparison struct {
	listener *Listener
	*usual
	*trail
}

func (c comparison) differences(id int64) (found []Difference) {
	for _, effect := range c.effects {
		d := Difference{ID: id, Write: effect, Times: c.writes[effect.Kind].stored, Began: c.began, Latest: c.latest}

		switch {
		case c.isDoubled(effect):
			d.Doubled = true
			d.Repeated = c.isRepeated()
			mayBeUndone := !c.IsWorker(effect.Sender) && !c.isAccepted() // a compensation can have the same statement
			d.Sure = !d.Repeated && !mayBeUndone && c.hasDoubledAll(effect)
		case c.lacks(effect) && c.isAccepted() && !c.isInterim(effect):
			d.Removal = c.dropOf(effect.Sender)
			isDropped := d.Removal != steps.Kind{} && !c.mayBeWithdrawn(effect.Sender) && !c.hasClosed(effect) && !c.hasClaimed(effect)
			isGone := isDropped || c.hasStoredNothing(effect)
			d.Sure = isGone && !c.mayLease && c.executions == 1 && !slices.ContainsFunc(c.polled, c.has)
		default:
			continue
		}

		isCounted := !c.mayMiscount(effect)
		isSeenTwice := d.Doubled && !c.mixed[effect.Receiver]
		if isCounted || isSeenTwice {
			d.Sure = d.Sure && isCounted && !c.mayHaveRepaired(d)
			found = append(found, d)
		}
	}
	return found
}

func (c comparison) has(write steps.Stored) bool { return c.writes[write.Kind].possible() > 0 }

// surplus returns how much more often than usual all services together may have executed a write. One may do the work of another.
func (c comparison) surplus(write steps.Stored) (surplus int) {
	for kind, count := range c.writes {
		if kind.Message == write.Message {
			surplus += count.possible()
		}
	}
	for _, s := range c.Stored {
		if s.Message == write.Message {
			surplus -= s.Times
		}
	}
	return surplus
}

func (c comparison) lacks(effect steps.Stored) bool {
	count := c.writes[effect.Kind]
	return !count.inDoubt && count.possible() < effect.Times && c.surplus(effect) < 0
}

// isAccepted does not trust the exit code alone, because a load may ignore an error, as curl does without -f.
func (c comparison) isAccepted() bool {
	if len(c.answers) == 0 {
		isUnconfirmed := func(s steps.Stored) bool { return !s.Varies() && c.writes[s.Kind].stored == 0 }
		return c.succeeded && !slices.ContainsFunc(sentBy(steps.Load, c.Stored), isUnconfirmed)
	}

	isUsual := func(s steps.Listed) bool { return s.Receiver == steps.Load && s.Answer == c.answers[len(c.answers)-1] }
	return c.succeeded && slices.ContainsFunc(c.Steps, isUsual)
}

// isInterim reports whether a worker has a later effect. A repair may skip a state such as "in progress", so only the last one counts.
func (c comparison) isInterim(effect steps.Stored) bool {
	all := sentBy(effect.Sender, c.effects)
	return c.IsWorker(effect.Sender) && effect != all[len(all)-1]
}

// dropOf returns the last removal of a worker, if the job has left all its queues although the worker has done none of its work.
func (c comparison) dropOf(worker string) steps.Kind {
	own := sentBy(worker, c.removals)
	isOpen := func(removal steps.Stored) bool { return c.writes[removal.Kind].stored < removal.Times }
	hasBegun := slices.ContainsFunc(sentBy(worker, c.effects), c.has)                                                  // that may have been a note by which it resumes
	isVoid := slices.ContainsFunc(c.effects, func(s steps.Stored) bool { return !c.IsWorker(s.Sender) && c.lacks(s) }) // after a rollback

	if len(own) == 0 || !c.IsWorker(worker) || hasBegun || isVoid || slices.ContainsFunc(c.removals, isOpen) {
		return steps.Kind{}
	}

	// A relay commits the removal from its outbox at about the time at which the consumer takes the job.
	takes := sets.Filter(own, func(removal steps.Stored) bool { return !removal.Action.Drops() })
	if len(takes) > 0 {
		own = takes
	}
	return own[len(own)-1].Kind
}

// mayBeWithdrawn reports whether the request deletes something, or goes on to a further effect when a worker usually has the job. That may
// cancel the order, so that a late worker rightly does nothing.
func (c comparison) mayBeWithdrawn(worker string) bool {
	hasWritten := map[string]bool{}
	for _, s := range c.Stored {
		mayCancel := s.Action.Drops() || hasWritten[worker] && hasWritten[s.Sender]
		if mayCancel && c.has(s) && !c.IsWorker(s.Sender) && c.PurposeOf(s) == steps.Effect {
			return true
		}
		hasWritten[s.Sender] = true
	}
	return false
}

// hasClosed reports whether a worker has stored what usually follows an effect. That may be the status of the job, which now says "failed".
func (c comparison) hasClosed(effect steps.Stored) bool {
	following := sentBy(effect.Sender, c.Stored[slices.Index(c.Stored, effect)+1:])
	return slices.ContainsFunc(following, func(s steps.Stored) bool {
		return c.writes[s.Kind].possible() >= max(s.Times, 1) && c.PurposeOf(s) != steps.Removes
	})
}

// hasClaimed reports whether a worker has set a key before an effect, and usually never deletes it. That is how a job is done at most
// once on purpose, as with a mail: a worker that finds the key skips the job.
func (c comparison) hasClaimed(effect steps.Stored) bool {
	preceding := sentBy(effect.Sender, c.Stored[:slices.Index(c.Stored, effect)])
	return slices.ContainsFunc(preceding, func(claim steps.Stored) bool {
		releases := func(s steps.Stored) bool { return s.Action.Drops() && s.SharesSubject(claim) }
		sets := claim.Verb == "SET" || claim.Verb == "SETNX"
		return sets && c.has(claim) && !slices.ContainsFunc(c.Stored, releases)
	})
}

// promises reports whether a status of HTTP leaves no room for an error in the body. GraphQL, for one, reports errors with 200.
func promises(a protocol.Answer) bool {
	return a.Status == http.StatusCreated || a.Status == http.StatusAccepted || a.Status == http.StatusNoContent
}

// hasStoredNothing reports whether a service has accepted a write of the load, although no store has a trace of the row that it stands for.
func (c comparison) hasStoredNothing(effect steps.Stored) bool {
	isTrace := func(_ steps.Kind, count tally) bool { return c.PurposeOf(count.write) != steps.Aside }
	isPromised := slices.ContainsFunc(c.answers, promises)
	return isPromised && effect.Action == protocol.Inserts && !c.IsWorker(effect.Sender) && !anyEntry(c.writes, isTrace)
}

func (c comparison) isDoubled(effect steps.Stored) bool {
	undoes := func(_ steps.Kind, count tally) bool {
		return count.write.Action.Drops() && count.write.SharesSubject(effect) && count.possible() > 0
	}
	return c.writes[effect.Kind].adding > effect.Times && c.surplus(effect) > 0 && !anyEntry(c.writes, undoes)
}

// isRepeated reports whether the lab or the load has sent the request again. The application may then take it for a new one.
func (c comparison) isRepeated() bool {
	gotNoAnswer := func(kind steps.Kind, count tally) bool { return kind.Sender == steps.Load && count.inDoubt }
	return c.executions > 1 || len(c.answers) > c.loadWrites || len(c.answers) > 0 && anyEntry(c.writes, gotNoAnswer)
}

// hasDoubledAll reports whether a doubled effect is the work itself. If its sender or a worker has another effect only once, that may be the
// work, and the doubled one a record of the attempts or a job.
func (c comparison) hasDoubledAll(effect steps.Stored) bool {
	isSingle := func(other steps.Stored) bool {
		return (other.Sender == effect.Sender || c.IsWorker(other.Sender)) && !c.isDoubled(other)
	}
	return c.writes[effect.Kind].own > effect.Times && !slices.Contains(c.polled, effect) && !slices.ContainsFunc(c.effects, isSingle)
}

// mayMiscount reports whether the table of an effect may have got a write for this request that its trail lacks.
func (c comparison) mayMiscount(effect steps.Stored) bool {
	hides := func(link steps.Kind, at time.Time) bool {
		return link.Receiver == effect.Receiver && !at.Before(c.began)
	}
	isBatch := func(_ steps.Kind, p period) bool {
		return p.write.SharesSubject(effect) && !p.last.Before(c.began)
	}
	return c.mixed[effect.Receiver] || anyEntry(c.listener.hidden, hides) || anyEntry(c.listener.withoutID, isBatch)
}

// mayHaveRepaired reports whether the project has done something unusual since the request began. That may be a refund, a job that waits
// for its next try, or a dead letter.
func (c comparison) mayHaveRepaired(d Difference) bool {
	hides := func(link steps.Kind, at time.Time) bool { return link.Sender == d.Write.Sender && !at.Before(c.began) }
	isNew := func(_ steps.Kind, p period) bool {
		return p.first.After(c.began) && c.PurposeOf(p.write) != steps.Aside
	}

	explains := func(s steps.Stored) bool {
		purpose := c.PurposeOf(s)
		queuesAgain := purpose == steps.Queues && !d.Doubled
		mayBeTheWork := purpose == steps.Effect && s.Varies() && (s.Sender == d.Write.Sender || c.IsWorker(s.Sender))
		return c.writes[s.Kind].possible() > s.Times && (queuesAgain || mayBeTheWork)
	}

	isUnusual := anyEntry(c.writes, c.isUnknown) || slices.ContainsFunc(c.Stored, explains)
	return isUnusual || anyEntry(c.listener.hidden, hides) || anyEntry(c.listener.withoutID, isNew)
}

// isUnknown reports whether a write may have changed something, and no request of the baseline has it.
func (u *usual) isUnknown(kind steps.Kind, count tally) bool {
	return count.possible() > count.inVain && !slices.ContainsFunc(u.Stored, func(s steps.Stored) bool { return s.Kind == kind })
}
