package judge

import (
	"raftlab/linearizability"
)

// idKey checks that each successful call returned an id of its own.
func idKey(ops []linearizability.Operation, f *findings) {
	first := map[string]*linearizability.Operation{}
	for i := range ops {
		op := &ops[i]
		switch {
		case op.Outcome != linearizability.OK:
		case op.Got == nil:
			f.add("missing-id", op, nil, "%s, but generate must return an id", op.Says())
		case first[*op.Got] != nil:
			f.add("duplicate-id", op, nil, "%s, and %s too, but ids must be unique", first[*op.Got].Says(), op.Says())
		default:
			first[*op.Got] = op
		}
	}
}
