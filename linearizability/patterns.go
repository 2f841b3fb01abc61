package linearizability

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"
)

// unfounded finds an operation that saw a value before any operation can have written it.
func (r *valueIndex) unfounded(context.Context) *Explanation {
	sortByReturn(r.readers)
	for _, op := range r.readers {
		v, _ := sawValue(op)
		l := r.byValue[v]
		switch {
		case l != nil && isUnknown(*l.write) && l.write.Kind == CAS && r.byValue[l.write.Expect] == nil:
			return explain(NeverWritten, []*Operation{op, l.write},
				"%s, so %s must have swapped, but no operation on this key ever wrote %s",
				op.Says(), l.write.Name(), show(l.write.Expect))
		case l == nil:
			return explain(NeverWritten, []*Operation{op},
				"%s, but no operation on this key ever wrote %s", op.Says(), show(v))
		case l.write.Outcome == Failed:
			return explain(PhantomFailure, []*Operation{op, l.write},
				"%s although %s had failed%s",
				op.Says(), l.write.Name(), reason(l.write))
		case !mayWrite(l.write):
			return explain(PhantomFailure, []*Operation{op, l.write},
				"%s although %s had been refused and so wrote nothing", op.Says(), l.write.Name())
		case op.Before(l.write):
			return explain(FutureRead, []*Operation{op, l.write},
				"%s %s before %s was even called", op.Says(), op.Gap(l.write), l.write.Name())
		}
	}
	return nil
}

// takenTwice finds two cas that replaced the same value, although each value is written only once.
func (r *valueIndex) takenTwice(context.Context) *Explanation {
	for _, l := range r.values {
		if len(l.taken) < 2 {
			continue
		}
		first, second := l.taken[0], l.taken[1]
		return explain(DoubleSwap, []*Operation{second, first},
			"%s and %s both swapped%s, but %s was written only once, so only one of them can replace it",
			first.Name(), second.Name(), r.seenAll(first, second), show(l.value))
	}
	return nil
}

// For each cas of unknown outcome, seenAll describes an operation that saw the new value. This proves that the cas swapped.
func (r *valueIndex) seenAll(swaps ...*Operation) string {
	text := ""
	for _, op := range swaps {
		if isUnknown(*op) {
			text += fmt.Sprintf(" (%s)", r.byValue[op.Value].seen[0].Says())
		}
	}
	return text
}

// gone finds a read that returned no value, although the key had a value that no delete can have removed.
func (r *valueIndex) gone(ctx context.Context) *Explanation {
	sortByReturn(r.absent)
	for _, get := range r.absent {
		if ctx.Err() != nil {
			return nil
		}
		for i := sort.Search(len(r.values), func(i int) bool { return r.values[i].write.Call >= get.Call }) - 1; i >= 0; i-- {
			l := r.values[i]
			if l.first == nil || !l.first.Before(get) {
				continue
			}
			removed, failed := r.removal(l, get)
			if removed {
				break // the delete that removed this value may also have removed all earlier values
			}
			switch {
			case failed != nil:
				return explain(PhantomFailure, []*Operation{get, failed, l.first},
					"%s although %s %s before it began: only %s can have removed it, and that had failed%s",
					get.Says(), proves(l.first, l.value), l.first.Gap(get), failed.Name(), reason(failed))
			default:
				return explain(LostWrite, []*Operation{get, l.write, l.first},
					"%s although %s %s before it began, and no delete can have removed it",
					get.Says(), proves(l.first, l.value), l.first.Gap(get))
			}
		}
	}
	return nil
}

// removal searches for a delete that may have removed the value before the get returned. If only a failed delete is possible,
// removal returns it as `failed`. A delete that was never sent cannot have removed anything.
func (r *valueIndex) removal(l *valueUse, get *Operation) (removed bool, failed *Operation) {
	for _, d := range slices.Backward(calledUntil(r.deletes, get.Return)) {
		switch {
		case !mayFallBetween(d, l.write, get), d.Outcome == Failed && strings.HasPrefix(d.Error, NothingSent):
		case d.Outcome == Failed:
			failed = cmp.Or(failed, d)
		default:
			return true, nil
		}
	}
	return false, failed
}

// refused finds a cas that was refused although the key certainly had the expected value.
func (r *valueIndex) refused(ctx context.Context) *Explanation {
	sortByReturn(r.refusals)
	for _, cas := range r.refusals {
		if ctx.Err() != nil {
			return nil
		}
		l := r.byValue[cas.Expect]
		if l == nil || l.first == nil || !l.first.Before(cas) {
			continue
		}
		replaced := false
		for _, w := range slices.Backward(calledUntil(r.writes, cas.Return)) {
			if replaced = w != l.write && mayFallBetween(w, l.write, cas); replaced {
				break
			}
		}
		if !replaced {
			return explain(WrongRefusal, []*Operation{cas, l.write, l.first},
				"%s although the key certainly held %s: %s %s before it began, and nothing else was written since",
				cas.Says(), show(l.value), proves(l.first, l.value), l.first.Gap(cas))
		}
	}
	return nil
}

