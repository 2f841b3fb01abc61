package search

import "slices"

// An order of the writes consists of runs: an overwrite and the updates that build on it. A run can wait until one of its operations is due.
// It then begins either now, after some more updates of the current run, or it hides, as a whole, just before the last overwrite. So one
// level needs at most one overwrite. A model without overwrites has a single run.

// stage says what a configuration may still do within its level.
type stage uint8

const (
	arrived   stage = iota // anything
	oldRun                 // updates, or an overwrite that is not hidden
	newRun                 // updates
	hiddenRun              // updates that were open at the last overwrite
)

// attempt is a group of moves. The search makes the attempts of a configuration one at a time, because the first is usually enough.
type attempt uint8

const (
	withDue attempt = iota
	withRequired
	withOptional
	exhausted
)

// policy decides which configurations the search follows first, and never the verdict. Each attempt costs 1. The numbers are tuned to the
// histories of the benchmark.
type policy struct {
	readWorth, optionalCost int32
	attemptsPerArrival      int
}

var (
	// With overwrites, a wrong choice is soon overwritten, and what counts is to have writes left.
	withOverwrites = policy{readWorth: 2, optionalCost: 9, attemptsPerArrival: 16}
	// Without them, a wrong choice lasts, and what counts is that a read confirms the order.
	withoutOverwrites = policy{readWorth: 30, optionalCost: 16, attemptsPerArrival: 2}
	// If each optional write fills a gap, it brings the due operation closer.
	withGaps = policy{readWorth: 30, optionalCost: -16, attemptsPerArrival: 2}
)

const (
	updateWorth = 5 // if the next overwrite may remove the state that the update needs
	writeCost   = 1
	// An update that is not due costs more, the later it returns.
	earlyCostMin, earlyCostMax = 4, 32
)

func (c *config) promise() int32 { return c.rating - c.levelCost }

// expand makes the next attempt of a configuration at the cursor.
func (s *search) expand(c *config) {
	due := s.ops[s.level]
	switch c.attempt {
	case withDue:
		s.tryDue(c, due)
	case withRequired:
		s.tryRequired(c, Update, c.continued())
		if due.kind != Overwrite {
			s.beginRuns(c, func(st stage) { s.tryRequired(c, Overwrite, st) })
		}
	case withOptional:
		s.tryOptional(c, Update, c.continued())
		if due.kind != Overwrite {
			s.beginRuns(c, func(st stage) { s.tryOptional(c, Overwrite, st) })
		}
	}

	c.attempt++
	c.levelCost++
	switch {
	case c.attempt == withOptional && len(s.pools) == 0:
		c.attempt = exhausted
	case c.attempt == withOptional:
		c.levelCost += s.optionalCost
	}
}

// continued returns the stage after an update.
func (c *config) continued() stage { return max(c.stage, oldRun) }

// beginRuns calls begin with each stage that an overwrite can lead to.
func (s *search) beginRuns(c *config, begin func(stage)) {
	if c.stage == arrived && s.ops[s.level].opensAt <= c.overwrittenAt {
		begin(hiddenRun)
	}
	if c.stage <= oldRun {
		begin(newRun)
	}
}

// instant returns the level at which a write after the configuration takes effect.
func (s *search) instant(c *config, st stage) int32 {
	if st == hiddenRun {
		return c.overwrittenAt
	}
	return s.level
}

// canTake reports whether an open operation can take effect at a level.
func (s *search) canTake(c *config, op, level int32) bool {
	return s.ops[op].opensAt <= level && !c.done.has(s.ops[op].slot)
}

func (s *search) tryDue(c *config, due required) {
	switch {
	case due.kind == Overwrite:
		s.beginRuns(c, func(st stage) { s.try(c, source(s.level), st) })
	case s.hasOverwrites:
		if due.kind == Update && !c.done.has(due.slot) {
			s.try(c, source(s.level), c.continued())
		}
	default:
		hasPassed := c.stage != arrived && s.wasIdle(c, due) // an earlier configuration of this level has
		s.noteIdle(c)
		if s.wasIdle(c, due) && !hasPassed {
			s.draftFrom(c, oldRun).done.add(due.slot)
			s.settle()
		} else if due.kind == Update && !s.wasIdle(c, due) {
			s.try(c, source(s.level), oldRun)
		}
	}
}

// noteIdle marks the open updates that leave the state of a configuration as it is. Such an update may have taken effect here, but it is
// no read: it may also be needed later, to change another state. The mark keeps both ways open, so the search need not choose.
func (s *search) noteIdle(c *config) {
	for _, op := range s.open[Update] {
		update := s.ops[op]
		if update.class != 0 || s.wasIdle(c, update) { // the rule for a class does not allow for marks
			continue
		}
		if s.ask(c, source(op)).isIdle {
			c.done.add(update.slot + s.idleOffset)
			c.last = &move{before: c.last, source: source(op)}
			c.rating += s.readWorth
		}
	}
}

func (s *search) wasIdle(c *config, op required) bool {
	return op.kind == Update && !s.hasOverwrites && c.done.has(op.slot+s.idleOffset)
}

