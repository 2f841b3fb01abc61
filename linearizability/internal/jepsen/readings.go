package jepsen

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/linearizability/internal/mapping"
	"raftlab/linearizability/internal/ties"
)

// Some files can be read in two ways. The methods in this file say where, and return the other reading, as Scan does.

// with returns another reading of the same text. A history that no reader has made has only one.
func (h History) with(change func(*table)) History {
	if h.table == nil {
		return h
	}
	t := *h.table
	t.calls = slices.Clone(t.calls)
	change(&t)
	return History{Torn: h.Torn, File: h.File, table: &t}
}

// Disorder describes the first place where the times and the order of the lines disagree on whether two calls overlap. It is empty if there
// is none. If the times do not contradict the lines, they are equal. Lines with an index count in the order of the indexes.
func (h History) Disorder() (place string, contradicts bool) {
	if h.table == nil {
		return "", false
	}
	return h.table.disorder, h.table.contradicts
}

// ByLines returns the history in which the order of the lines counts. Read chooses it unless a time contradicts this order.
func (h History) ByLines() History { return h.with((*table).byLines) }

// ByTimes returns the history in which the times count. A call and a completion with the same time overlap, but see ClientOrders.
func (h History) ByTimes() History { return h.with((*table).byTimes) }

// ClientOrders returns the readings in which clients keep their own order at equal times; see ties.Orders.
func (h History) ClientOrders() (readings []func() History) {
	t := h.table
	if t == nil || !t.isByTimes || t.isUntied || t.hasUnsetClients() {
		return nil
	}

	calls := make([]ties.Call, len(t.calls))
	for i, p := range t.calls {
		call := &t.rows[p.call]
		client := cmp.Or(t.clientOf[call.process], call.process)
		calls[i] = ties.Call{From: p.from, To: p.to, Client: int(client), Line: call.line, IsUnknown: p.done < 0 || t.rows[p.done].is(Info)}
		if client == 0 || t.isUnnamed[client] {
			calls[i].Client = -1
		}
	}

	for _, order := range ties.Orders(calls) {
		untie := func(t *table) {
			for i, c := range order() {
				t.calls[i].from = c.From
				t.calls[i].to = c.To
			}
			t.sortCalls()
			t.isUntied = true
		}
		readings = append(readings, func() History { return h.with(untie) })
	}
	return readings
}

// hasUnsetClients reports whether the clients come from porcupine's optional field ClientId, and that is 0 in each record.
func (t *table) hasUnsetClients() bool {
	isOptional := slices.ContainsFunc(t.reading.Fields, func(r mapping.Rule) bool {
		return r.Meaning == "client" && strings.EqualFold(r.Field, "ClientId")
	})
	return isOptional && !slices.ContainsFunc(t.calls, func(p pairing) bool {
		process := t.rows[p.call].process
		client, _, _ := strings.Cut(t.names[cmp.Or(t.clientOf[process], process)], " of ") // the name of its file may follow
		return client != "0"
	})
}

// SpellingLines returns the first line with a number such as 5, with one such as "5", and with one such as 5.0. Each is 0 if there is none.
func (h History) SpellingLines() (bare, quoted, point int) {
	if h.table == nil {
		return 0, 0, 0
	}
	return int(h.table.spelledIn[0]), int(h.table.spelledIn[1]), int(h.table.spelledIn[2])
}

// Exactly returns the history in which 5, 5.0 and "5" are three values, as in Clojure, and in which twins differ.
func (h History) Exactly() History { return h.with(func(t *table) { t.exact = true }) }

// Without returns the history without the calls of a function.
func (h History) Without(f string) History {
	return h.with(func(t *table) {
		t.calls = slices.DeleteFunc(t.calls, func(p pairing) bool { return t.names[t.rows[p.call].f] == f })
		t.strays = slices.DeleteFunc(slices.Clone(t.strays), func(i int32) bool { return t.names[t.rows[i].f] == f })
	})
}

// Strays returns the events of clients that have the type Fail or Info, and complete no call.
func (h History) Strays() (events []Event) {
	if h.table != nil {
		for _, i := range h.table.strays {
			events = append(events, h.table.event(&h.table.rows[i]))
		}
	}
	return events
}

// firstTime leaves room for initial values.
const firstTime time.Duration = 2

// byLines gives the calls times that strictly increase from event to event, even if the file has no times.
func (t *table) byLines() {
	times := make([]time.Duration, len(t.rows))
	now := firstTime - 1
	for i := range t.rows {
		if r := &t.rows[i]; r.process != nemesis {
			now = max(now+1, r.time)
			times[i] = now
		}
	}
	t.isByTimes = false
	t.setTimes(times)
}

// byTimes gives the calls the times of the file. An event without a time has that of the line before it, and the time of a process never
// goes back.
func (t *table) byTimes() {
	if t.isUntied {
		return
	}

	times := make([]time.Duration, len(t.rows))
	latest := make([]time.Duration, len(t.names)) // by process
	var now time.Duration
	for i := range t.rows {
		r := &t.rows[i]
		if r.timed() {
			now = r.time
		}
		times[i] = max(now, latest[r.process]) + firstTime
		if r.process != 0 {
			latest[r.process] = times[i] - firstTime
		}
	}
	t.isByTimes = true
	t.setTimes(times)
}

func (t *table) setTimes(times []time.Duration) {
	for i := range t.calls {
		p := &t.calls[i]
		if p.from = times[p.call]; p.done >= 0 {
			p.to = max(p.from, times[p.done])
		}
	}
	t.sortCalls()
}

func (t *table) sortCalls() {
	slices.SortFunc(t.calls, func(a, b pairing) int { return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.call, b.call)) })
}

// chooseOrder sets the times of the calls, and notes a disorder. A recorder that writes a call only when it returns makes lines that are not
// in the order of the events. Equal times contradict no order, but do not confirm it either.
func (t *table) chooseOrder() {
	if t.sorted {
		t.byTimes()
		return
	}

	var call, done *row // those with the latest times so far
	var tie string
	for i := range t.rows {
		r := &t.rows[i]
		if r.process == nemesis || !r.timed() {
			continue
		}
		same, other := &call, done
		if !r.is(Invoke) {
			same, other = &done, call
		}
		switch {
		case other == nil:
		case r.time < other.time:
			t.disorder = fmt.Sprintf("line %d comes after line %d, but has an earlier %s", r.line, other.line, t.timeField)
			t.contradicts = true
			t.byTimes()
			return
		case r.time == other.time && r.is(Invoke) && tie == "" && (r.process != other.process || r.process == 0):
			tie = fmt.Sprintf("line %d comes after line %d, but has the same %s", r.line, other.line, t.timeField)
		}
		if *same == nil || r.time > (*same).time {
			*same = r
		}
	}
	if first, last := t.span(); first < last { // one time for all events says nothing
		t.disorder = tie
	}
	t.byLines()
}