// deletedAndBack finds a value that was seen again after the key was absent. A value that comes back is a violation,
// because no value is written twice.
func (r *valueIndex) deletedAndBack(ctx context.Context) *Explanation {
	var best *Explanation
	var bestAt time.Duration
	var absences []proof
	for _, end := range slices.Concat(r.deletes, r.absent) {
		if end.Outcome == OK {
			absences = append(absences, proof{known: end.Return, called: end.Call})
		}
	}
	index := newProofs(absences)
	for _, l := range r.values {
		if l.first == nil || len(l.seen) == 0 || best != nil && l.first.Return >= bestAt || !index.between(l) || ctx.Err() != nil {
			continue
		}
		for _, ends := range [][]*Operation{r.deletes, r.absent} {
			for _, end := range ends {
				if end.Outcome != OK || !l.first.Before(end) {
					continue
				}
				for _, op := range l.seen {
					if end.Before(op) && (best == nil || op.Return < bestAt) {
						best, bestAt = explain(ResurrectedWrite, []*Operation{op, end, l.first},
							"%s although %s %s before it began, and %s was there before that: %s",
							op.Says(), end.Says(), end.Gap(op), show(l.value), proves(l.first, l.value)), op.Return
					}
				}
			}
		}
	}
	return best
}

// overwrittenAndBack finds a value that was seen after the key certainly had a newer value.
//
// Value v1 is older than value v2 if the key certainly had v1 before an operation that wrote or saw v2 was called. Value v1 is
// also older if a cas replaced v1 with v2.
func (r *valueIndex) overwrittenAndBack(ctx context.Context) *Explanation {
	var best *Explanation
	var bestAt time.Duration
	var held []proof
	for _, l := range r.values {
		if l.first != nil {
			held = append(held, proof{known: l.first.Return, called: max(l.write.Call, l.last.Call), of: l})
		}
	}
	index := newProofs(held)
	for _, old := range r.values {
		if ctx.Err() != nil {
			return best // the search was interrupted, but its result is still a proof
		}
		if old.first == nil || len(old.seen) == 0 || best != nil && old.first.Return >= bestAt {
			continue
		}
		swapped := slices.ContainsFunc(old.taken, func(cas *Operation) bool { return r.byValue[cas.Value].first.Before(old.last) })
		if !swapped && !index.between(old) {
			continue
		}
		for _, newer := range r.values {
			if newer == old || newer.first == nil || !newer.first.Before(old.last) {
				continue
			}
			for _, op := range old.seen {
				if best != nil && op.Return >= bestAt || !newer.first.Before(op) {
					continue
				}
				if later := laterThan(old, newer, op); later != nil {
					best, bestAt = r.stale(old, newer, op, later), op.Return
				}
			}
		}
	}
	return best
}

// laterThan returns an operation that proves that the value `newer` was written after the value `old`. laterThan ignores
// reads that were called after op, because the report must blame the last of the operations that contradict each other.
func laterThan(old, newer *valueUse, op *Operation) *Operation {
	w := newer.write
	if old.first.Before(w) || (w.Kind == CAS && w.Expect == old.value && w != op) {
		return w
	}
	if newer.first.Before(old.write) {
		return nil // a later read that returned `newer` is itself stale
	}
	for _, s := range newer.seen {
		if old.first.Before(s) && s.Call <= op.Call {
			return s
		}
	}
	return nil
}

// stale explains why op must not return the old value.
func (r *valueIndex) stale(old, newer *valueUse, op, later *Operation) *Explanation {
	involved := []*Operation{op, newer.first, old.first}
	if newer.first == newer.write && len(newer.seen) == 0 && r.missed(newer) {
		return explain(LostWrite, involved,
			"%s was acknowledged but is lost: %s, although it began %s later, and no read ever returned %s",
			newer.write.Name(), op.Says(), newer.write.Gap(op), show(newer.value))
	}
	sentence := "%s although %s %s before it began"
	args := []any{op.Says(), proves(newer.first, newer.value), newer.first.Gap(op)}
	switch {
	case later == newer.write && later.Kind == CAS && later.Expect == old.value:
		// If newer.first is this cas, the sentence already names it.
		if newer.first != newer.write {
			sentence += "; %s had replaced the old value"
			args = append(args, newer.write.Name())
		}
	case later != newer.write:
		sentence += "; %s is newer, because %s %s after %s"
		args = append(args, show(newer.value), later.Says(), old.first.Gap(later), proves(old.first, old.value))
		involved = append(involved, later)
	}
	return explain(StaleRead, involved, sentence, args...)
}

// missed returns true if several nodes returned an older value after the last write to the key, and no node returned another value.
// The report then calls the write lost. If only one node returned older values, the report calls them stale reads, because this node
// may be behind the others. If all reads of the history come from one node, two reads of an older value suffice to call the write
// lost. Earlier reads do not count, because a later write may have replaced the value before an up-to-date node was read.
//
// The value of a concurrent write does not count as older, because the concurrent write may have taken effect last.
func (r *valueIndex) missed(l *valueUse) bool {
	nodes, reads := map[string]bool{}, 0
	for _, op := range r.final {
		if !l.write.Before(op) {
			continue
		}
		if v, ok := sawValue(op); !ok || r.byValue[v] == nil || laterThan(r.byValue[v], l, op) == nil {
			return false
		}
		nodes[op.Node] = true
		reads++
	}
	return len(nodes) > 1 || r.single && reads > 1
}

// lost reports whether an acknowledged write is missing in all reads after the last write to the key.
func (r *valueIndex) lost(ctx context.Context) bool {
	return slices.ContainsFunc(r.values, func(l *valueUse) bool {
		return ctx.Err() == nil && changed(l.write) && l.write.Process >= 0 && len(l.seen) == 0 && r.missed(l)
	})
}

// reason returns the error message that the client received, for use in a sentence.
func reason(op *Operation) string {
	if op.Error == "" {
		return ""
	}
	return " (" + shorten(op.Error, 400) + ")"
}
