// Package flat names faults for display, so that the console, the report and the checks all describe a fault in the same words.
//
//	for _, f := range timeline.Listed {
//		fmt.Println(flat.Name(f), flat.Targets(f), flat.End(f))
//	}
//
// It works on the flat lists of a record.Timeline, in which each fault of a plan has its own entry. Start with [Name].
package flat

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
)

// End returns when the heal of a fault was complete. A killed node is down until then.
func End(f fault.Record) time.Duration { return max(f.To, f.HealedAt) }

// Name is like fault.Record.Name, but in the words of the reader. It calls the command of a plan by what it asks for, such as "remove n4".
func Name(f fault.Record) string {
	if f.Fault.Plan().HasStorm() {
		return "random faults"
	}

	name := command(f.Place.Word)
	switch {
	case name != "":
		return name + " " + strings.Join(f.Nodes, " ")
	case f.Fault.Kind == fault.Add:
		return "add " + humanize.Count(int(f.Fault.Value("count")), "new node")
	}
	return humanize.Fault(f.Name())
}

// Targets returns the nodes that a fault is about. The fault add probes all old nodes, but is about the new ones.
func Targets(f fault.Record) []string {
	if f.Fault.Kind == fault.Add && !f.IsPart() {
		return slices.Sorted(maps.Keys(f.Joined))
	}
	return f.Nodes
}

// command returns what a word of a plan asks for, or nothing if it does not change the members.
func command(word chain.Word) string {
	switch {
	case chain.Removals.Has(word), word == chain.RemoveTwo:
		return "remove"
	case word == chain.Add, word == chain.Start, word == chain.Learner:
		return string(word)
	}
	return ""
}

// Kind returns the first word of Name.
func Kind(f fault.Record) string {
	kind, _, _ := strings.Cut(Name(f), " ")
	return kind
}

// PlannedKinds returns the kinds that the faults of a chain will have in the timeline.
func PlannedKinds(f fault.Fault) (kinds []string) {
	for _, part := range f.Planned() {
		if part.Kind != fault.Leave && part.Kind != fault.Replace { // these stand for all commands
			kinds = sets.With(kinds, humanize.Fault(string(part.Kind)))
		}
	}
	for _, step := range f.Plan().Actions() {
		switch {
		case step.NamesType():
			kinds = sets.With(kinds, humanize.Fault(string(step.Does)))
		case command(step.Does) != "":
			kinds = sets.With(kinds, command(step.Does))
		}
	}
	return kinds
}

// After returns a prefix such as "after fault #2 (partition leader), " for the reason of a failure. With more than four faults it gives
// only their numbers, so that the failure itself still fits on the line.
func After(faults []fault.Record) string {
	const namedMax = 4
	var names []string
	for _, f := range faults {
		name := fmt.Sprintf("#%d", f.Number)
		if len(faults) <= namedMax {
			name += " (" + Name(f) + ")"
		}
		names = append(names, name)
	}
	switch len(names) {
	case 0:
		return ""
	case 1:
		return "after fault " + names[0] + ", "
	}
	last := len(names) - 1
	return "after faults " + humanize.List(names[:last]) + " and " + names[last] + ", "
}
