package jepsen

import (
	"cmp"
	"slices"
	"time"

	"raftlab/internal/history/advice"
)

// Call is a call of a client together with its completion.
type Call struct {
	*Event              // the invocation
	Done         *Event // the completion; nil if the call never returned
	Time, Return time.Duration
}

// Outcome returns the type of the completion. A call that never returned has the outcome Info.
func (c *Call) Outcome() Type {
	if c.Done == nil {
		return Info
	}
	return c.Done.Type
}

// pair finds the completion of each call.
//
// A successful completion without a call is an error, because the call could have begun at any time: the file has lost its beginning, or
// is in reverse order. Other completions without a call are strays.
func (t *table) pair() error {
	if err := t.processes(); err != nil {
		return err
	}
	t.calls = make([]pairing, 0, len(t.rows)/2+len(t.rows)/16)
	waiting := make([][]int, len(t.names)) // by process, indexes of open calls; only files without processes have several for one process
	for i := range t.rows {
		e := &t.rows[i]
		if e.process == nemesis {
			continue
		}
		open := waiting[e.process]
		if e.is(Invoke) {
			if e.process != 0 && len(open) > 0 {
				return advice.At(e.line, "process %s calls %s before its previous call has returned", t.names[e.process], t.names[e.f])
			}
			waiting[e.process] = append(open, len(t.calls))
			t.calls = append(t.calls, pairing{call: int32(i), done: -1})
			continue
		}
		at, err := t.opened(e, open)
		switch {
		case err != nil && e.f == 0:
			return advice.At(e.line, "the event has no function in a field f; if another field has it, name this field with --map FIELD=op")
		case err != nil:
			return err
		case at >= 0:
			waiting[e.process] = slices.DeleteFunc(open, func(i int) bool { return i == at })
			t.calls[at].done = int32(i)
		case e.is(OK):
			return t.orphan(e)
		default:
			t.strays = append(t.strays, int32(i))
		}
	}
	return nil
}

// orphan says why a completion may have no call.
func (t *table) orphan(e *row) error {
	if !slices.ContainsFunc(t.rows, func(e row) bool { return e.is(Invoke) }) {
		return advice.At(e.line, "no operation has the type :invoke, so it is not known which operations overlapped")
	}
	by := ""
	if e.process != 0 {
		by = " of process " + t.names[e.process]
	}
	return advice.At(e.line, "the %s%s returns without a call; its line with :invoke is missing, or comes later because the file is in reverse order", t.names[e.f], by)
}

// processes refuses a history in which only some events have a process.
func (t *table) processes() error {
	some := slices.ContainsFunc(t.rows, func(e row) bool { return e.process > nemesis })
	if i := slices.IndexFunc(t.rows, func(e row) bool { return e.process == 0 }); some && i >= 0 {
		return advice.At(t.rows[i].line, "the operation has no :process, although others have one")
	}
	return nil
}

// opened returns the index of the call that e completes, or -1.
func (t *table) opened(e *row, open []int) (int, error) {
	if len(open) == 0 {
		return -1, nil
	}
	call := func(i int) *row { return &t.rows[t.calls[i].call] }
	if e.process != 0 {
		if f := call(open[0]).f; f != e.f {
			return -1, advice.At(e.line, "process %s called %s, but %s returns", t.names[e.process], t.names[f], t.names[e.f])
		}
		return open[0], nil
	}
	content := func(r *row) [2]string {
		e := t.event(r)
		return [2]string{Text(e.Key), Text(e.Value())}
	}
	same := slices.DeleteFunc(slices.Clone(open), func(i int) bool { return call(i).f != e.f })
	if len(same) > 1 {
		same = slices.DeleteFunc(same, func(i int) bool { return content(call(i)) != content(e) })
	}
	if len(same) != 1 {
		return -1, advice.At(e.line, "several calls of %s are open, and the file has no :process that tells which one returns; if another field does, name it with --map FIELD=client", t.names[e.f])
	}
	return same[0], nil
}