// tryRequired tries each open write of a kind that tryDue has not tried.
func (s *search) tryRequired(c *config, kind Kind, st stage) {
	open := s.open[kind]
	for k, op := range open {
		isTried := op == s.level && !s.wasIdle(c, s.ops[op])
		if isTried || !s.canTake(c, op, s.instant(c, st)) {
			continue
		}
		if !s.hasBetter(c, open[:k], s.ops[op].class, st, s.ops[op].opensAt <= c.overwrittenAt) {
			s.try(c, source(op), st)
		}
	}
}

// tryOptional tries a write from each pool of a kind.
func (s *search) tryOptional(c *config, kind Kind, st stage) {
	spent := c.spent.all
	if st == hiddenRun {
		spent = c.spent.early
	}
	for n := range s.pools {
		p := &s.pools[n]
		if p.opensAt[0] > s.level {
			return // and so do all later pools
		}
		if p.kind == kind && p.has(spent[n], s.instant(c, st)) && !s.hasBetter(c, s.open[kind], p.class, st, false) {
			s.try(c, ^source(n), st)
		}
	}
}

// hasBetter reports whether one of the writes that return sooner can replace a write of the class. One that can still hide does not replace
// one that cannot, because a hidden run may need it.
func (s *search) hasBetter(c *config, sooner []int32, class int32, st stage, canHide bool) bool {
	return class != 0 && slices.ContainsFunc(sooner, func(op int32) bool {
		if s.ops[op].class != class || !s.canTake(c, op, s.instant(c, st)) {
			return false
		}
		return st != oldRun || canHide || s.ops[op].opensAt > c.overwrittenAt
	})
}

// try adds the configuration in which a write follows c, and all reads that accept its state follow the write.
func (s *search) try(c *config, write source, st stage) {
	a := s.ask(c, write)
	_, kind := s.describe(write)
	isUselessIfIdle := write < 0 && kind == Update || write >= 0 && s.wasIdle(c, s.ops[write])
	if !a.ok || isUselessIfIdle && a.isIdle {
		return
	}

	d := s.draftFrom(c, st)
	d.state = a.next
	d.stateID = a.to
	at := s.instant(c, st)
	switch {
	case kind == Overwrite && st == hiddenRun:
		d.visible = c.state
	case kind == Overwrite:
		d.overwrittenAt = at
		d.spent = d.spent.afterOverwrite()
	}

	switch {
	case write < 0:
		d.spent = d.spent.with(int32(^write), &s.pools[^write], d.overwrittenAt, at)
		s.hasSpent = true
		s.take(write, -s.optionalCost)
	case kind == Update && s.hasOverwrites:
		s.take(write, updateWorth)
	case write != source(s.level) && kind == Update:
		s.take(write, -min(earlyCostMin+int32(write)-s.level, earlyCostMax))
	default:
		s.take(write, -writeCost)
	}
	if write >= 0 && !s.hasOverwrites {
		d.done.add(s.ops[write].slot + s.idleOffset)
	}
	s.takeReads(s.open[Read], at)
	s.settle()
}

// draftFrom makes the draft a copy of c, at a stage.
func (s *search) draftFrom(c *config, st stage) *config {
	s.draft = config{
		state: c.state, stateID: c.stateID, visible: c.visible, done: append(s.draft.done[:0], c.done...), spent: c.spent, last: c.last,
		overwrittenAt: c.overwrittenAt, rating: c.rating, levelCost: c.levelCost + 1, stage: st,
	}
	if c.attempt == withOptional { // the rating of the move has this cost
		s.draft.levelCost -= s.optionalCost
	}
	s.moves = s.moves[:0]
	s.hasSpent = false
	return &s.draft
}

// take adds a move to the draft.
func (s *search) take(op source, worth int32) {
	if op >= 0 {
		s.draft.done.add(s.ops[op].slot)
	}
	s.draft.rating += worth
	s.moves = append(s.moves, move{source: op, hidden: s.draft.stage == hiddenRun})
}

// takeReads adds the reads among the operations that are open at a level and accept the state of the draft.
func (s *search) takeReads(ops []int32, level int32) {
	for _, op := range ops {
		if s.ops[op].kind != Read || !s.canTake(&s.draft, op, level) {
			continue
		}
		ok, _ := s.step(s.draft.state, source(op))
		if ok {
			s.take(source(op), s.readWorth)
		}
	}
}

// keepMoves links the new moves to those of the draft.
func (s *search) keepMoves() {
	for _, m := range s.moves {
		m.before = s.draft.last
		s.draft.last = new(m)
	}
	s.moves = s.moves[:0]
}

// settle admits the draft at the first level whose due operation has not taken effect. A hidden run may also go on after that operation.
func (s *search) settle() {
	d := &s.draft
	at := s.level
	isPast := d.done.has(s.ops[at].slot)
	if !isPast || d.stage == hiddenRun {
		isNew := s.admit(at)
		if !isPast || !isNew {
			return
		}
		d.state = d.visible
		d.visible = nil
	}

	d.stage = arrived
	d.levelCost = 0
	for d.done.has(s.ops[at].slot) {
		d.done.remove(s.ops[at].slot)
		if s.ops[at].kind == Update {
			d.done.remove(s.ops[at].slot + s.idleOffset)
		}
		at++
		if int(at) == len(s.ops) {
			s.keepMoves()
			s.best = d.last
			s.furthest = at
			return
		}
		s.takeReads(s.opening(at), at)
	}
	if s.admit(at) {
		s.arrivals++
	}
}
