package anomaly

import (
	"context"
	"iter"
	"slices"
	"time"

	"raftlab/linearizability"
)

// The checker reports one violation per key, which need not be the first. This file finds the earliest violation of each symptom, so that
// a later fault is never given as its likely cause.

// Earliest returns the first violation of a failed history, without a symptom. It is for the runs of which Separate returns nothing.
func Earliest(ctx context.Context, run Run, report linearizability.Report) (first Violation, found bool) {
	t := NewTrace(run)
	failed := t.violationsOf(report)
	if len(failed) == 0 {
		return first, false
	}

	ctx, cancel := context.WithTimeout(ctx, roundsWithin)
	defer cancel()

	first = failed[0]
	for earlier := range t.violationsBefore(ctx, failed, first.At) {
		first = earlier[0]
	}
	return t.Clearest(first), true
}

// findEarliest moves each named symptom to its earliest violation.
func (s *separation) findEarliest(ctx context.Context, failed []Violation) {
	var until time.Duration
	for _, v := range s.named {
		until = max(until, v.At)
	}

	for earlier := range s.violationsBefore(ctx, failed, until) {
		for _, v := range earlier {
			s.backdate(v)
		}
	}
}

// violationsBefore checks ever shorter prefixes of the history of the failed keys, and yields the violations of each.
func (t *Trace) violationsBefore(ctx context.Context, failed []Violation, until time.Duration) iter.Seq[[]Violation] {
	return func(yield func([]Violation) bool) {
		for range roundsMax {
			earlier := t.check(ctx, t.prefix(failed, until))
			if len(earlier) == 0 || earlier[0].At >= until || !yield(earlier) {
				return
			}
			until = earlier[0].At
		}
	}
}

// prefix returns the history of some keys as it was just before a time. An operation that was still open has an unknown outcome.
func (t *Trace) prefix(keys []Violation, until time.Duration) []operation {
	open := map[int64]bool{}
	for _, op := range t.Operations {
		open[op.ID] = op.Return >= until
	}

	ops := (&separation{Trace: t, aside: open}).rest(keys)
	return slices.DeleteFunc(ops, func(op operation) bool { return op.Call >= until })
}

// backdate makes v the example of its symptom if it's earlier than the current example.
func (s *separation) backdate(v Violation) {
	m, isMiss := s.MissOf(v)
	if !isMiss {
		return
	}

	v.Symptom = s.symptomOf(m)

	// In a run with stale reads, a read that misses a write before any fault is one of them.
	hasStaleReads := slices.ContainsFunc(s.named, func(named Violation) bool { return named.Symptom.Class() == StaleRead })
	if v.Symptom == MissedWrite && hasStaleReads && isRead(m.Wrong) && !s.FaultBegan(0, v.At) {
		v.Symptom = StaleRead
	}
	if v.Symptom.Class() == StaleRead && hasStaleReads {
		s.name(v, v.Symptom)
	}

	for i, named := range s.named {
		if named.Symptom == v.Symptom && v.At < named.At {
			s.named[i] = v
		}
	}
}

// tellsMore reports whether `precise`, a stale read at a node with a known role, makes `plain`, one without a role, redundant. It does if
// no fault began between them.
func (t *Trace) tellsMore(precise, plain Violation) bool {
	hasRole := precise.Symptom != StaleRead && precise.Symptom.Class() == StaleRead
	return hasRole && !t.FaultBegan(plain.At, precise.At)
}
