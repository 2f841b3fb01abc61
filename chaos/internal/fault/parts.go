package fault

import (
	"time"

	"raftlab/chaos/internal/fault/chain"
)

// IsPart reports whether a chain has injected the fault.
func (r Record) IsPart() bool { return r.Place.Round > 0 }

// IsCommand reports whether a chain has asked the store to execute the fault, so that the store may refuse it.
func (r Record) IsCommand() bool { return isCommand(r.Place.Word) }

// PartAt begins the record of the fault that an event of this chain stands for, if there is one. The rounds count from 1.
func (r Record) PartAt(round int, e chain.Event, nodes []string) (part Record, isFault bool) {
	f, isFault := r.Fault.faultOf(chain.Step{Does: e.What})
	f.Target = Named(nodes)

	return Record{
		Number: r.Number, Fault: f, Text: f.String(), Nodes: nodes, Place: chain.Place{Round: round, Word: e.What},
		From: e.At, InForce: e.At, To: e.At + 1, Evidence: Evidence{Says: e.String()},
	}, isFault
}

// RemovesNodes reports whether the targets were to leave the cluster. In a chain, the commands that add them have the same type.
func (r Record) RemovesNodes() bool {
	if r.IsCommand() {
		return chain.Removals.Has(r.Place.Word)
	}
	return r.Fault.Kind == Leave || r.Fault.Kind.Type().Impact.Members == Leaves
}

// EndOfRound returns when the heal of a round of a chain was over. The rounds count from 1.
func (r Record) EndOfRound(round int) time.Duration {
	if round < len(r.Chain.Rounds) {
		return r.Chain.Rounds[round].From
	}
	return max(r.To, r.HealedAt)
}
