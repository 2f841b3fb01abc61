package linearizability

import (
	"cmp"
	"context"
	"slices"

	"github.com/anishathalye/porcupine"
)

// orderUnique orders the writes of a key whose values are unique, without a search (Gibbons and Korach, "Testing shared
// memories", 1997). The verdict is Undecided if a value is written twice, if ctx ends, or if the refused cas leave more
// possibilities than the widest sweep follows.
func orderUnique(ctx context.Context, ops []porcupine.Operation, values int) (Verdict, []placed) {
	c, verdict := newChains(ops, values)
	if verdict != Pass {
		return verdict, nil
	}
	slices.SortFunc(c.all, func(a, b chain) int { return cmp.Compare(a.latest, b.latest) })
	slices.SortFunc(c.absent, func(a, b span) int { return cmp.Compare(a.ret, b.ret) })
	for _, width := range []int{4, 128} {
		s := sweep{chains: c, width: width}
		switch last, ok := s.run(ctx); {
		case ok:
			return Pass, s.timeline(last)
		case !s.narrowed:
			return Fail, nil
		}
	}
	return Undecided, nil
}

// sweep goes through time and lets each write take effect as late as possible: at its own deadline, when a read needs the key
// to be absent, or when a refused cas needs the current value to be gone. A chain can also hide in the instant before the last
// write, where no other operation notices it.
//
// Reads, puts, deletes and successful cas leave no choice that matters. Refused cas do, so the sweep follows several plans, and drops
// each plan that another one beats in every respect. It keeps at most `width` plans, and so its time is linear.
type sweep struct {
	*chains
	width    int
	narrowed bool // the sweep dropped a plan that no other plan beats, so a dead end proves nothing

	now         int64
	plans, next []plan
	open        [2][]*chain // the chains of puts, and the deletes, that are called and not yet due
	spares      []*chain    // the optional puts that are past their `latest`, in this order
}

// plan is what the future needs to know about one order of the writes so far.
type plan struct {
	written  int64    // when the last chain began
	settled  int64    // no write can take effect earlier
	expiry   int64    // a write must take effect until then
	absentAt int64    // the last time at which the key was absent; `never` if it is absent now
	early    []*chain // the open chains that have taken effect; shared between plans
	deletes  int      // how many deletes of unknown outcome have taken effect
	spares   int      // how many of sweep.spares have taken effect
	last     *move
}

// move is one decision of a plan.
type move struct {
	before *move
	chain  *chain // nil for the next delete of unknown outcome, or for the next of sweep.spares
	at     int64
	delete bool
	hidden bool // the chain takes effect just before the last chain that is not hidden
}

// run returns the last move of a plan that explains all operations, if it finds one.
func (s *sweep) run(ctx context.Context) (*move, bool) {
	called := make([]*chain, len(s.all))
	for i := range s.all {
		called[i] = &s.all[i]
	}
	slices.SortFunc(called, func(a, b *chain) int { return cmp.Compare(a.earliest, b.earliest) })
	s.now, s.plans = dawn, []plan{{written: dawn, settled: dawn, expiry: never, absentAt: never}}
	due, absent := s.all, s.absent
	for round := 0; len(s.plans) > 0; round++ {
		if round%1024 == 0 && ctx.Err() != nil {
			s.narrowed = true
			break
		}
		at := never
		if len(due) > 0 {
			at = due[0].latest
		}
		reading := len(absent) > 0 && absent[0].ret < at
		if reading {
			at = absent[0].ret
		}
		for ; len(called) > 0 && called[0].earliest <= at; called = called[1:] {
			open := s.openLike(called[0])
			called[0].slot, *open = int32(len(*open)), append(*open, called[0])
		}
		s.advance(at)
		switch {
		case reading:
			s.each(func(p plan) { s.readAbsent(p, absent[0].call) })
			absent = absent[1:]
		case len(due) > 0:
			s.close(&due[0])
			due = due[1:]
		case len(s.plans) > 0:
			return s.plans[0].last, true
		}
	}
	return nil, false
}

