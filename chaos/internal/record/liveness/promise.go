package liveness

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/promise"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// Promise names a situation in which the plain Raft of the paper need not serve, although a majority is connected.
type Promise string

const (
	PartialPartitions    Promise = promise.PartialPartitions
	AsymmetricPartitions Promise = promise.AsymmetricPartitions
	FastClocks           Promise = promise.FastClocks
	BadDisks             Promise = promise.BadDisks
	RemovedNodes         Promise = promise.RemovedNodes
)

// Promises lists all of them.
var Promises = []Promise{PartialPartitions, AsymmetricPartitions, FastClocks, BadDisks, RemovedNodes}

// The sections are those of Ongaro's thesis.
var promiseTexts = map[Promise]struct{ situation, remedy string }{
	PartialPartitions:    {"during a partial partition", "use PreVote and CheckQuorum (thesis §9.6, §6.2)"},
	AsymmetricPartitions: {"during an asymmetric partition", "use PreVote and CheckQuorum (thesis §9.6, §6.2)"},
	FastClocks:           {"with a skewed clock", "use PreVote, and reject vote requests while the leader is alive (thesis §9.6)"},
	BadDisks:             {"with a hung, full or failing disk", "have a node step down or exit when it cannot write"},
	RemovedNodes:         {"with a removed node still running", "reject vote requests while the leader is alive (thesis §4.2.3)"},
}

// Situation is a phrase such as "during a partial partition".
func (p Promise) Situation() string { return promiseTexts[p].situation }

// Remedy says how a store can keep the promise.
func (p Promise) Remedy() string { return promiseTexts[p].remedy }

// Parse returns the promises in lists whose words are separated by commas or spaces. See promise.ExtrasNamed for the words.
func Parse(lists ...string) (promises []Promise, err error) {
	for word := range strings.FieldsSeq(strings.ReplaceAll(strings.Join(lists, " "), ",", " ")) {
		err = promise.Check(word, "all", "none")
		if err != nil {
			return nil, err
		}
		promises = withNames(promises, promise.ExtrasNamed(word))
	}
	return promises, nil
}

// NamedBy returns the promises that a user asks for who names these faults. The steps of a chain name none.
func NamedBy(faults ...fault.Fault) (promises []Promise) {
	for _, f := range faults {
		promises = withNames(promises, promise.ExtrasFor(f))
	}
	return promises
}

// NeededDuring is Needed for faults that are in force together.
func NeededDuring(faults ...fault.Record) []Promise {
	var effects []record.Effect
	for _, f := range faults {
		effects = append(effects, record.EffectOf(f))
	}
	return Needed(effects)
}

// Needed returns the promises without which a store need not serve while these effects are in force together.
func Needed(effects []record.Effect) (promises []Promise) {
	var lost fault.Effect
	var members []string
	for _, e := range effects {
		lost = lost.And(e.Lost)
		members = sets.Union(members, e.Members())
		if e.Fault != nil && e.Fault.Fault.Kind.Type().Impact.Cut == nil { // cuts count together
			promises = withNames(promises, promise.ExtrasFor(e.Fault.Fault))
		}
		if e.Span != nil {
			promises = sets.Union(promises, ofSpan(*e.Span))
		}
	}
	return append(ofLinks(lost.Cut, sets.Except(members, lost.Down)), promises...)
}

func ofSpan(s chain.Span) (promises []Promise) {
	if len(s.Fast) > 0 {
		promises = append(promises, FastClocks)
	}
	if len(s.BadDisks) > 0 {
		promises = append(promises, BadDisks)
	}
	if len(s.Removed) > 0 {
		promises = append(promises, RemovedNodes)
	}
	return promises
}

func withNames(promises []Promise, names []string) []Promise {
	for _, name := range names {
		promises = sets.Union(promises, []Promise{Promise(name)})
	}
	return promises
}

// ofLinks returns nothing if the cuts divide the running nodes into groups that hear nothing of each other.
func ofLinks(cut []control.Link, running []string) (promises []Promise) {
	links := fault.Effect{Cut: cut}
	for _, l := range cut {
		bridges := func(node string) bool { return Connects(links, l.From, node) && Connects(links, node, l.To) }
		switch {
		case !slices.Contains(running, l.From) || !slices.Contains(running, l.To):
		case !slices.Contains(cut, control.Link{From: l.To, To: l.From}):
			promises = sets.Union(promises, []Promise{AsymmetricPartitions})
		case slices.ContainsFunc(running, bridges):
			promises = sets.Union(promises, []Promise{PartialPartitions})
		}
	}
	return promises
}

// Connects reports whether two different nodes work, and hear each other.
func Connects(lost fault.Effect, a, b string) bool {
	pair := []string{a, b}
	return !lost.Loses(a, pair) && !lost.Loses(b, pair)
}
