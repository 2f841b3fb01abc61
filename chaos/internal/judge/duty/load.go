package duty

import (
	"slices"
	"time"

	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/linearizability"
)

type operation = linearizability.Operation

// Load is a list of the operations of clients, in the order of their ends.
type Load []*operation

func loadOf(history []operation) (l Load) {
	ops := loadgen.LoadByReturn(history)
	for i := range ops {
		l = append(l, &ops[i])
	}
	return l
}

// EndOf returns the time of the reply, or of the call if there was none.
func EndOf(op *operation) time.Duration { return max(op.Call, op.Return) }

// Only returns the wanted operations.
func (l Load) Only(wanted func(*operation) bool) Load {
	return slices.DeleteFunc(slices.Clone(l), func(op *operation) bool { return !wanted(op) })
}

// End returns the end of the last operation, or zero.
func (l Load) End() time.Duration {
	if len(l) == 0 {
		return 0
	}
	return EndOf(l[len(l)-1])
}

// Succeeded reports whether an operation began and succeeded within a time.
func (l Load) Succeeded(during control.Interval) bool {
	return slices.ContainsFunc(l, func(op *operation) bool {
		return op.Outcome == linearizability.OK && op.Call >= during.From && op.Return <= during.To
	})
}

// During returns the time from the first call to the last end.
func (l Load) During() control.Interval { return control.Interval{From: l[0].Call, To: l.End()} }

// Nodes returns the nodes that have received the operations.
func (l Load) Nodes() (nodes []string) {
	for _, op := range l {
		if !slices.Contains(nodes, op.Node) {
			nodes = append(nodes, op.Node)
		}
	}
	return nodes
}

// Listened reports whether an operation is a successful watch or stale read. These need no quorum, so they show neither progress nor a
// stall.
func Listened(op linearizability.Operation) bool {
	return op.Outcome == linearizability.OK && liveness.NeedsNoMajority(&op)
}
