package liveness

import (
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/harness/suggest"
)

// Promise names a situation in which the plain Raft of the paper need not serve, although a majority is connected.
type Promise string

const (
	PartialPartitions    Promise = "partial-partitions"
	AsymmetricPartitions Promise = "asymmetric-partitions"
	FastClocks           Promise = "fast-clocks"
	BadDisks             Promise = "bad-disks"
	RemovedNodes         Promise = "removed-nodes"
)

// Promises lists all of them.
var Promises = []Promise{PartialPartitions, AsymmetricPartitions, FastClocks, BadDisks, RemovedNodes}

// The sections are those of Ongaro's thesis.
var promiseTexts = map[Promise]struct{ situation, remedy string }{
	PartialPartitions:    {"during a partial partition", "use PreVote and CheckQuorum (thesis §9.6, §6.2)"},
	AsymmetricPartitions: {"during an asymmetric partition", "use PreVote and CheckQuorum (thesis §9.6, §6.2)"},
	FastClocks:           {"beside a wrong clock", "use PreVote, and refuse votes while a leader is heard (thesis §9.6)"},
	BadDisks:             {"beside a hung, full or failing disk", "let a node step down or exit if it cannot write"},
	RemovedNodes:         {"beside a removed node that still ran", "refuse votes while a leader is heard (thesis §4.2.3)"},
}

// Situation is a phrase such as "during a partial partition".
func (p Promise) Situation() string { return promiseTexts[p].situation }

// Remedy says how a store can keep the promise.
func (p Promise) Remedy() string { return promiseTexts[p].remedy }

// Parse returns the promises in lists whose words are separated by commas or spaces. The word "all" stands for each.
func Parse(lists ...string) (promises []Promise, err error) {
	for word := range strings.FieldsSeq(strings.ReplaceAll(strings.Join(lists, " "), ",", " ")) {
		switch {
		case word == "all":
			promises = fault.Union(promises, Promises)
		case slices.Contains(Promises, Promise(word)):
			promises = fault.Union(promises, []Promise{Promise(word)})
		default:
			known := humanize.Strings(Promises)
			return nil, fmt.Errorf("%q is not known; %s", word, suggest.Hint(word, known, "use "+humanize.List(known)+", or all"))
		}
	}
	return promises, nil
}

// NamedBy returns the promises that a user asks for who names these faults. The steps of a chain name none.
func NamedBy(faults ...fault.Fault) (promises []Promise) {
	for _, f := range faults {
		named := ofNodes(f.Kind)
		switch {
		case f.Kind == fault.OneWay:
			named = []Promise{AsymmetricPartitions}
		case f.Kind == fault.Bridge, f.Kind == fault.Ring, f.Kind == fault.Partition && f.Params["from"] != "":
			named = []Promise{PartialPartitions}
		}
		promises = fault.Union(promises, named)
	}
	return promises
}

// Needed returns the promises without which a store need not serve while these faults are in force together.
func Needed(faults []fault.Record) (promises []Promise) {
	var lost fault.Effect
	var members []string
	for _, f := range faults {
		lost = lost.And(f.Effect)
		members = fault.Union(members, f.Members)
		promises = fault.Union(promises, ofNodes(f.Fault.Kind))

		span, _ := SpanOf(f)
		if len(span.Fast) > 0 {
			promises = fault.Union(promises, []Promise{FastClocks})
		}
		if len(span.BadDisks) > 0 {
			promises = fault.Union(promises, []Promise{BadDisks})
		}
		if len(span.Removed) > 0 {
			promises = fault.Union(promises, []Promise{RemovedNodes})
		}
	}
	return append(ofLinks(lost.Cut, fault.Except(members, lost.Down)), promises...)
}

func ofNodes(kind fault.Kind) []Promise {
	impact := kind.Type().Impact
	switch {
	case impact.Timers:
		return []Promise{FastClocks}
	case impact.Nodes == fault.Blocked, kind == fault.DiskFilled, kind == fault.DiskError:
		return []Promise{BadDisks}
	case impact.Nodes == fault.Removed:
		return []Promise{RemovedNodes}
	}
	return nil
}

// ofLinks returns nothing if the cuts divide the running nodes into groups that hear nothing of each other.
func ofLinks(cut []harness.Link, running []string) (promises []Promise) {
	links := fault.Effect{Cut: cut}
	for _, l := range cut {
		bridges := func(node string) bool { return Connects(links, l.From, node) && Connects(links, node, l.To) }
		switch {
		case !slices.Contains(running, l.From) || !slices.Contains(running, l.To):
		case !slices.Contains(cut, harness.Link{From: l.To, To: l.From}):
			promises = fault.Union(promises, []Promise{AsymmetricPartitions})
		case slices.ContainsFunc(running, bridges):
			promises = fault.Union(promises, []Promise{PartialPartitions})
		}
	}
	return promises
}

// Connects reports whether two different nodes work, and hear each other.
func Connects(lost fault.Effect, a, b string) bool {
	pair := []string{a, b}
	return !lost.Loses(a, pair) && !lost.Loses(b, pair)
}
