package scope

import (
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/record/promise"
)

// Exceptions lists what a system does not promise. Each word is the name of a promise, a type of faults, or an applist.Fault.
type Exceptions []string

// OfCluster reads kill as the type crash. For an application, it is one of several listed faults of this type.
func (e Exceptions) OfCluster() (words Exceptions) {
	for _, word := range e {
		kind, _ := fault.KindOf(word) // any other word stays
		words = append(words, string(kind))
	}
	return words
}

// Excludes returns the word because of which the system cannot be blamed for a failure under the fault, or an empty string.
func (e Exceptions) Excludes(f fault.Fault, nodes int) string {
	parts := f.Planned()
	for _, p := range promise.All {
		needs := func(part fault.Fault) bool { return p.Covers(part, nodes) }
		if slices.Contains(e, p.Name) && slices.ContainsFunc(parts, needs) {
			return p.Name
		}
	}
	if f.Kind == fault.Chain && slices.ContainsFunc(parts, e.ExcludesFromPlans) {
		return promise.MajorityRestarts
	}
	for _, action := range f.Plan().Actions() {
		name, relies := promiseOfWord[action.Does]
		if relies && slices.Contains(e, name) {
			return name
		}
	}

	for _, part := range append(parts, f) {
		if slices.Contains(e, string(part.Kind)) {
			return "to survive " + string(part.Kind)
		}
	}
	return ""
}

// promiseOfWord has the words of a plan that rely on a promise which their fault does not show. The heal of a single link is no fault,
// but can leave a partial partition. A removed node lives on, even if the chain later replaces it.
var promiseOfWord = map[chain.Word]string{
	chain.Link: promise.PartialPartitions,

	chain.Expel:       promise.RemovedNodes,
	chain.Remove:      promise.RemovedNodes,
	chain.RemoveTwo:   promise.RemovedNodes,
	chain.RemoveEarly: promise.RemovedNodes,
	chain.Shrink:      promise.RemovedNodes,
}

// ExcludesFromPlans reports whether a fault may cost a node its memory, in a system that must recover from that before the next fault.
// A plan waits for no recovery. A node may exit when its disk is full.
func (e Exceptions) ExcludesFromPlans(f fault.Fault) bool {
	mayEnd := promise.IsRestart(f) || f.Kind.DiskHarm().FailsCalls()
	return mayEnd && slices.Contains(e, promise.MajorityRestarts)
}
