// Package flat lists the faults of a run as its reader sees them: one list, in which a chain is replaced by the faults that it has
// injected. The counts of the console and of the page, and all charts, read this list.
package flat

import (
	"strings"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/chain"
)

// Faults is like fault.Injections, but keeps the order of the records, and the lines that the lab has skipped.
func Faults(records []fault.Record) (all []fault.Record) {
	for _, r := range records {
		if r.Chain == nil && len(r.Parts) == 0 {
			all = append(all, r)
		} else {
			all = append(all, fault.Injections(r)...)
		}
	}
	return all
}

// Count returns how many faults have evidence, and how many there are.
func Count(records []fault.Record) (verified, all int) {
	faults := Faults(records)
	for _, f := range faults {
		if f.Evidence.Outcome == fault.Verified {
			verified++
		}
	}
	return verified, len(faults)
}

// End returns when the heal of a fault was complete. A killed node is down until then.
func End(f fault.Record) time.Duration { return max(f.To, f.HealedAt) }

// Name is like fault.Record.Name, but calls the command of a plan by what it asks for, such as "remove n4".
func Name(f fault.Record) string {
	nodes := strings.Join(f.Nodes, " ")
	word := f.Place.Word

	switch {
	case chain.Removals.Has(word):
		return "remove " + nodes
	case word == chain.Add, word == chain.Start, word == chain.Learner:
		return string(word) + " " + nodes
	}
	return f.Name()
}

// Kind returns the first word of Name.
func Kind(f fault.Record) string {
	kind, _, _ := strings.Cut(Name(f), " ")
	return kind
}
