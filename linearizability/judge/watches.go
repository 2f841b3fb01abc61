package judge

import (
	"cmp"
	"context"
	"slices"
	"time"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// watched is a successful call of the function watch.
type watched struct {
	op *operation
	calls.Watching
	messages []calls.Message
}

// feeds checks each feed. A stream that only reports progress or gaps proves nothing.
func feeds(ctx context.Context, history []operation, f *findings) int {
	keys := f.eachKey(ctx, history, watchKey)
	if f.reads == 0 && f.unclear == "" {
		f.lacks("no stream delivered an event, so the checker could not find a violation")
	}
	return keys
}

// watchKey checks the streams of one feed. The rules are those that etcd documents for its watches (etcd.io/docs/v3.6/learning/api_guarantees):
// ordered, unique, reliable, atomic, resumable and bookmarkable. Each call names the position up to which the watcher has all events,
// so the rules are the same for a stream that goes on and for a new one.
func watchKey(ops []operation, found *findings) {
	f := newFeed(found)
	var watches []watched
	for i := range ops {
		switch op := &ops[i]; {
		case op.Kind != calls.Watch:
			f.addChange(op)
		case op.Outcome == linearizability.OK:
			input, inputErr := calls.Parse[calls.Watching](op.Value)
			messages, err := calls.Parse[[]calls.Message](cmp.Or(output(op), "[]"))
			if err = cmp.Or(inputErr, err); err != nil {
				f.unclear = brief(op) + " must return a JSON array of messages: " + err.Error()
			}
			watches = append(watches, watched{op, input, messages})
		}
	}
	if f.unclear != "" {
		return // without all changes, a correct event could look invented
	}
	slices.SortStableFunc(watches, func(a, b watched) int { return cmp.Compare(a.op.Return, b.op.Return) })
	for _, w := range watches {
		for _, m := range w.messages {
			if len(m.Changes) > 0 && !m.Gap {
				f.addEvent(w.op, m)
				f.reads++
			}
		}
	}
	f.order()

	before := len(f.found)
	delivered := map[int64]calls.Number{} // by the id of a call: the position of its stream, without notices of progress
	for _, w := range watches {
		at, continued := delivered[w.Continues]
		if delete(delivered, w.Continues); !continued {
			at = w.After
		}
		delivered[w.op.ID] = f.follow(w, at)
	}
	if len(f.found) > before {
		f.streamed = nil // streams that break a rule may also have left out a delete
	}

	f.checkClaims()
	f.checkIdleDeletes()
	f.silence(watches)
}

// follow checks that the messages of a call are the next part of the feed. It reports only the first violation. `delivered` is the position
// of the last event or gap of the stream, before the call and after it.
func (f *feed) follow(w watched, delivered calls.Number) calls.Number {
	at, before := w.After, len(f.found)
	for _, m := range w.messages {
		event, next := len(m.Changes) > 0, f.next(at)
		switch {
		case len(f.found) > before:
		case m.Gap && m.Position < at:
			f.add("old-gap", w.op, nil, "the stream went back: %s began again at position %d, although the watcher had reached position %d", brief(w.op), m.Position, at)
		case m.Gap:
			f.state(w.op, m)
		case event && m.Position <= at && m.Position > delivered:
			f.add("early-progress", w.op, nil, "a notice of progress overtook an event: %s delivered %s at position %d, although its stream had reported progress to position %d",
				brief(w.op), m.Changes, m.Position, at)
		case event && m.Position <= at:
			f.repeated(w, m, at)
		case next != nil && event && next.position < m.Position:
			f.add("missed-event", w.op, []*operation{next.witness}, "an event is missing: %s went from position %d to %d, although %s", brief(w.op), at, m.Position, next.says())
		case next != nil && !event && next.position <= m.Position:
			f.add("early-progress", w.op, []*operation{next.witness}, "a notice of progress overtook an event: %s reported progress from position %d to %d, although %s",
				brief(w.op), at, m.Position, next.says())
		case event:
			f.whole(w.op, m)
		}
		if m.Position > at {
			f.claims = append(f.claims, mark{w.op, m.Position})
			if !m.Gap {
				f.streamed = append(f.streamed, stretch{at, m.Position})
			}
			at = m.Position // a node that lags may report an old position as its progress
		}
		if event || m.Gap {
			delivered = max(delivered, m.Position)
		}
	}
	return delivered
}

func (f *feed) repeated(w watched, m calls.Message, at calls.Number) {
	var others []*operation
	if e := f.entries[m.Position]; e != nil && e.witness != w.op {
		others = append(others, e.witness)
	}
	f.add("repeated-event", w.op, others, "the stream went back: %s delivered %s at position %d, although the watcher had reached position %d", brief(w.op), m.Changes, m.Position, at)
}

// whole checks that an event has all changes of its transaction. It may lack the delete of a key that did not exist.
func (f *feed) whole(watch *operation, m calls.Message) {
	e := f.entries[m.Position]
	if e == nil || e.change == nil || !within(m.Changes, e.changes()) {
		return // addEvent has reported it, or the event is a single delete
	}
	for _, key := range e.change.Keys() {
		_, delivered := m.Changes[key]
		_, seen := e.event[key]
		if !delivered && (seen || e.change.Changes[key] != nil || f.present(key, m.Position-1, watch) != nil) {
			f.add("torn-event", watch, []*operation{e.change.op}, "%s delivered only %s at position %d, which is a part of %s", brief(watch), m.Changes, m.Position, brief(e.change.op))
			return
		}
	}
}

// silentMax is the number of seconds for which a stream may withhold an event without ending. No system promises a limit, and a node that
// is cut off cannot know of the event. So a second counts only if the watcher asked, and its node acknowledged a change in this second
// or all faults were healed. The limit leaves a client the time to notice a dead connection.
const silentMax = 30

// finalPhase is Operation.Phase after the lab has healed all faults.
const finalPhase = "final reads"

// silence finds streams that neither go on nor end. The calls must be in the order of their returns.
func (f *feed) silence(watches []watched) {
	type moment struct {
		node   string
		second time.Duration
	}
	working := map[moment]bool{}
	for _, c := range f.changes {
		if c.op.Outcome == linearizability.OK && c.op.ServedBy == "" {
			working[moment{c.op.Node, c.op.Return / time.Second}] = true
		}
	}
	type wait struct {
		first   *operation
		last    moment
		seconds int
		notices int // seconds with a notice of progress, which shows that the node runs and reaches the watcher
		noticed moment
	}
	waits := map[int64]wait{} // by the id of the last call
	for _, w := range watches {
		next, now := f.next(w.After), moment{w.op.Node, w.op.Return / time.Second}
		if next == nil || !next.witness.Before(w.op) || slices.ContainsFunc(w.messages, func(m calls.Message) bool { return m.Position > w.After }) {
			continue
		}
		s := waits[w.Continues]
		if delete(waits, w.Continues); s.last.node != now.node {
			s = wait{first: w.op}
		}
		if s.last != now && (working[now] || w.op.Phase == finalPhase) {
			if s.seconds++; s.seconds == silentMax {
				f.add("silent-stream", w.op, []*operation{s.first, next.witness}, "a stream neither went on nor ended: from %s to %s, it delivered nothing for %v while its node worked, although %s",
					brief(s.first), brief(w.op), (w.op.Return - s.first.Call).Round(time.Second), next.says())
			}
		}
		if limit := endsWithin(w.messages); limit > 0 && s.noticed != now && !f.timersChanged {
			s.noticed = now
			s.notices++
			if s.notices == limit {
				f.add("stuck-stream", w.op, []*operation{s.first, next.witness}, "a stream did not end although it could not follow: from %s to %s, it reported no progress beyond position %d for %v, although %s",
					brief(s.first), brief(w.op), w.After, (w.op.Return - s.first.Call).Round(time.Second), next.says())
			}
		}
		s.last = now
		waits[w.op.ID] = s
	}
}

// endsWithin returns the promise in the notices of progress, or 0.
func endsWithin(messages []calls.Message) (seconds int) {
	for _, m := range messages {
		seconds = max(seconds, m.EndsWithin)
	}
	return seconds
}
