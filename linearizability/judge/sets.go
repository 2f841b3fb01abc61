package judge

import (
	"context"
	"fmt"
	"slices"

	"raftlab/linearizability"
)

// eventualSets checks sets whose reads may be stale, as jepsen.checker/set-full does without :linearizable?. Each added element must
// become visible for good: it is lost if a read that began after its acknowledgement, or after another read had shown it, misses it,
// and no later read shows it. A read must not show an element that no operation added.
func eventualSets(ctx context.Context, ops []linearizability.Operation, _ Options) Result {
	f := findings{notes: notesOf(ctx)}
	f.eachKey(ctx, ops, eventualSet)
	return f.result("no element is lost", "no element is missing in "+count(f.reads, "read"))
}

// finalSets checks only the last read of each set, as jepsen.checker/set does.
func finalSets(ctx context.Context, ops []linearizability.Operation, _ Options) Result {
	f := findings{notes: notesOf(ctx)}
	f.eachKey(ctx, ops, func(ops []linearizability.Operation, f *findings) {
		if len(endingOf(ops).reads) > 0 {
			eventualSet(slices.DeleteFunc(ops, func(op operation) bool { return op.Kind == "read" && op.Phase != finalPhase }), f)
			return
		}
		var last *linearizability.Operation
		var kept []linearizability.Operation
		for i := range ops {
			if op := &ops[i]; op.Kind != "read" {
				kept = append(kept, *op)
			} else if op.Outcome == linearizability.OK {
				last = op
			}
		}
		if last == nil {
			f.unclear = fmt.Sprintf("no read of the set %s succeeded", ops[0].Key)
			return
		}
		eventualSet(append(kept, *last), f)
		shown, _ := elementsOf(last, f)
		for i := range kept {
			if op := &kept[i]; op.Outcome == linearizability.OK && !op.Before(last) && !slices.Contains(shown, op.Value) {
				f.unclear = fmt.Sprintf("no read began after %s was acknowledged; end the test with a read", op.Name())
			}
		}
	})
	return f.result("no element is lost", "the last read of each set shows no lost element")
}

type member struct {
	add       *linearizability.Operation
	known     *linearizability.Operation // the first acknowledgement: the add, or a read that showed the element
	lastShown *linearizability.Operation // the read with the latest call that showed the element
}

func eventualSet(ops []linearizability.Operation, f *findings) {
	members := map[string]*member{}
	var order []*member
	var reads []*linearizability.Operation
	for i := range ops {
		op := &ops[i]
		switch {
		case op.Kind == "read" && op.Outcome == linearizability.OK:
			reads = append(reads, op)
		case op.Kind != "read":
			m := members[op.Value]
			if m == nil {
				m = &member{add: op}
				members[op.Value], order = m, append(order, m)
			}
			if m.add.Outcome == linearizability.Failed {
				m.add = op
			}
			if op.Outcome == linearizability.OK {
				m.knownBy(op)
			}
		}
	}
	f.reads += len(reads)
	for _, read := range reads {
		elements, ok := elementsOf(read, f)
		if !ok {
			return
		}
		for _, element := range elements {
			m := members[element]
			switch {
			case m == nil:
				f.add(linearizability.NeverWritten, read, nil, "%s shows %s, which no operation added", read.Name(), element)
				continue
			case m.add.Outcome == linearizability.Failed:
				f.add(linearizability.PhantomFailure, read, []*linearizability.Operation{m.add}, "%s shows %s, although %s had failed", read.Name(), element, m.add.Name())
			}
			m.knownBy(read)
			if m.lastShown == nil || read.Call > m.lastShown.Call {
				m.lastShown = read
			}
		}
	}
	if e := endingOf(ops); len(e.reads) > 0 {
		everywhere(order, e, f)
	} else if len(reads) > 0 {
		inLastRead(order, ops, reads, f)
	}
}

// everywhere checks that the last read of each node shows each element that is known to be in the set.
func everywhere(members []*member, e ending, f *findings) {
	shown := make([]map[string]bool, len(e.reads))
	for i, read := range e.reads {
		shown[i] = map[string]bool{}
		elements, _ := elementsOf(read, f)
		for _, element := range elements {
			shown[i][element] = true
		}
	}
	for _, m := range members {
		lacks := slices.IndexFunc(shown, func(set map[string]bool) bool { return !set[m.add.Value] })
		has := slices.IndexFunc(shown, func(set map[string]bool) bool { return set[m.add.Value] })
		switch {
		case m.known == nil || lacks < 0:
		case has < 0:
			f.addAtEnd(e, linearizability.LostWrite, e.reads[0], []*operation{m.known}, "%s is lost: %s, but no node shows it in the end",
				m.add.Value, proof(m))
		default:
			f.addAtEnd(e, diverged, e.reads[lacks], e.reads[has:has+1], "the nodes do not agree in the end: %s does not show %s, but %s does",
				e.reads[lacks].Name(), m.add.Value, e.reads[has].Name())
		}
	}
}

// inLastRead is everywhere for a history without a final phase.
func inLastRead(order []*member, ops []operation, reads []*operation, f *findings) {
	last := slices.MaxFunc(reads, func(a, b *linearizability.Operation) int { return int(a.Call - b.Call) })
	unsettled := slices.ContainsFunc(ops, markedFinal) && !slices.ContainsFunc(reads, func(op *operation) bool { return markedFinal(*op) })
	for _, m := range order { // an element that is missing in any read after its last appearance is also missing in the last read
		missing := m.known != nil && m.known.Before(last) && (m.lastShown == nil || m.lastShown.Call < last.Call)
		if missing && unsettled {
			f.unclear = fmt.Sprintf("no final read succeeded, so %s may lack %s only because it is stale", last.Name(), m.add.Value)
		} else if missing {
			f.addAtEnd(ending{}, linearizability.LostWrite, last, []*linearizability.Operation{m.known},
				"%s does not show %s, although %s %s before the read began; no later read shows it", last.Name(), m.add.Value, proof(m),
				m.known.Gap(last))
		}
	}
}

func (m *member) knownBy(op *linearizability.Operation) {
	if m.known == nil || op.Return < m.known.Return {
		m.known = op
	}
}

func proof(m *member) string {
	if m.known.Kind == "read" {
		return m.known.Name() + " showed it"
	}
	return m.known.Name() + " was acknowledged"
}
