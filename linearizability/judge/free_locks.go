package judge

import (
	"slices"
	"strconv"
	"time"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// A single refusal of a free lock proves nothing. A contender that is about to give up may stand in the way, and a fault can delay
// anything. So each rule of this file needs evidence that the system worked meanwhile.
const (
	promptMax  = 200 * time.Millisecond // an operation of a system that works takes no longer, apart from the wait of an await
	refusedMax = time.Second            // how long contenders may keep each other from a free lock
	// A client misses its turn if the lock is free for the last noticeMax of its wait. The beginning of a fault can cause this once.
	noticeMax = 200 * time.Millisecond
	missedMax = 3
)

// freeLocks finds locks that no client holds, and that no client gets.
type freeLocks struct {
	troubled [][2]time.Duration
	missed   map[int64]*operation // by the id of an await that has missed its turn: the release that had freed the lock
}

func newFreeLocks(history []operation) *freeLocks {
	return &freeLocks{troubled: troubledTimes(history), missed: map[int64]*operation{}}
}

func asksForLock(op *operation) bool { return op.Kind == "acquire" || op.Kind == calls.Await }

func waitOf(op *operation) time.Duration {
	if op.Kind != calls.Await {
		return 0
	}
	hold, _ := calls.Parse[calls.Hold](op.Value)
	return milliseconds(hold.Wait)
}

func prompt(op *operation) bool {
	return op.Outcome == linearizability.OK && op.Return-op.Call <= waitOf(op)+promptMax
}

// vacancy is a time in which a lock certainly has no holder.
type vacancy struct {
	from  time.Duration
	last  *grant     // nil if the lock was never granted
	freed *operation // the release of this grant; nil if its lease has ended
}

func (v vacancy) says() string {
	switch {
	case v.last == nil:
		return "no client had ever got it"
	case v.freed == nil:
		return "the last lease, of " + brief(v.last.op) + ", had ended more than " + lateMax.String() + " earlier"
	}
	return brief(v.freed) + " had freed it"
}

// vacancyAt returns the vacancy that lasts until the given time, judged by the operations on the lock that were called before. A request
// of unknown outcome can take the lock at any later time.
func vacancyAt(until time.Duration, ops []operation, grants []*grant) (v vacancy, ok bool) {
	for _, g := range grants {
		if g.op.Call <= until && (v.last == nil || g.token > v.last.token) {
			v.last = g
		}
	}
	if v.last != nil {
		v.from = v.last.op.Return + v.last.lease + lateMax
	}
	for i := range ops {
		switch op := &ops[i]; {
		case op.Outcome == linearizability.Failed, op.Call > until:
		case asksForLock(op) && op.Outcome != linearizability.OK:
			return v, false
		case v.last == nil || v.freed != nil:
		case op.Kind == "release" && op.Outcome == linearizability.OK && op.Value == strconv.Itoa(v.last.token):
			v.from, v.freed = op.Return, op
		case op.Kind == calls.Renew:
			v.from = max(v.from, max(op.Call, op.Return)+v.last.lease+lateMax)
		}
	}
	return v, v.from < until
}

// check looks at each refusal of one lock.
func (l *freeLocks) check(ops []operation, grants []*grant, f *findings) {
	var first *operation // the first refusal of the present vacancy
	for i := range ops {
		op := &ops[i]
		if !asksForLock(op) || op.Got != nil || !prompt(op) || op.Origin != nil { // other tools record no faults
			continue
		}
		v, ok := vacancyAt(op.Return, ops, grants)
		if !ok || v.last != nil && v.freed == nil && f.timersChanged {
			continue
		}
		if v.freed != nil && waitOf(op) > 0 && max(v.from, op.Call)+noticeMax <= op.Call+waitOf(op) && !contested(op, ops) {
			l.missed[op.ID] = v.freed
		}
		if op.Call < v.from {
			continue
		}
		if first == nil || first.Call < v.from || !l.calm(first.Call, op.Return, ops) {
			first = op
		}
		since := first.Return
		if v.last != nil && v.freed == nil { // a lease ends only while the system works
			since = op.Call - v.last.lease - lateMax
		}
		if op.Call-since >= refusedMax && l.calm(since, op.Return, ops) {
			f.add("idle-lock", op, v.witnesses(first, op),
				"no client gets a free lock: %s was refused, although %s, and there was no grant, fault or error for %v",
				brief(op), v.says(), (op.Call - since).Round(time.Millisecond))
			return
		}
	}
}

// witnesses returns the operations that show the vacancy, beside the last refusal.
func (v vacancy) witnesses(first, last *operation) []*operation {
	all := []*operation{first, v.freed}
	if v.last != nil {
		all = append(all, v.last.op)
	}
	return slices.DeleteFunc(all, func(op *operation) bool { return op == nil || op == last })
}

// calm reports whether there was no fault and no error in a time, and all operations on the lock were prompt.
func (l *freeLocks) calm(from, to time.Duration, ops []operation) bool {
	return !slices.ContainsFunc(l.troubled, func(t [2]time.Duration) bool { return t[0] < to && t[1] > from }) &&
		!slices.ContainsFunc(ops, func(op operation) bool { return op.Call < to && op.Return > from && !prompt(&op) })
}

// contested reports whether another contender may have stood before an await: a waiter, or a slow caller.
func contested(await *operation, ops []operation) bool {
	return slices.ContainsFunc(ops, func(op operation) bool {
		overlaps := op.ID != await.ID && op.Call < await.Return && op.Return > await.Call
		return overlaps && asksForLock(&op) && op.Got == nil && (op.Kind == calls.Await || !prompt(&op))
	})
}

// checkMissedTurns finds a client that misses its turn again and again, although all its operations are prompt. The system works for
// this client, so the rule also holds during a fault.
func (l *freeLocks) checkMissedTurns(history []operation, f *findings) {
	rows := map[int][]*operation{} // by client
	for i := range history {
		op := &history[i]
		row := rows[op.Client]
		switch {
		case !prompt(op):
			delete(rows, op.Client)
		case l.missed[op.ID] == nil:
		case len(row)+1 < missedMax:
			rows[op.Client] = append(row, op)
		default:
			delete(rows, op.Client)
			f.add("missed-turn", op, []*operation{l.missed[op.ID]},
				"a waiter does not get a free lock: %s was refused, although %s had freed the lock %s earlier; "+
					"its client had missed %d turns since %s, while all its operations succeeded at once",
				brief(op), brief(l.missed[op.ID]), (op.Return - l.missed[op.ID].Return).Round(time.Millisecond), len(row), brief(row[0]))
		}
	}
}
