package record

import (
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// This file works out which optional guarantees a store needs to stay available under some faults. During a partial partition, for
// example, it needs PreVote.

// NeededDuring is Needed for faults that are in force together.
func NeededDuring(faults ...fault.Record) []liveness.Promise {
	return Needed(sets.Map(faults, EffectOf))
}

// Needed returns the promises without which a store need not serve while these effects are in force together.
func Needed(effects []Effect) (promises []liveness.Promise) {
	var lost fault.Effect
	var members []string
	for _, e := range effects {
		lost = lost.And(e.Lost)
		members = sets.Union(members, e.Members())
		if e.Fault != nil && e.Fault.Fault.Kind.Type().Impact.Cut == nil { // cuts count together
			promises = sets.Union(promises, liveness.NamedBy(e.Fault.Fault))
		}
		if e.Span != nil {
			promises = sets.Union(promises, ofSpan(*e.Span))
		}
	}
	return append(ofLinks(lost.Cut, sets.Except(members, lost.Down)), promises...)
}

func ofSpan(s chain.Span) (promises []liveness.Promise) {
	if len(s.Fast) > 0 {
		promises = append(promises, liveness.FastClocks)
	}
	if len(s.BadDisks) > 0 {
		promises = append(promises, liveness.BadDisks)
	}
	if len(s.Removed) > 0 {
		promises = append(promises, liveness.RemovedNodes)
	}
	return promises
}

// ofLinks returns the guarantees that asymmetric or partial partitions require. It returns none for a clean partition into separate
// groups.
func ofLinks(cut []control.Link, running []string) (promises []liveness.Promise) {
	links := fault.Effect{Cut: cut}
	for _, l := range cut {
		bridges := func(node string) bool {
			return liveness.Connects(links, l.From, node) && liveness.Connects(links, node, l.To)
		}
		switch {
		case !slices.Contains(running, l.From) || !slices.Contains(running, l.To):
		case !slices.Contains(cut, control.Link{From: l.To, To: l.From}):
			promises = sets.With(promises, liveness.AsymmetricPartitions)
		case slices.ContainsFunc(running, bridges):
			promises = sets.With(promises, liveness.PartialPartitions)
		}
	}
	return promises
}
