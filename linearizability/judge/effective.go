package judge

import (
	"slices"
	"time"

	"raftlab/linearizability"
)

const unchanged = "no operation changed anything that a result could show, so the checks could not find a violation"

// effective reports whether the checks had a change to examine: a result shows a change, or a change was acknowledged before a successful
// read began. An operation of unknown outcome alone proves nothing, because a system that ignores every request can give the same history.
func effective(ops []linearizability.Operation, m model, initial *string) bool {
	empty := []string{"", "[]"} // results that show the state at the start
	if m.name == "counter" || m.name == "g-counter" {
		empty = []string{"0"}
	}
	if initial != nil {
		empty = []string{*initial}
	}
	banks := slices.Contains(m.changes, "transfer") // the balances at the start are not known
	first := map[string]string{}                    // the result of the first read of each key
	acknowledged, lastRead, attempted, shown := never, time.Duration(0), false, false
	for i := range ops {
		op := &ops[i]
		reads := op.Kind == linearizability.Get || op.Kind == "read" || op.Kind == "dequeue"
		attempted = attempted || op.Process >= 0 && op.Outcome != linearizability.Failed && !reads
		switch {
		case op.Process < 0 || op.Outcome != linearizability.OK:
		case op.Kind == linearizability.CAS:
			shown = shown || op.Swapped
			lastRead = max(lastRead, op.Call)
		case op.Kind == "acquire" || op.Kind == "generate":
			shown = shown || op.Got != nil
		case !reads && op.Got == nil: // a refused transfer has a result
			acknowledged = min(acknowledged, op.Return)
		case reads:
			lastRead = max(lastRead, op.Call)
			got := ""
			if op.Got != nil {
				got = *op.Got
			}
			if _, known := first[op.Key]; !known {
				first[op.Key] = got
			}
			shown = shown || got != first[op.Key] || !banks && op.Got != nil && !slices.Contains(empty, got)
		}
	}
	return attempted && (shown || acknowledged < lastRead)
}