// order sorts the events by their index, if each event has one. Otherwise the order of the file counts, and each event gets its
// position as index.
func (t *table) order() error {
	all := t.rows
	if slices.ContainsFunc(all, func(e row) bool { return !e.indexed() }) {
		t.number()
		if t.untimed() {
			return t.joined()
		}
		return t.timesGrow()
	}
	if byIndex := func(a, b row) int { return cmp.Compare(a.index, b.index) }; !slices.IsSortedFunc(all, byIndex) {
		slices.SortStableFunc(all, byIndex)
	}
	for i := 1; i < len(all); i++ {
		if all[i].index == all[i-1].index { // as in the joined files of several clients that count their own operations
			return advice.At(all[i].line, "line %d has the same :index %d, so their order is not known; give the operations of all clients one common :index",
				all[i-1].line, all[i].index)
		}
	}
	return nil
}

func (t *table) untimed() bool {
	return !slices.ContainsFunc(t.rows, func(e row) bool { return e.time != 0 })
}

// callsMin is the number of calls that two processes must have before joined refuses the file. If two clients with five calls each run at
// the same time, fewer than one in a hundred histories has all calls of the first one before those of the second one.
const callsMin = 5

const orderless = "and no :time or :index shows which came first; add one of the two to each operation"

// joined refuses a file without times that has the operations of one process after those of the other one, as in the joined files of
// several clients. Nothing then shows which operations overlapped. After an unknown outcome, the next process can be the same client.
func (t *table) joined() error {
	all := t.rows
	ended := map[name]bool{}
	var before, now *row // the first events of two processes that have callsMin calls
	var first, last *row // of the present process
	calls := 0
	for i := range all {
		e := &all[i]
		if e.process == nemesis {
			continue
		}
		if last == nil || e.process != last.process {
			if ended[e.process] || last != nil && !last.is(OK) && !last.is(Fail) {
				return nil
			}
			ended[e.process], first, calls = true, e, 0
		}
		if last = e; e.is(Invoke) {
			calls++
		}
		if calls == callsMin && now != first {
			before, now = now, first
		}
	}
	if before == nil {
		return nil
	}
	return advice.At(now.line, "the operations of process %s come after all those of process %s, as in joined files, %s", t.names[now.process], t.names[before.process], orderless)
}

// Two neighbouring events may have a small step back in time, because the threads of Jepsen read the clock shortly before they append an
// event. A step of more than backMax, or of more than a tenth of the history, is larger than that. The second limit finds the joined
// files of clients that write their times in milliseconds, although Jepsen's times are nanoseconds.
const backMax = time.Second

// timesGrow sorts events that are not in the order of their times, as in the joined files of several clients.
func (t *table) timesGrow() error {
	all := t.rows
	first, last := t.span()
	most := min(backMax, (last-first)/10)
	last = 0
	for i := range all {
		e := &all[i]
		if e.time != 0 && e.time < last-most {
			return t.mergeProcesses()
		}
		last = max(last, e.time)
	}
	return nil
}

// mergeProcesses sorts the events by their times. The events of each process must be in this order already.
func (t *table) mergeProcesses() error {
	latest := make([]time.Duration, len(t.names))
	for i := range t.rows {
		e := &t.rows[i]
		switch {
		case e.process == nemesis:
		case e.time == 0 && !e.atZero:
			return advice.At(e.line, "the event has no %s, and the other lines are not in the order of theirs", t.timeField)
		case e.time < latest[e.process]:
			return advice.At(e.line, "the %s goes back from %d to %d within one process; give each client its own :process, and each test its own file",
				t.timeField, latest[e.process], e.time)
		}
		latest[e.process] = e.time
	}
	t.sortByTime(func(_, _ row) int { return 0 })
	return nil
}

// sortByTime gives the events the order and the indexes of their times. After the tie-breaker, their present order decides.
func (t *table) sortByTime(tie func(a, b row) int) {
	t.number()
	slices.SortFunc(t.rows, func(a, b row) int {
		if a.time != b.time {
			return cmp.Compare(a.time, b.time)
		}
		return cmp.Or(tie(a, b), cmp.Compare(a.index, b.index))
	})
	t.moveReplies()
	t.number()
	t.sorted = true
}

func (t *table) number() {
	for i := range t.rows {
		t.rows[i].index = i
	}
}

// span returns the earliest and the latest time.
func (t *table) span() (first, last time.Duration) {
	for i := range t.rows {
		if at := t.rows[i].time; at != 0 {
			first, last = min(cmp.Or(first, at), at), max(last, at)
		}
	}
	return first, last
}
