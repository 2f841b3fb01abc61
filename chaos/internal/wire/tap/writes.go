package tap

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
)

// This file keeps the trail of each request: the writes that carry its id, also those of workers.

// trail is what one id has left in the stores.
type trail struct {
	request       string // see steps.Request.Name
	began, latest time.Time
	executions    int
	succeeded     bool              // at least one of them
	answers       []protocol.Answer // the replies to the writes of the load itself

	writes map[steps.Kind]tally
	order  []steps.Kind    // by the latest effect of each
	mixed  map[string]bool // the stores that have got its id in one command with another, so that their tallies may be wrong
}

// tally counts one kind of write.
type tally struct {
	write   steps.Stored // without Times
	stored  int
	adding  int // those of them that have added something
	own     int // those of these that had the id themselves
	inVain  int
	inDoubt bool
}

// possible returns how often the store may have executed the write.
func (t tally) possible() int {
	if t.inDoubt {
		return t.stored + t.inVain + 1
	}
	return t.stored + t.inVain
}

// period is when a write has come first and last.
type period struct {
	write       steps.Stored // without Times
	first, last time.Time
}

// trailsMax limits the memory of a long run. Ids rise, so the oldest trail goes.
const trailsMax = 20000

// BeginRequest starts the trail of an execution of the load.
func (l *Listener) BeginRequest(name string, id int64) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.trails[id] == nil {
		l.trails[id] = &trail{request: name, began: time.Now(), writes: map[steps.Kind]tally{}, mixed: map[string]bool{}}
	}
	l.trails[id].executions++
	delete(l.trails, id-trailsMax)
}

// EndRequest says whether an execution has succeeded. Its trail goes on, because workers may follow.
func (l *Listener) EndRequest(id int64, succeeded bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if t := l.trails[id]; t != nil {
		t.succeeded = t.succeeded || succeeded
		t.latest = time.Now()
	}
}

func (l *Listener) writeOf(c *conn, w protocol.Write) steps.Stored {
	kind := steps.Kind{Sender: l.placeOf(c.client).service, Receiver: l.placeOf(c.server).service, Message: w.Name}
	return steps.Stored{Kind: kind, Command: w.Command}
}

// noteWrites adds a message to the trails.
func (l *Listener) noteWrites(c *conn, fromClient bool, m protocol.Message) {
	if m.Opaque {
		l.noteHidden(c)
	}
	for _, w := range m.Stored {
		l.noteStored(l.writeOf(c, w), w)
	}

	mayWrite := fromClient || m.Durable || len(m.Stored) > 0 // unlike the rows for a page that lists all orders
	for _, id := range m.Mixed {
		if t := l.trails[id]; t != nil && mayWrite {
			t.mixed[l.placeOf(c.server).service] = true
		}
	}

	answersLoad := m.Reply && m.Name != "" && l.placeOf(c.client).service == steps.Load
	if t := l.trails[m.ID]; t != nil && answersLoad && m.Durable {
		t.answers = append(t.answers, m.Answer)
	}
	if answersLoad && m.Answer.Status/100 == 5 { // the error reply of a store may be a constraint
		l.serverErred = time.Now()
	}
}

// ServerErredSince reports whether the load has got a status of the class 5xx since a time.
func (l *Listener) ServerErredSince(t time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.serverErred.After(t)
}

// noteHidden says that a write may have passed a connection unseen.
func (l *Listener) noteHidden(c *conn) {
	link := steps.Kind{Sender: l.placeOf(c.client).service, Receiver: l.placeOf(c.server).service}
	l.hidden[link] = time.Now()
}

func (l *Listener) noteStored(write steps.Stored, w protocol.Write) {
	kind := write.Kind
	now := time.Now()
	if seen, isKnown := l.withoutID[kind]; w.ID == 0 && !w.InVain && (isKnown || len(l.withoutID) < kindsMax) {
		l.withoutID[kind] = period{write, cmp.Or(seen.first, now), now}
	}

	t := l.trails[w.ID]
	if t == nil {
		return
	}
	t.latest = now

	count := t.writes[kind]
	count.write = write
	if w.InVain {
		count.inVain++
	} else {
		count.stored++
		t.order = append(sets.Without(t.order, kind), kind)
	}
	if w.Adds {
		count.adding++
	}
	if w.Adds && !w.Borrowed {
		count.own++
	}
	t.writes[kind] = count
}

func (l *Listener) noteInDoubt(c *conn) {
	unanswered := c.unanswered
	if !c.withheld {
		unanswered = c.decoder.InDoubt()
	}

	for _, w := range unanswered {
		if t := l.trails[w.ID]; t != nil {
			write := l.writeOf(c, w)
			count := t.writes[write.Kind]
			count.write = write
			count.inDoubt = true
			t.writes[write.Kind] = count
		}
	}
}

// storedBy returns the writes of these requests, in the order of the first request that has each.
func (l *Listener) storedBy(ids []int64) (all []steps.Stored) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(ids) < 2 {
		return nil
	}

	for _, id := range ids {
		for _, kind := range l.trails[id].order {
			if !slices.ContainsFunc(all, func(s steps.Stored) bool { return s.Kind == kind }) {
				all = append(all, l.trails[id].writes[kind].write)
			}
		}
	}

	for i, write := range all {
		times := l.trails[ids[0]].writes[write.Kind].stored
		differs := func(id int64) bool { return l.trails[id].writes[write.Kind].stored != times }
		if !slices.ContainsFunc(ids, differs) {
			all[i].Times = times
		}
	}
	return all
}

// untraced returns the steps of a request that a server has confirmed as writes, but only without an id.
func (l *Listener) untraced(request steps.Request) (writes []steps.Kind) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, step := range request.Steps {
		_, isWrite := l.withoutID[step.Kind]
		isTraced := slices.ContainsFunc(request.Stored, func(s steps.Stored) bool { return s.Kind == step.Kind })
		if isWrite && !isTraced && step.Nth == 1 {
			writes = append(writes, step.Kind)
		}
	}
	return writes
}

// forgetTrails drops those of the first requests, which may have created what later ones only use.
func (l *Listener) forgetTrails() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.trails)
}

// anyEntry reports whether an entry of a map meets a condition.
func anyEntry[V any](entries map[steps.Kind]V, meets func(steps.Kind, V) bool) bool {
	for kind, value := range entries {
		if meets(kind, value) {
			return true
		}
	}
	return false
}
