package swarm

import (
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness/suggest"
)

// Exceptions lists what a system does not promise. Each word is the name of a promise, a type of faults, or a ListedFault.
type Exceptions []string

// Availability is the promise that a majority of the nodes serves clients in time. It excludes no fault.
const Availability = "availability"

const majorityRestarts = "majority-restarts"

// promises says which faults a system must survive only because of a promise. `nodes` is the size of the cluster.
var promises = []struct {
	name  string
	needs func(f fault.Fault, nodes int) bool
}{
	{"durability", ofKind(fault.PowerCut, fault.PowerOff)},
	{"restarts", func(f fault.Fault, _ int) bool { return restarts(f) }},
	{majorityRestarts, func(f fault.Fault, nodes int) bool {
		return restarts(f) && (nodes <= 2 || f.Kind != fault.Rolling && f.Kind != fault.Upgrade && slices.Contains([]fault.Target{fault.All, fault.Majority, fault.Half}, f.Target))
	}},
	{"damaged-files", ofKind(fault.BitFlip, fault.CutTail, fault.OldCopy)},
	{"disk-errors", ofKind(fault.DiskError, fault.DiskFull, fault.DiskFilled)},
	{"clocks", ofKind(fault.ClockJump, fault.ClockRate, fault.ClockSkew)},
	{Availability, ofKind()},
}

func ofKind(kinds ...fault.Kind) func(fault.Fault, int) bool {
	return func(f fault.Fault, _ int) bool { return slices.Contains(kinds, f.Kind) }
}

// restarts reports whether a node may lose its memory.
func restarts(f fault.Fault) bool {
	impact := f.Kind.Type().Impact
	return impact.Nodes == fault.Ended || impact.Nodes == fault.Restarting || impact.Later
}

// Promises returns the names of the promises.
func Promises() (names []string) {
	for _, p := range promises {
		names = append(names, p.name)
	}
	return names
}

// ParseExceptions parses words that are separated by commas.
func ParseExceptions(list string) (e Exceptions, err error) {
	if list == "" {
		return nil, nil
	}
	known := slices.Concat(Promises(), humanize.Strings(fault.Kinds()), listedNames())
	for word := range strings.SplitSeq(list, ",") {
		if word = strings.TrimSpace(word); !slices.Contains(known, word) {
			return nil, fmt.Errorf("%q is not a promise; %s", word, suggest.Hint(word, known, "use "+humanize.List(Promises())+", or a type of faults"))
		}
		e = append(e, word)
	}
	return e, nil
}

// excludes returns the word because of which the system cannot be blamed for a failure under the fault, or an empty string.
func (e Exceptions) excludes(f fault.Fault, nodes int) string {
	parts := f.Planned()
	for _, p := range promises {
		needs := func(part fault.Fault) bool { return p.needs(part, nodes) }
		if slices.Contains(e, p.name) && slices.ContainsFunc(parts, needs) {
			return p.name
		}
	}
	if e.excludesTogether(parts) {
		return majorityRestarts
	}

	for _, part := range append(parts, f) {
		if slices.Contains(e, string(part.Kind)) {
			return "to survive " + string(part.Kind)
		}
	}
	return ""
}

// excludesTogether reports whether faults that wait for no recovery may restart different nodes, although the system does not promise that.
func (e Exceptions) excludesTogether(faults []fault.Fault) bool {
	restarting := where(faults, restarts)
	if !slices.Contains(e, majorityRestarts) || len(restarting) < 2 {
		return false
	}

	first := restarting[0].Target
	return slices.ContainsFunc(restarting[1:], func(f fault.Fault) bool {
		return f.Target != fault.Same && (f.Target != first || first.Names() == nil)
	})
}

// PromiseOf returns the promise that only some systems make, and that the faults of a finding rely on, or an empty string.
func PromiseOf(faults []fault.Fault, nodes int) string {
	for _, p := range promises {
		needs := func(part fault.Fault) bool { return p.needs(part, nodes) }
		if p.name != "restarts" && p.name != majorityRestarts && slices.ContainsFunc(faults, needs) {
			return p.name
		}
	}
	return ""
}
