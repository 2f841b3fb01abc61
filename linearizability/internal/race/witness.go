package race

import "raftlab/linearizability/internal/leaves"

// witness notices a model that modifies a state which it has returned before, for example by an append to a shared slice.
//
// Porcupine forbids this, but often gets away with it, because it seldom returns to an old state. The search by levels does all the time.
// The witness keeps digests of all early states and of a sample of the later ones, and compares each when it makes room for another.
type witness struct {
	recent [256]struct {
		state  any
		digest uint64
	}
	offered, kept int
	leaves        int // that it has read
	sawChange     bool
}

// The witness reads this many leaves at first, and then one for each few states.
const (
	firstLeaves   = 8192
	statesPerLeaf = 4
)

// note may keep a state.
func (w *witness) note(state any) {
	w.offered++
	if w.leaves > firstLeaves+w.offered/statesPerLeaf {
		return
	}

	oldest := &w.recent[w.kept%len(w.recent)]
	w.sawChange = w.sawChange || w.digest(oldest.state) != oldest.digest
	oldest.state = state
	oldest.digest = w.digest(state)
	w.kept++
}

// isIntact reports whether all states that it has kept are as they were.
func (w *witness) isIntact() bool {
	for _, kept := range w.recent {
		w.sawChange = w.sawChange || w.digest(kept.state) != kept.digest
	}
	return !w.sawChange
}

// digest ignores the order within a slice, because a model may sort its states to compare them, as etcd's does.
func (w *witness) digest(state any) (sum uint64) {
	leaves.Backward(state, func(l leaves.Leaf) bool {
		w.leaves++
		sum += l.Hash()
		return true
	})
	return sum
}