func (s *sweep) openLike(ch *chain) *[]*chain {
	if ch.value == 0 {
		return &s.open[1]
	}
	return &s.open[0]
}

// each replaces the plans by those that proceed passes to keep.
func (s *sweep) each(proceed func(plan)) {
	s.next = s.next[:0]
	for _, p := range s.plans {
		proceed(p)
	}
	s.plans, s.next = s.next, s.plans
}

// keep adds a plan, unless another plan beats it. If there is no room, the plan with the fewest writes in reserve is dropped.
func (s *sweep) keep(p plan) {
	for i := range s.next {
		if s.beats(&s.next[i], &p) {
			return
		}
	}
	s.next = append(slices.DeleteFunc(s.next, func(q plan) bool { return s.beats(&p, &q) }), p)
	if len(s.next) > s.width {
		slices.SortStableFunc(s.next, func(a, b plan) int {
			return cmp.Or(cmp.Compare(max(a.settled, s.now), max(b.settled, s.now)), cmp.Compare(a.deletes, b.deletes), cmp.Compare(a.spares, b.spares),
				cmp.Compare(len(a.early), len(b.early)), cmp.Compare(b.absentAt, a.absentAt), cmp.Compare(b.expiry, a.expiry))
		})
		s.next, s.narrowed = s.next[:s.width], true
	}
}

// beats reports whether plan a can continue in every way in which plan b can. A delete in reserve can do the job of a spare put.
func (s *sweep) beats(a, b *plan) bool {
	if a.written < b.written || a.settled > max(b.settled, s.now) || a.expiry < b.expiry || a.absentAt < b.absentAt ||
		a.deletes > b.deletes || a.deletes+a.spares > b.deletes+b.spares {
		return false
	}
	for _, ch := range a.early {
		if !slices.Contains(b.early, ch) {
			return false
		}
	}
	for _, ch := range b.early {
		if ch.settled > a.written && !slices.Contains(a.early, ch) {
			return false // plan a still has to place the chain, and cannot hide it
		}
	}
	return true
}

// close lets a chain take effect in each plan in which it has not yet, because its time is up.
func (s *sweep) close(ch *chain) {
	open := s.openLike(ch)
	last := (*open)[len(*open)-1]
	last.slot, (*open)[ch.slot] = ch.slot, last
	*open = (*open)[:len(*open)-1]
	if ch.optional {
		s.spares = append(s.spares, ch)
	}
	s.each(func(p plan) {
		if i := slices.Index(p.early, ch); i >= 0 {
			if p.early = slices.Concat(p.early[:i], p.early[i+1:]); ch.optional {
				p.spares++
			}
			s.keep(p)
			return
		}
		if ch.optional {
			s.keep(p)
			return
		}
		if p.settled <= s.now {
			s.write(p, move{chain: ch, at: s.now, delete: ch.value == 0})
		}
		if ch.settled <= p.written {
			s.hide(p, move{chain: ch, delete: ch.value == 0})
		}
	})
}

// write continues a plan with a write that replaces the current value.
func (s *sweep) write(p plan, m move) {
	p.written, p.settled, p.expiry, p.absentAt = m.at, m.at, never, min(p.absentAt, m.at)
	switch {
	case m.delete:
		p.absentAt = never
	case m.chain != nil:
		var ok bool
		if p.expiry, ok = s.chains.run(m.chain, m.at, nil); !ok {
			return
		}
		p.settled = m.chain.settled
	}
	m.before, p.last = p.last, &m
	s.keep(p)
}

// hide continues a plan with a write in the instant before its last write.
func (s *sweep) hide(p plan, m move) {
	if m.delete {
		p.absentAt = max(p.absentAt, p.written)
	}
	m.before, m.at, m.hidden, p.last = p.last, p.written, true, &m
	s.keep(p)
}

// readAbsent makes sure that the key is absent at some time between the call of a read and now.
func (s *sweep) readAbsent(p plan, call int64) {
	switch {
	case p.absentAt >= call:
		s.keep(p)
	case p.settled <= s.now:
		if m, ok := s.takeDelete(&p, s.now); ok {
			s.write(p, m)
		}
	case call <= p.written:
		if m, ok := s.takeDelete(&p, p.written); ok {
			s.hide(p, m)
		}
	}
}

