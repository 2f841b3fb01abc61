package liveness

import (
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record/promise"
	"raftlab/internal/sets"
)

// Promise is an optional guarantee of availability, in a situation where plain Raft may stall although a majority is connected.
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

// NamedBy returns the optional guarantees that a user implies by scheduling these faults explicitly. The steps of a plan imply none.
func NamedBy(faults ...fault.Fault) (promises []Promise) {
	for _, f := range faults {
		promises = withNames(promises, promise.ExtrasFor(f))
	}
	return promises
}

func withNames(promises []Promise, names []string) []Promise {
	for _, name := range names {
		promises = sets.With(promises, Promise(name))
	}
	return promises
}

// Connects reports whether two different nodes work, and hear each other.
func Connects(lost fault.Effect, a, b string) bool {
	pair := []string{a, b}
	return !lost.Loses(a, pair) && !lost.Loses(b, pair)
}
