package jit

import (
	"cmp"
	"math"
	"slices"
)

// sweep goes through the returns of a history.
type sweep struct {
	*history
	*meter
	width   int   // the number of configurations that it keeps
	thrifty bool  // it spends a write of unknown outcome only if no configuration can do without
	exact   bool  // it ends when it loses a configuration
	scarce  int32 // the value that an operation did not find at the last dead end, or noValue

	position
	checkpoints []position
	expansion
}

const noValue = -1

// position is the state of a sweep between two returns.
type position struct {
	called, returned   int
	reads, puts, swaps openOps // refusals count as reads
	configs            []config
	lossy              bool // a configuration was lost that no other one beats, so a dead end proves nothing
}

// openOps are operations that were called and have not returned.
type openOps struct {
	list  []int32 // in the order of their returns
	slots slots
}

func newSweep(h *history, m *meter) *sweep {
	s := &sweep{history: h, meter: m, scarce: noValue}
	for _, open := range []*openOps{&s.reads, &s.puts, &s.swaps} {
		open.slots = make(slots, h.words)
	}
	none := make([]int32, len(h.pools))
	s.configs = []config{{putAt: math.MinInt64, done: make(slots, h.words), spent: &spending{all: none, early: none}}}
	s.checkpoints = []position{s.position.clone()}
	s.marks = make([]valueMarks, len(h.values))
	return s
}

func (p position) clone() position {
	for _, open := range []*openOps{&p.reads, &p.puts, &p.swaps} {
		open.list, open.slots = slices.Clone(open.list), slices.Clone(open.slots)
	}
	p.configs = slices.Clone(p.configs)
	for i := range p.configs {
		p.configs[i].done = slices.Clone(p.configs[i].done)
	}
	return p
}

// rewind goes back to a position at which at most the given number of operations have returned.
func (s *sweep) rewind(returned int) {
	for s.checkpoints[len(s.checkpoints)-1].returned > max(0, returned) {
		s.checkpoints = s.checkpoints[:len(s.checkpoints)-1]
	}
	s.position = s.checkpoints[len(s.checkpoints)-1].clone()
}

// runTo reports whether a configuration is left after the given number of returns.
func (s *sweep) runTo(goal int) bool {
	const checkpointDistance = 64
	for s.returned < goal {
		sinceCheckpoint := s.returned - s.checkpoints[len(s.checkpoints)-1].returned
		if !s.exact && sinceCheckpoint >= max(checkpointDistance, len(s.configs)) {
			s.checkpoints = append(s.checkpoints, s.position.clone())
		}

		due := s.returns[s.returned]
		for s.called < len(s.ops) && s.ops[s.called].Call <= s.ops[due].Return {
			s.call(int32(s.called))
			s.called++
		}
		s.complete(due)
		if len(s.configs) == 0 || s.exact && s.lossy || s.exhausted() {
			return false
		}
		s.returned++
	}
	return true
}

func (s *sweep) openLike(op *certain) *openOps {
	switch op.Kind {
	case Put:
		return &s.puts
	case Swap:
		return &s.swaps
	default:
		return &s.reads
	}
}

// accepts reports whether a read, a refusal or a swap can take effect while the register has the value.
func (op *Operation) accepts(value int32) bool { return (op.Expect == value) != (op.Kind == Refusal) }

func (s *sweep) call(i int32) {
	op := &s.ops[i]
	open := s.openLike(op)
	open.list = s.insertByReturn(open.list, i)
	open.slots.add(op.slot)

	if op.writes() {
		return
	}
	for c := range s.configs {
		if op.accepts(s.configs[c].value) {
			s.configs[c].done.add(op.slot)
		}
	}
}

// complete replaces the configurations by those in which an operation that returns has taken effect.
func (s *sweep) complete(due int32) {
	op := &s.ops[due]
	s.steps += int64(len(s.configs))
	if slices.ContainsFunc(s.configs, func(c config) bool { return !c.done.has(op.slot) }) {
		s.expand(due)
		s.keepBest()
	}

	for c := range s.configs {
		s.configs[c].done.remove(op.slot)
	}
	open := s.openLike(op)
	open.list = slices.Delete(open.list, 0, 1)
	open.slots.remove(op.slot)
}

// keepBest makes the most promising results of an expansion the configurations of the sweep.
func (s *sweep) keepBest() {
	best := slices.DeleteFunc(s.results, func(n int32) bool { return s.nodes[n].beaten })
	if len(best) > s.width {
		for _, n := range best {
			s.nodes[n].rating = int32(s.promise(&s.nodes[n].config))
		}
		slices.SortFunc(best, func(a, b int32) int {
			x, y := &s.nodes[a], &s.nodes[b]
			return cmp.Or(cmp.Compare(y.rating, x.rating), cmp.Compare(y.putAt, x.putAt), cmp.Compare(a, b))
		})
		best, s.lossy = best[:s.width], true
	}

	s.configs = s.configs[:0]
	for _, n := range best {
		c := s.nodes[n].config
		c.last = s.moves(n)
		s.configs = append(s.configs, c)
	}
}