// takeDelete uses up a delete that can take effect at the given time. It takes the one that is due first.
func (s *sweep) takeDelete(p *plan, at int64) (move, bool) {
	var first *chain
	for _, d := range s.open[1] {
		if d.earliest <= at && (first == nil || d.latest < first.latest) && !slices.Contains(p.early, d) {
			first = d
		}
	}
	switch {
	case first != nil:
		*p = p.using(first)
	case p.deletes < len(s.deletes) && s.ops[s.deletes[p.deletes]].Call <= at:
		p.deletes++
	default:
		return move{}, false
	}
	return move{chain: first, at: at, delete: true}, true
}

func (p plan) using(ch *chain) plan {
	p.early = append(slices.Clip(p.early), ch)
	return p
}

// advance moves to the given time. Each plan whose value expires earlier needs a write.
func (s *sweep) advance(to int64) {
	for slices.ContainsFunc(s.plans, func(p plan) bool { return p.expiry < to }) {
		s.each(func(p plan) {
			if p.expiry < to {
				s.replace(p)
			} else {
				s.keep(p)
			}
		})
	}
	s.now = to
}

// replace continues a plan with each write that can replace its value when it expires. Of the chains that leave no duty behind, it
// tries only the one that is due first.
func (s *sweep) replace(p plan) {
	at := p.expiry
	var harmless *chain
	var others []*chain
	for _, ch := range s.open[0] {
		if ch.earliest > at || slices.Contains(p.early, ch) {
			continue
		}
		if expiry, _ := s.chains.run(ch, at, nil); ch.optional || ch.settled > at || expiry != never {
			others = append(others, ch)
		} else if harmless == nil || ch.latest < harmless.latest {
			harmless = ch
		}
	}
	if harmless != nil {
		s.write(p.using(harmless), move{chain: harmless, at: at})
	} else if p.spares < len(s.spares) {
		q := p
		q.spares++
		s.write(q, move{at: at})
	}
	deleting := p
	if m, ok := s.takeDelete(&deleting, at); ok {
		s.write(deleting, m)
	}
	if len(others) > 8*s.width {
		slices.SortFunc(others, func(a, b *chain) int { return cmp.Compare(a.latest, b.latest) })
		others, s.narrowed = others[:8*s.width], true
	}
	for _, ch := range others {
		s.write(p.using(ch), move{chain: ch, at: at})
	}
}

// timeline returns the writes of a finished plan in their order.
func (s *sweep) timeline(last *move) []placed {
	var moves []*move
	taken := map[*chain]bool{}
	for m := last; m != nil; m = m.before {
		if moves = append(moves, m); m.chain != nil && m.chain.optional {
			taken[m.chain] = true
		}
	}
	slices.Reverse(moves)
	for i := 1; i < len(moves); i++ {
		if moves[i].hidden {
			moves[i-1], moves[i] = moves[i], moves[i-1]
		}
	}
	spares, deletes := slices.DeleteFunc(s.spares, func(ch *chain) bool { return taken[ch] }), s.deletes
	line := make([]placed, 0, len(moves))
	for i, m := range moves {
		end := never
		if i+1 < len(moves) {
			end = moves[i+1].at
		}
		switch {
		case m.delete && m.chain == nil:
			line, deletes = append(line, placed{deletes[0], m.at}), deletes[1:]
		case m.delete:
			line = append(line, placed{m.chain.write, m.at})
		case m.chain == nil:
			line, spares = append(line, placed{spares[0].write, m.at}), spares[1:]
		default:
			s.placeChain(&line, m, end)
		}
	}
	return line
}

// placeChain appends the writes of a chain that the next write ends at the time `end`.
func (s *sweep) placeChain(line *[]placed, m *move, end int64) {
	s.chains.run(m.chain, m.at, func(w placed) {
		if w.at < end || w.op == m.chain.write || s.tenures[s.ops[w.op].Input.(*step).value.id].certain {
			*line = append(*line, placed{w.op, min(w.at, end)})
		}
	})
}
