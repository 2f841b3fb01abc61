package chain

import (
	"math/rand/v2"
	"reflect"
	"slices"

	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// group is a list of node names. Its order matters, because a seed must reproduce the run. No function here changes its arguments.
type group []string

func (g group) has(node string) bool { return slices.Contains(g, node) }

// among returns the nodes of g that are also in other.
func (g group) among(other group) group { return sets.Intersect(g, other) }

func without(nodes group, some ...string) group {
	return sets.Filter(nodes, func(node string) bool { return !slices.Contains(some, node) })
}

// with returns the nodes with this one at the end.
func with(nodes group, node string) group { return append(without(nodes, node), node) }

func shuffled(random *rand.Rand, nodes group) group {
	nodes = slices.Clone(nodes)
	random.Shuffle(len(nodes), reflect.Swapper(nodes))
	return nodes
}

// linkSet selects links. A link is one direction between two nodes.
type linkSet func(control.Link) bool

func anyLink(control.Link) bool { return true }

func noLink(control.Link) bool { return false }

// between selects the links from any of the senders to any of the receivers.
func between(senders, receivers group) linkSet {
	return func(l control.Link) bool { return senders.has(l.From) && receivers.has(l.To) }
}

// within selects the links inside a group.
func within(nodes group) linkSet { return between(nodes, nodes) }

// touching selects the links from or to any of the nodes.
func touching(nodes ...string) linkSet {
	return func(l control.Link) bool { return slices.Contains(nodes, l.From) || slices.Contains(nodes, l.To) }
}
