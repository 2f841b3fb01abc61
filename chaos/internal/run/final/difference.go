package final

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// This file finds out how replicas differ whose hashes have already failed the run. It only adds to the explanation, so it asks each
// node once, and gives up at any error.

// firstDifference describes the first key in which the replicas differ. It is empty if the lab cannot read their copies.
func (r *Reader) firstDifference(ctx context.Context, keys []string) string {
	if !r.Observer.Diverged() {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, r.Pace.Bounds().Converge)
	defer cancel()

	nodes := r.checkedNodes()
	if lister, lists := harness.Capability[control.CopyLister](r.Observer.System); lists {
		return r.listedDifference(ctx, lister, nodes)
	}
	if !r.canPeek() {
		return ""
	}

	clients, err := r.dialAll(nodes)
	defer closeAll(clients)
	if err != nil {
		return ""
	}
	_, differ, _ := r.unequalCopies(ctx, nodes, clients, keys)
	return differ
}

// listedDifference lists the data of each replica, and describes the first difference between two replicas at the same log index.
func (r *Reader) listedDifference(ctx context.Context, lister control.CopyLister, nodes []string) string {
	firsts := map[uint64]replica{}
	equal := 0
	for _, node := range nodes {
		endpoint, err := r.Observer.Cluster.Endpoint(ctx, node)
		if err != nil {
			continue
		}
		listed, err := lister.ListCopy(ctx, endpoint)
		if err != nil {
			continue
		}

		first, isKnown := firsts[listed.Index]
		if !isKnown {
			firsts[listed.Index] = replica{node, listed}
			continue
		}
		if differ := first.difference(replica{node, listed}); differ != "" {
			return differ
		}
		equal++
	}

	if equal == len(nodes)-1 {
		return "no key differed, so the difference is in the results of earlier entries, or in state that no listing shows"
	}
	return ""
}

// replica is the copy of one node.
type replica struct {
	node string
	control.Copy
}

// difference describes the first field of the first key that differs, or nothing.
func (a replica) difference(b replica) string {
	for _, key := range namesOf(a.Keys, b.Keys) {
		switch {
		case a.Keys[key] == nil:
			return fmt.Sprintf("%s has key %s, but %s does not", b.node, key, a.node)
		case b.Keys[key] == nil:
			return fmt.Sprintf("%s has key %s, but %s does not", a.node, key, b.node)
		}

		for _, field := range namesOf(a.Keys[key], b.Keys[key]) {
			own := cmp.Or(a.Keys[key][field], "none")
			other := cmp.Or(b.Keys[key][field], "none")
			if own != other {
				return fmt.Sprintf("key %s differs in field %s: %s has %.60s, %s has %.60s", key, field, a.node, own, b.node, other)
			}
		}
	}
	return ""
}

// namesOf returns the sorted keys of both maps.
func namesOf[V any](a, b map[string]V) []string {
	all := maps.Collect(maps.All(a))
	maps.Copy(all, b)
	return slices.Sorted(maps.Keys(all))
}
