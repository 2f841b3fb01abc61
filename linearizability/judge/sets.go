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
	var f findings
	f.eachKey(ctx, ops, eventualSet)
	return f.result("no element is lost", "no element is missing in "+count(f.reads, "read"))
}

// finalSets checks only the last read of each set, as jepsen.checker/set does.
func finalSets(ctx context.Context, ops []linearizability.Operation, _ Options) Result {
	var f findings
	f.eachKey(ctx, ops, func(ops []linearizability.Operation, f *findings) {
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
	if len(reads) == 0 {
		return
	}
	last := slices.MaxFunc(reads, func(a, b *linearizability.Operation) int { return int(a.Call - b.Call) })
	for _, m := range order { // an element that is missing in any read after its last appearance is also missing in the last read
		if m.known != nil && m.known.Before(last) && (m.lastShown == nil || m.lastShown.Call < last.Call) {
			f.add(linearizability.LostWrite, last, []*linearizability.Operation{m.known}, "%s does not show %s, although %s %s before the read began; no later read shows it",
				last.Name(), m.add.Value, proof(m), m.known.Gap(last))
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
