package chain

import (
	"cmp"
	"slices"

	"raftlab/internal/sets"
)

// view says who is who: which nodes exist, which is the leader, and which node each name in a plan stands for.
// Any part that learns of a new leader or a new node updates it.
type view struct {
	nodes  group           // all, whether they run or not
	leader string          // the latest that the chain has seen
	named  map[Word]string // by a letter, TheNewNode or TheFormer; valid for one round
}

// except returns all nodes but some.
func (v *view) except(some ...string) group { return without(v.nodes, some...) }

// newNode returns the node that the step start has started in this round, if any.
func (v *view) newNode() string { return v.named[TheNewNode] }

// assignLetters begins a round: it calls the leader a, and these followers b to e.
func (v *view) assignLetters(followers group) {
	v.named = map[Word]string{}
	voters := slices.Insert(followers, 0, v.leader)
	for n := range min(len(voters), len(letters)) {
		v.named[letters[n]] = voters[n]
	}
}

// letterOf returns the first letter that stands for a node, if any.
func (v *view) letterOf(node string) Word {
	return cmp.Or(sets.Filter(letters, func(letter Word) bool { return v.named[letter] == node })...)
}

// adopt takes over the nodes that the cluster has now, if some are new, and returns those. The first inherits the names of the nodes
// that are gone.
func (v *view) adopt(now group) (newcomers group) {
	newcomers = without(now, v.nodes...)
	if len(newcomers) == 0 {
		return nil
	}

	for name, node := range v.named {
		if !now.has(node) {
			v.named[name] = newcomers[0]
		}
	}
	v.nodes = now
	return newcomers
}
