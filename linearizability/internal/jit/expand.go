package jit

// An order of the writes consists of runs: a put and the swaps that build on it. A run can wait until one of its operations returns. It then
// begins either now, after some more swaps of the current run, or it hides, as a whole, just before the last put. So one return needs at most
// one put.

// stage says how far a node has come with the operation that returns.
type stage uint8

const (
	inOldRun    stage = iota // swaps or a put may follow
	inNewRun                 // swaps may follow
	inHiddenRun              // swaps that were called before the last put may follow
	finished                 // the operation has taken effect
)

// nodesPerWidth limits an expansion, for each configuration that the sweep keeps.
const nodesPerWidth = 32

// node is a configuration within an expansion.
type node struct {
	config
	stage   stage
	beaten  bool
	hidden  bool   // the write is in a hidden run
	visible int32  // in a hidden run, the value that the register has after the last put and its swaps
	parent  int32  // the node before the write; -1 if there is none
	write   source // the last one
	sibling int32  // the node before it in its bucket, plus one
	rating  int32
}

// expansion is the search for the ways in which the operation that returns can take effect. Its memory serves all returns.
type expansion struct {
	due     *certain
	nodes   []node
	results []int32 // the finished nodes
	buckets []int32 // the last node with each hash, plus one; only nodes with equal hashes can beat each other
	arena   slots   // has the sets of the nodes
	spare   slots   // has those of the expansion before, which the configurations still use

	usesPools bool
	useful    []int32      // the values from which swaps lead to the value that the operation needs
	marks     []valueMarks // by value
	serial    int64        // the last mark
	usefulAt  int64
}

// valueMarks has the serial numbers under which a value was last marked.
type valueMarks struct{ useful, put int64 }

// expand finds the configurations in which an operation has taken effect: first without the pools, and then with them.
func (s *sweep) expand(due int32) {
	s.due, s.usesPools = &s.ops[due], false
	s.nodes, s.results = s.nodes[:0], s.results[:0]
	s.arena, s.spare = s.spare[:0], s.arena
	size := 16
	for size < 8*len(s.configs) {
		size *= 2
	}
	s.buckets = append(s.buckets[:0], make([]int32, size)...)

	for _, c := range s.configs {
		root := s.push(node{config: c, parent: -1})
		if c.done.has(s.due.slot) {
			root.stage = finished
		}
		s.admit()
	}
	s.explore(source(due))

	switch {
	case len(s.pools) == 0:
	case s.thrifty && len(s.results) > 0:
		s.lossy = true
	default:
		s.usesPools = true
		s.explore(source(due))
	}
}

// explore tries each write after each node, breadth first.
func (s *sweep) explore(due source) {
	s.markUseful()
	for i := int32(0); int(i) < len(s.nodes); i++ {
		n := &s.nodes[i]
		stage, beaten := n.stage, n.beaten
		if stage == finished {
			continue
		}
		if s.full() {
			return
		}

		if n.parent < 0 && s.due.Call <= n.putAt {
			s.beginRun(i, due, inHiddenRun)
		}
		if beaten {
			continue
		}
		if stage == inOldRun {
			s.beginRun(i, due, inNewRun)
		}
		s.continueRun(i)
	}
}

// full reports whether the expansion must end early. It goes on for longer while it has no result.
func (s *sweep) full() bool {
	most := nodesPerWidth * s.width
	isFull := len(s.nodes) > most && (len(s.results) > 0 || len(s.nodes) > 2*most) || s.exhausted()
	s.lossy = s.lossy || isFull
	return isFull
}

// markUseful finds the values with which a new run can begin.
func (s *sweep) markUseful() {
	if s.due.Kind == Put || s.due.Kind == Refusal {
		return
	}
	s.serial++
	s.usefulAt, s.useful = s.serial, s.useful[:0]
	mark := func(value int32) {
		if s.marks[value].useful != s.usefulAt {
			s.marks[value].useful = s.usefulAt
			s.useful = append(s.useful, value)
		}
	}

	mark(s.due.Expect)
	for i := 0; i < len(s.useful); i++ {
		value := s.useful[i]
		s.steps += int64(1 + len(s.swaps.list)/8)
		for _, swap := range s.swaps.list {
			if s.ops[swap].Value == value {
				mark(s.ops[swap].Expect)
			}
		}
		if !s.usesPools {
			continue
		}
		for _, p := range s.values[value].swapsTo {
			if s.pools[p].Call <= s.due.Return {
				mark(s.pools[p].Expect)
			}
		}
	}
}

func (s *sweep) isUseful(value int32) bool {
	return s.due.Kind == Refusal || s.marks[value].useful == s.usefulAt
}

// instant returns the time at which a write after the node takes effect.
func (s *sweep) instant(n *node, st stage) int64 {
	if st == inHiddenRun {
		return n.putAt
	}
	return s.due.Return
}

// beginRun tries each useful put after node i. Of equal puts, it takes the one that returns first.
func (s *sweep) beginRun(i int32, due source, st stage) {
	if s.due.Kind == Put {
		s.apply(i, due, st)
		return
	}

	from := s.nodes[i].config
	at := s.instant(&s.nodes[i], st)
	s.serial++
	s.steps += int64(len(s.puts.list) / 8)
	for _, put := range s.puts.list {
		op := &s.ops[put]
		if s.isUseful(op.Value) && s.marks[op.Value].put != s.serial && op.Call <= at && !from.done.has(op.slot) {
			s.marks[op.Value].put = s.serial
			s.apply(i, source(put), st)
		}
	}
	if !s.usesPools {
		return
	}

	spend := func(pools []int32) {
		for _, p := range pools {
			s.steps++
			if s.marks[s.pools[p].Value].put != s.serial && s.canSpend(&from, p, st) && !s.full() {
				s.apply(i, ^source(p), st)
			}
		}
	}
	if s.due.Kind == Refusal {
		spend(s.putPools)
		return
	}
	for _, value := range s.useful {
		spend(s.values[value].puts)
	}
}

