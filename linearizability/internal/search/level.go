package search

import "container/heap"

// config is what the future needs to know about one order of the operations so far.
type config struct {
	state   any
	stateID stateID   // only if there are no overwrites
	visible any       // in a hidden run, the state to go on with after it
	done    slots     // the open operations that have taken effect
	word    [1]uint64 // the memory of a small set
	spent   *spending
	last    *move

	hash    uint64  // only configurations with the same hash can beat each other
	sibling *config // the next one in its bucket

	overwrittenAt int32 // the level of the last overwrite, or -1; operations that were open then can still hide before it
	rating        int32 // the worth of its moves
	levelCost     int32 // the cost of the moves and attempts within its level, including the next attempt
	serial        int32 // breaks ties
	stage         stage
	attempt       attempt // the next one
	beaten        bool
}

// level holds the configurations that wait for the same operation.
type level struct {
	pending queue     // those with an attempt left
	buckets []*config // all that are not beaten, by hash
	count   int32     // of the configurations that were put into the buckets
	bytes   int64
}

// configBytes estimates the memory of a configuration with its moves and its places in a level, without its set and its state.
const configBytes = 200

// admit adds a copy of the draft to a level, unless a configuration there beats it.
func (s *search) admit(at int32) bool {
	l := &s.levels[at]
	d := &s.draft
	d.hash = s.hash(d)
	if int(l.count) >= 2*len(l.buckets) {
		l.grow()
	}

	bucket := l.bucket(d.hash)
	for link := bucket; *link != nil; {
		other := *link
		switch {
		case other.hash != d.hash:
		case s.beats(other, d):
			return false
		case s.beats(d, other):
			other.beaten = true
			*link = other.sibling
			continue
		}
		link = &other.sibling
	}

	s.keepMoves()
	c := new(*d)
	c.done = append(c.word[:0], d.done...)
	c.serial = l.count
	c.sibling = *bucket
	*bucket = c
	l.count++
	heap.Push(&l.pending, c)
	s.pending++

	bytes := int64(configBytes + 8*len(c.done))
	if s.hasSpent {
		bytes += int64(64 + 4*len(s.pools))
	}
	l.bytes += bytes
	s.bytes += bytes
	if at > s.furthest {
		s.furthest = at
		s.best = c.last
	}
	return true
}

func (s *search) hash(c *config) uint64 {
	const odd = 0x9e3779b97f4a7c15
	var hash uint64
	if s.Hash != nil {
		hash = s.Hash(c.state) * odd
	}
	if s.Hash != nil && c.stage == hiddenRun {
		hash = (hash ^ hash>>32 ^ s.Hash(c.visible) + 1) * odd
	}
	for w, done := range c.done {
		hash = (hash ^ hash>>32 ^ done&^s.readSlots[w]&^s.overwriteSlots[w]) * odd
	}
	return hash
}

// beats reports whether a can continue in every way in which b can. An overwrite that only b has done is no burden for a, where it can hide.
func (s *search) beats(a, b *config) bool {
	s.steps++
	isHidden := b.stage == hiddenRun
	if a.stage > b.stage || isHidden && a.stage != hiddenRun || a.overwrittenAt < b.overwrittenAt {
		return false
	}
	for w := range a.done {
		onlyA := a.done[w] &^ b.done[w]
		onlyB := b.done[w] &^ a.done[w]
		if onlyA&^s.readSlots[w] != 0 || onlyB&^s.overwriteSlots[w] != 0 {
			return false
		}
	}
	if !a.spent.atMost(b.spent) {
		return false
	}

	// The two may also differ in reads and idle updates, but the state of `b` would be the same after these.
	followSameOperations := !s.hasOverwrites && b.spent.atMost(a.spent)
	if followSameOperations {
		return s.Equal(a.state, b.state)
	}
	return s.AreInterchangeable(a.state, b.state) && (!isHidden || s.AreInterchangeable(a.visible, b.visible))
}

func (l *level) bucket(hash uint64) **config { return &l.buckets[int(hash>>33)&(len(l.buckets)-1)] }

func (l *level) grow() {
	old := l.buckets
	l.buckets = make([]*config, max(1, 4*len(old)))
	for _, c := range old {
		for c != nil {
			next := c.sibling
			bucket := l.bucket(c.hash)
			c.sibling = *bucket
			*bucket = c
			c = next
		}
	}
}

// forgetBefore frees the levels before the given one.
func (s *search) forgetBefore(end int32) {
	for ; s.first < end; s.first++ {
		l := &s.levels[s.first]
		s.isLossy = s.isLossy || len(l.pending) > 0
		s.pending -= len(l.pending)
		s.bytes -= l.bytes
		*l = level{}
	}
}

// queue is a heap with the most promising configuration first.
type queue []*config

func (q queue) Len() int      { return len(q) }
func (q queue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *queue) Push(c any)   { *q = append(*q, c.(*config)) }

func (q queue) Less(i, j int) bool {
	a, b := q[i], q[j]
	switch {
	case a.promise() != b.promise():
		return a.promise() > b.promise()
	case a.overwrittenAt != b.overwrittenAt:
		return a.overwrittenAt > b.overwrittenAt
	}
	return a.serial < b.serial
}

func (q *queue) Pop() any {
	last := len(*q) - 1
	c := (*q)[last]
	(*q)[last] = nil
	*q = (*q)[:last]
	return c
}
