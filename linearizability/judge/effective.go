package judge

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

const unchanged = "no operation made an observable change, so the checks could not find a violation"

// effective reports whether the checks had a change to examine: a result shows a change, or a change was acknowledged before a successful
// read of its key began. An operation of unknown outcome alone proves nothing, because a system that ignores every request can give the same history.
func effective(ops []linearizability.Operation, m model, initial *string) bool {
	empty := []string{"", "[]"} // results that show the state at the start
	if strings.HasSuffix(m.name, "counter") {
		empty = []string{"0"}
	}
	if initial != nil {
		empty = []string{*initial}
	}
	banks := slices.Contains(m.changes, "transfer") // the balances at the start are not known
	type object struct {
		first                  *string // the result of the first read
		acknowledged, lastRead time.Duration
	}
	objects := map[string]*object{}
	attempted, shown := false, false
	for i := range ops {
		op := &ops[i]
		o := objects[op.Key]
		if o == nil {
			o = &object{acknowledged: never}
			objects[op.Key] = o
		}
		reads := op.Kind == linearizability.Get || op.Kind == "read" || op.Kind == "dequeue"
		attempted = attempted || op.Process >= 0 && op.Outcome != linearizability.Failed && !reads
		switch {
		case op.Process < 0 || op.Outcome != linearizability.OK:
		case op.Kind == linearizability.CAS:
			shown = shown || op.Swapped
			o.lastRead = max(o.lastRead, op.Call)
		case slices.Contains(kinds{"acquire", "generate", calls.Await, calls.Exists, calls.Watch, calls.ReadAt, calls.Query}, op.Kind): // their checkers say if nothing was seen
			shown = shown || op.Got != nil
		case !reads && op.Got == nil: // a refused transfer has a result
			o.acknowledged = min(o.acknowledged, op.Return)
		case reads:
			o.lastRead = max(o.lastRead, op.Call)
			got := ""
			if op.Got != nil {
				got = *op.Got
			}
			o.first = cmp.Or(o.first, &got)
			shown = shown || got != *o.first || !banks && op.Got != nil && !slices.Contains(empty, got)
		}
		if shown = shown || o.acknowledged < o.lastRead; attempted && shown {
			return true
		}
	}
	return false
}