func (s *sweep) canSpend(c *config, p int32, st stage) bool {
	if st == inHiddenRun {
		return s.pools[p].has(c.spent.early[p], c.putAt)
	}
	return s.pools[p].has(c.spent.all[p], s.due.Return)
}

// continueRun tries each swap after node i.
func (s *sweep) continueRun(i int32) {
	from := s.nodes[i]
	at := s.instant(&from, from.stage)
	mustLeadToDue := from.stage != inOldRun && !from.done.has(s.due.slot)

	s.steps += int64(len(s.swaps.list) / 8)
	for k, swap := range s.swaps.list {
		op := &s.ops[swap]
		if op.Expect != from.value || op.Call > at || from.done.has(op.slot) || mustLeadToDue && op != s.due && !s.isUseful(op.Value) {
			continue
		}
		if !s.hasBetterSwap(&from, s.swaps.list[:k], op.Value, op.Call <= from.putAt) {
			s.apply(i, source(swap), from.stage)
		}
	}
	if !s.usesPools {
		return
	}

	for _, p := range s.values[from.value].swapsFrom {
		s.steps++
		value := s.pools[p].Value
		if !s.canSpend(&from.config, p, from.stage) || mustLeadToDue && !s.isUseful(value) {
			continue
		}
		if !s.hasBetterSwap(&from, s.swaps.list, value, false) && !s.full() {
			s.apply(i, ^source(p), from.stage)
		}
	}
}

// hasBetterSwap reports whether one of the swaps that return sooner can write the value after the node. A swap that can still hide is
// no better than one that cannot, because a hidden run may need it.
func (s *sweep) hasBetterSwap(from *node, sooner []int32, value int32, canHide bool) bool {
	at := s.instant(from, from.stage)
	for _, swap := range sooner {
		op := &s.ops[swap]
		isEqual := op.Expect == from.value && op.Value == value && op.Call <= at && !from.done.has(op.slot)
		if isEqual && (from.stage != inOldRun || canHide || op.Call > from.putAt) {
			return true
		}
	}
	return false
}

// apply adds the node in which a write follows node i, and all reads that accept its value follow the write.
func (s *sweep) apply(i int32, w source, st stage) {
	write := s.write(w)
	n := s.push(s.nodes[i])
	at := s.instant(n, st)
	switch {
	case write.Kind == Put && st == inHiddenRun:
		n.visible = n.value
	case write.Kind == Put:
		n.putAt, n.spent = at, n.spent.afterPut()
	}
	n.value, n.stage, n.hidden, n.parent, n.write, n.beaten = write.Value, st, st == inHiddenRun, i, w, false

	if w >= 0 {
		n.done.add(s.ops[w].slot)
	} else {
		s.steps += int64(8 + len(s.pools)/16)
		n.spent = n.spent.with(int32(^w), &s.pools[^w], n.putAt, at)
	}
	s.steps += int64(len(s.reads.list) / 8)
	for _, read := range s.reads.list {
		op := &s.ops[read]
		if op.accepts(n.value) && op.Call <= at {
			n.done.add(op.slot)
		}
	}

	switch {
	case !n.done.has(s.due.slot):
		s.admit()
	case st != inHiddenRun:
		n.stage = finished
		s.admit()
	default:
		s.finishHiddenRun(*n)
	}
}

// finishHiddenRun admits the last node, whose hidden run may go on, and a finished one in which it ends.
func (s *sweep) finishHiddenRun(n node) {
	if s.admit() {
		n.value, n.visible, n.stage = n.visible, 0, finished
		s.push(n)
		s.admit()
	}
}

// push appends a node with its own copy of the set.
func (s *sweep) push(n node) *node {
	s.arena = append(s.arena, n.done...)
	n.done = s.arena[len(s.arena)-s.words:]
	s.nodes = append(s.nodes, n)
	return &s.nodes[len(s.nodes)-1]
}

// admit keeps the last node unless another one at its stage beats it, and marks those that it beats.
func (s *sweep) admit() bool {
	last := len(s.nodes) - 1
	n := &s.nodes[last]
	s.steps += 4
	if n.stage == finished {
		n.done.remove(s.due.slot)
	}

	const odd = 0x9e3779b97f4a7c15
	hash := (uint64(n.value)<<32 ^ uint64(n.visible)<<2 ^ uint64(n.stage)) * odd
	for w, done := range n.done {
		hash = (hash ^ hash>>32 ^ done&s.swaps.slots[w]) * odd
	}
	bucket := &s.buckets[int(hash>>40)&(len(s.buckets)-1)]

	for link := bucket; *link != 0; {
		other := &s.nodes[*link-1]
		s.steps++
		switch {
		case other.stage != n.stage || other.visible != n.visible:
		case s.beats(&other.config, &n.config):
			s.nodes, s.arena = s.nodes[:last], s.arena[:len(s.arena)-s.words]
			return false
		case s.beats(&n.config, &other.config):
			other.beaten, *link = true, other.sibling
			continue
		}
		link = &other.sibling
	}

	n.sibling, *bucket = *bucket, int32(last+1)
	if n.stage == finished {
		s.results = append(s.results, int32(last))
	}
	return true
}

// moves returns the last move of node i.
func (s *sweep) moves(i int32) *move {
	n := &s.nodes[i]
	if n.parent < 0 {
		return n.last
	}
	m := &move{before: s.moves(n.parent), at: s.due.Return, source: n.write, hidden: n.hidden}
	if n.hidden {
		m.at = n.putAt
	}
	return m
}
