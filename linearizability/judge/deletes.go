package judge

import (
	"cmp"
	"slices"
	"sort"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// An idle delete has succeeded without a position, which means that it found no key. So it is a read, and the key must have been absent
// at one of the positions that the feed can have had while the delete was open.

// holding is a position at which a key certainly had the value of a change.
type holding struct {
	mark
	change *change
}

// stretch has the positions above `after`, up to `last`.
type stretch struct{ after, last calls.Number }

// joined returns the stretches in order, with those that touch each other as one.
func joined(stretches []stretch) (list []stretch) {
	slices.SortFunc(stretches, func(a, b stretch) int { return cmp.Compare(a.after, b.after) })
	for _, s := range stretches {
		if n := len(list); n > 0 && s.after <= list[n-1].last {
			list[n-1].last = max(list[n-1].last, s.last)
		} else {
			list = append(list, s)
		}
	}
	return list
}

// inside reports whether the stretch is a part of one of the joined stretches.
func (s stretch) inside(list []stretch) bool {
	i := sort.Search(len(list), func(i int) bool { return list[i].last >= s.last })
	return i < len(list) && list[i].after <= s.after
}

func (c *change) idle() bool { return c.op.Outcome == linearizability.OK && c.op.Got == nil }

// life is the evidence for the existence of one key.
type life struct {
	holdings []holding                // by position
	until    map[*change]calls.Number // the last position at which the key had the value of the change
	deletes  []*entry                 // by position
	unplaced *operation               // the first delete that may have taken effect at a position which is not known
}

// checkIdleDeletes finds idle deletes whose key existed all the time. The states and the streams must have been checked.
func (f *feed) checkIdleDeletes() {
	reached, behind := slices.Clone(f.claims), slices.Clone(f.presents)
	for _, position := range f.positions {
		e := f.entries[position]
		reached = append(reached, mark{e.witness, position})
		if e.change != nil {
			behind = append(behind, mark{e.change.op, position - 1})
		}
	}
	from, to, streamed, lives := rising(reached), newCeilings(behind), joined(f.streamed), f.lives()
	for _, c := range f.changes {
		if !c.idle() {
			continue
		}
		for _, key := range c.Keys() {
			h := lives[key].throughout(c.op, from.before(c.op).position, to.after(c.op), streamed)
			if h == nil {
				continue
			}
			f.add("ignored-delete", c.op, []*operation{h.op}, "a delete was ignored: %s found no key, although %s shows %s at position %d, "+
				"and no other delete can have removed it", brief(c.op), brief(h.op), calls.Changes{key: h.change.Changes[key]}, h.position)
			break
		}
	}
}

// lives collects the evidence for each key that a client has changed.
func (f *feed) lives() map[string]*life {
	// A system may not tell the position of any delete. Its streams show this, and each of its deletes may then have had an effect.
	untold := slices.ContainsFunc(f.positions, func(p calls.Number) bool { return f.entries[p].change == nil }) &&
		!slices.ContainsFunc(f.changes, func(c *change) bool { return c.entry != nil && len(c.Changes) == 1 && c.Changes[c.Keys()[0]] == nil })
	lives := map[string]*life{}
	for _, c := range f.changes {
		for key, value := range c.Changes {
			if lives[key] == nil {
				lives[key] = &life{holdings: f.held[key], until: map[*change]calls.Number{}}
			}
			if value == nil && c.entry == nil && c.op.Outcome != linearizability.Failed && (untold || !c.idle()) {
				lives[key].unplaced = cmp.Or(lives[key].unplaced, c.op)
			}
		}
	}
	for key, l := range lives {
		for _, position := range f.onKey[key] {
			if e := f.entries[position]; e.changes()[key] == nil {
				l.deletes = append(l.deletes, e)
			} else {
				l.holdings = append(l.holdings, holding{mark{e.witness, position}, e.change})
			}
		}
		slices.SortStableFunc(l.holdings, func(a, b holding) int { return cmp.Compare(a.position, b.position) })
		for _, h := range l.holdings {
			l.until[h.change] = h.position
		}
	}
	return lives
}

// throughout returns the proof that the key existed while the delete was open, or nil. The feed was then between the two positions.
func (l *life) throughout(idle *operation, from, to calls.Number, streamed []stretch) *holding {
	i := sort.Search(len(l.holdings), func(i int) bool { return l.holdings[i].position > from })
	if i == 0 {
		return nil
	}
	h := &l.holdings[i-1]
	unseen := stretch{l.until[h.change], to} // only here can another delete have removed the value
	if unseen.after >= unseen.last {
		return h
	}
	i = sort.Search(len(l.deletes), func(i int) bool { return l.deletes[i].position > unseen.after })
	if i < len(l.deletes) && l.deletes[i].position <= to {
		return nil
	}
	if l.unplaced != nil && !idle.Before(l.unplaced) && !unseen.inside(streamed) {
		return nil
	}
	return h
}
