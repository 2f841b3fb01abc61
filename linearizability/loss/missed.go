package loss

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"raftlab/linearizability"
)

// Missed separates lost writes from old reads: in both cases, a read missed an acknowledged write. If the evidence does not allow to tell
// them apart, for example because a later write has replaced the value, the key is in neither list.
type Missed struct {
	Lost []string `json:"lost_writes,omitempty"` // keys: the final reads on all nodes miss an acknowledged write
	Old  []string `json:"old_reads,omitempty"`   // keys: the node that missed the write returned it later
}

// MissedWrites examines the keys that are not linearizable.
func MissedWrites(r linearizability.Report, ops []linearizability.Operation) (m Missed) {
	if len(r.Failing()) == 0 {
		return m
	}

	byID := map[int64]*linearizability.Operation{}
	byKey := map[string][]linearizability.Operation{}
	for i := range ops {
		byID[ops[i].ID] = &ops[i]
		byKey[ops[i].Key] = append(byKey[ops[i].Key], ops[i])
	}

	settled := map[string][]linearizability.Operation{}
	for _, op := range Settled(ops) {
		settled[op.Key] = append(settled[op.Key], op)
	}

	for _, k := range r.Failing() {
		ops := byKey[k.Key]
		if missing(settled[k.Key]) {
			m.Lost = append(m.Lost, k.Key)
			continue
		}

		e := k.Explanation
		if e == nil || len(e.Operations) < 2 {
			continue
		}
		missesWrite := e.Pattern == linearizability.LostWrite || e.Pattern == linearizability.StaleRead
		wrong := byID[e.Operations[0]]
		newer := byID[e.Operations[1]]
		if !missesWrite || wrong == nil || newer == nil {
			continue
		}

		value := newer.Value // of the write, or of a read that returned it
		if newer.Got != nil {
			value = *newer.Got
		}
		isAcknowledged := newer.Kind != linearizability.Get && newer.Outcome == linearizability.OK // a stale read orders no writes
		switch {
		case returned(ops, value, wrong):
			m.Old = append(m.Old, k.Key)
		case isAcknowledged && Confirmed(settled[k.Key], *wrong, *newer):
			m.Lost = append(m.Lost, k.Key)
		}
	}
	return m
}

// missing reports whether the final reads of a key prove that an acknowledged write was lost: they all return a value whose last write had ended
// before another write began. If two leaders served clients at the same time, earlier reads may have returned the lost write.
func missing(ops []linearizability.Operation) bool {
	var final *linearizability.Operation
	for i := range ops {
		if op := &ops[i]; op.Phase == linearizability.FinalReads && op.Kind == linearizability.Get && op.Outcome == linearizability.OK {
			if final != nil && !leaves(*op, final.Got) {
				return false
			}
			final = cmp.Or(final, op)
		}
	}
	if final == nil {
		return false
	}

	writes := func(yield func(linearizability.Operation) bool) {
		for _, op := range ops {
			maySwap := op.Kind == linearizability.CAS && (op.Swapped || op.Outcome != linearizability.OK)
			writes := op.Kind == linearizability.Put || op.Kind == linearizability.Delete || maySwap
			if writes && op.Outcome != linearizability.Failed && !yield(op) {
				return
			}
		}
	}

	var last time.Duration // end of the last write that may have left the final value
	for op := range writes {
		if leaves(op, final.Got) {
			if op.Outcome != linearizability.OK {
				return false // this write may have taken effect last
			}
			last = max(last, op.Return)
		}
	}

	for _, op := range ops {
		switch {
		case op.Kind == linearizability.Get || !leaves(op, final.Got):
		case final.Got != nil && op.Outcome == linearizability.Failed:
			return false // it has taken effect, at an unknown time
		case IsRefusedWrite(op), op.Outcome == linearizability.OK: // a refused delete or cas may have
			last = max(last, op.Call, op.Return)
		}
	}

	for op := range writes {
		if op.Outcome == linearizability.OK && op.Call > last && op.Return < final.Call && !leaves(op, final.Got) {
			return true
		}
	}
	return false
}

// leaves reports whether the key holds this value after the operation; nil means that the key does not exist.
func leaves(op linearizability.Operation, value *string) bool {
	left := &op.Value
	switch op.Kind {
	case linearizability.Get:
		left = op.Got
	case linearizability.Delete:
		left = nil
	}
	return (left == nil) == (value == nil) && (left == nil || *left == *value)
}

// returned reports whether the node of the wrong reply, or a final read, found the value later. Another node does not count: if two leaders
// served clients at the same time, one of them may have lost the value afterwards.
func returned(ops []linearizability.Operation, value string, wrong *linearizability.Operation) bool {
	server := func(op linearizability.Operation) string { return cmp.Or(op.ServedBy, op.Node) }
	for _, op := range ops {
		read := op.Got != nil && *op.Got == value
		swapped := op.Swapped && op.Expect == value
		later := op.Outcome == linearizability.OK && op.Call > wrong.Return
		counts := op.Phase == linearizability.FinalReads || server(op) == server(*wrong)
		if (read || swapped) && later && counts {
			return true
		}
	}
	return false
}

// Confirmed reports whether the final reads prove the loss of a write: they all have the same result as the wrong reply `wrong`, and the
// write came after that value. The final reads query every node after the last heal. Without them, `wrong` may come from a node that was
// behind the others. If the key was deleted later, the final reads confirm nothing.
func Confirmed(ops []linearizability.Operation, wrong, write linearizability.Operation) bool {
	same := false
	for _, op := range ops {
		switch {
		case op.Key != wrong.Key:
		case op.Kind == linearizability.Delete && op.Outcome != linearizability.Failed && op.Call > wrong.Call:
			return false
		case op.Phase != linearizability.FinalReads || op.Outcome != linearizability.OK:
		case (op.Got == nil) != (wrong.Got == nil), op.Got != nil && *op.Got != *wrong.Got:
			return false
		default:
			same = true
		}
	}
	return same && Replaced(ops, write, wrong)
}

// String returns an empty string if both lists are empty.
func (m Missed) String() string {
	const namedMax = 5
	var parts []string
	for _, list := range []struct {
		what string
		keys []string
	}{{"acknowledged writes were lost on", m.Lost}, {"reads were stale on at least", m.Old}} {
		if n := len(list.keys); n > 0 {
			keys := fmt.Sprintf("%d keys", n)
			if n == 1 {
				keys = "1 key"
			}
			text := fmt.Sprintf("%s %s (%s", list.what, keys, strings.Join(list.keys[:min(n, namedMax)], " "))
			if n > namedMax {
				text += " …"
			}
			parts = append(parts, text+")")
		}
	}
	return strings.Join(parts, "; ")
}
