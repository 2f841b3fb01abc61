package race

import "raftlab/linearizability/internal/leaves"

// witness notices a model that modifies a state which it has returned before, for example by an append to a shared slice.
//
// Porcupine forbids this, but often gets away with it, because it seldom returns to an old state. The search by levels does all the time.
// The witness keeps digests of all early states and of a sample of the later ones. That sample is thin if the states are large, so it
// also keeps a digest of the tails of every state, which an append would overwrite.
type witness struct {
	whole, tails digests
	maySort      bool // the model may sort a state, which changes its tail
}

// note may keep a state.
func (w *witness) note(state any) {
	if w.whole.isDue(ofStates) {
		w.whole.keep(state, leaves.Backward)
	}
	if !w.maySort {
		w.tails.keep(state, leaves.Tails)
	}
}

// leaves returns how many it has read. A tail of one leaf, read twice, is part of the work of a step, and does not count.
func (w *witness) leaves() int { return w.whole.leaves + max(0, w.tails.leaves-2*w.tails.kept) }

func (w *witness) sawChange() bool { return w.whole.sawChange || w.tails.sawChange }

// isIntact reports whether all states that it has kept are as they were.
func (w *witness) isIntact() bool {
	for i := range w.whole.recent {
		w.whole.compare(i, leaves.Backward)
		w.tails.compare(i, leaves.Tails)
	}
	return !w.sawChange()
}

// digests are those of recent states. Each is compared when it makes room for another.
type digests struct {
	reader
	recent [256]struct {
		state  any
		digest uint64
	}
	kept      int
	sawChange bool
}

func (d *digests) keep(state any, part walk) {
	oldest := d.kept % len(d.recent)
	d.compare(oldest, part)
	d.recent[oldest].state = state
	d.recent[oldest].digest = d.digest(state, part)
	d.kept++
}

func (d *digests) compare(i int, part walk) {
	d.sawChange = d.sawChange || d.digest(d.recent[i].state, part) != d.recent[i].digest
}

// walk visits some leaves of a state.
type walk func(state any, visit func(leaves.Leaf) bool)

// reader makes digests, and counts the leaves that it reads for them. A long text counts as several.
type reader struct{ leaves, offered int }

const bytesPerLeaf = 256

// sample has a number of leaves at first, and then one for each few states.
type sample struct{ firstLeaves, statesPerLeaf int }

var (
	ofStates = sample{firstLeaves: 8192, statesPerLeaf: 4}
	ofPairs  = sample{firstLeaves: 1024, statesPerLeaf: 16} // a loose Equal shows at each write
)

// isDue counts a state, and reports whether it belongs to the sample.
func (r *reader) isDue(s sample) bool {
	r.offered++
	return r.leaves <= s.firstLeaves+r.offered/s.statesPerLeaf
}

// digest ignores the order within a slice, because a model may sort its states to compare them, as etcd's does.
func (r *reader) digest(state any, part walk) (sum uint64) {
	part(state, func(l leaves.Leaf) bool {
		r.leaves += 1 + len(l.Text)/bytesPerLeaf
		sum += l.Hash()
		return true
	})
	return sum
}

// skeptic notices an Equal that ignores a part of the states, such as the length of a log or a counter of writes.
//
// Porcupine compares only states that follow the same operations, in which such a part is the same. The search by levels also compares
// a state with the next one, and would take a write for a read.
type skeptic struct {
	reader
	sawDifference bool
}

// agrees reports whether two states that Equal accepts are the same. It reads a sample of the pairs, and all after the first difference.
func (s *skeptic) agrees(a, b any) bool {
	if !s.sawDifference && !s.isDue(ofPairs) {
		return true
	}

	isSame := s.digest(a, leaves.Backward) == s.digest(b, leaves.Backward)
	s.sawDifference = s.sawDifference || !isSame
	return isSame
}
