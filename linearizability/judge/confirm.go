package judge

import (
	"context"
	"fmt"
	"slices"

	"github.com/anishathalye/porcupine"

	"raftlab/linearizability"
)

// Porcupine's budget for the lists or sets of a history, in calls of the model.
const (
	stepsPerOperation = 16
	stepsPerHistory   = 200_000
	// confirmedMax limits the operations on a key, because porcupine's memory grows with their square.
	confirmedMax = 5000
)

// collections returns the checker of lists or sets. Both `own` and porcupine check each key, and must agree.
func collections(name string, own func([]operation, *findings), model func(readResults) porcupine.Model) Checker {
	return Checker{name, func(ctx context.Context, history []operation) linearizability.Finding {
		var keys, checked int
		var disagreement string

		both := func(ops []operation, f *findings) {
			keys++
			before := len(f.found)
			own(ops, f)
			if f.unclear != "" || len(ops) > confirmedMax {
				return
			}
			verdict := linearizability.Pass
			if len(f.found) > before {
				verdict = linearizability.Fail
			}

			budget := int64(len(ops)) * int64(stepsPerOperation+stepsPerHistory/len(history))
			effective, reads := effectiveOn(ops, f)
			byPorcupine := askPorcupine(ctx, effective, model(reads), budget)
			if byPorcupine == linearizability.Undecided {
				return
			}

			checked++
			if byPorcupine != verdict {
				disagreement = fmt.Sprintf("%s: the checkers disagree, so one has a bug: porcupine says %s, and raftlab's own checker says %s",
					ops[0].Key, byPorcupine, verdict)
			}
		}

		f := perKey(name, both, "read").Check(ctx, history)
		if disagreement != "" {
			f = linearizability.Finding{Verdict: linearizability.Undecided, Reason: disagreement, Examined: f.Examined}
		}
		f.ByPorcupine = checked
		f.ByOwnSearch = keys - checked
		f.CheckedBy = fmt.Sprintf("%d of %s checked by porcupine", checked, count(keys, "key"))
		f.Examined += "; " + f.CheckedBy
		return f
	}}
}

// askPorcupine returns porcupine's verdict, unless it needs more calls of the model than the budget has.
func askPorcupine(ctx context.Context, ops []operation, model porcupine.Model, budget int64) linearizability.Verdict {
	history := make([]porcupine.Operation, len(ops))
	for i, op := range ops {
		history[i] = porcupine.Operation{Input: op, Call: int64(op.Call), Return: int64(op.Return)}
	}

	step := model.Step
	model.Step = func(state, input, output any) (bool, any) {
		budget--
		if budget < 0 || ctx.Err() != nil {
			return false, state // the search ends soon if each step is refused
		}
		return step(state, input, output)
	}

	switch {
	case porcupine.CheckOperations(model, history):
		return linearizability.Pass
	case budget < 0 || ctx.Err() != nil:
		return linearizability.Undecided
	}
	return linearizability.Fail
}

// readResults has the elements that each read returned, by the id of the read.
type readResults map[int64][]string

// effectiveOn returns the operations that took effect on a list or set. Elements are unique and never leave. So an addition of unknown
// outcome has happened if a read shows its element, and otherwise explains nothing.
func effectiveOn(ops []operation, f *findings) (effective []operation, reads readResults) {
	reads = readResults{}
	firstRead := map[string]*operation{}
	for i := range ops {
		read := &ops[i]
		if read.Kind != "read" || read.Outcome != linearizability.OK {
			continue
		}
		reads[read.ID], _ = elementsOf(read, f) // the own checker has read them too
		for _, element := range reads[read.ID] {
			if firstRead[element] == nil {
				firstRead[element] = read
			}
		}
	}

	for _, op := range ops {
		unknown := op.Outcome != linearizability.OK && op.Outcome != linearizability.Failed
		if unknown && op.Kind != "read" && firstRead[op.Value] != nil {
			op.Outcome = linearizability.OK
			op.Return = max(op.Call, firstRead[op.Value].Return)
		}
		if op.Outcome == linearizability.OK {
			effective = append(effective, op)
		}
	}
	return effective, reads
}

// listModel has the length of the list as its state. The longest read gives the elements, since a list only grows.
func listModel(reads readResults) porcupine.Model {
	var longest []string
	for _, elements := range reads {
		if len(elements) > len(longest) || len(elements) == len(longest) && slices.Compare(elements, longest) < 0 {
			longest = elements
		}
	}

	return porcupine.Model{
		Init: func() any { return 0 },
		Step: func(state, input, _ any) (bool, any) {
			length, op := state.(int), input.(operation)
			if op.Kind == "read" {
				return length <= len(longest) && slices.Equal(reads[op.ID], longest[:length]), length
			}
			return length >= len(longest) || longest[length] == op.Value, length + 1
		},
	}
}

// grownSet is a set with one element more than the set before it.
type grownSet struct {
	before  *grownSet
	element string
	size    int
}

func setModel(reads readResults) porcupine.Model {
	for _, elements := range reads {
		slices.Sort(elements)
	}

	return porcupine.Model{
		Init: func() any { return &grownSet{} },
		Step: func(state, input, _ any) (bool, any) {
			set, op := state.(*grownSet), input.(operation)
			if op.Kind != "read" {
				return true, &grownSet{set, op.Value, set.size + 1}
			}

			elements := reads[op.ID]
			same := len(elements) == set.size
			for rest := set; same && rest.size > 0; rest = rest.before {
				_, same = slices.BinarySearch(elements, rest.element)
			}
			return same, set
		},
		// Porcupine compares only states after the same operations (cacheContains in its checker.go), and additions commute.
		Equal: func(_, _ any) bool { return true },
	}
}
