package expected

import (
	"slices"

	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/judge/progress"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/internal/harness/control"
)

// This file applies the table in two steps. Rules that take time out of a wait shorten it first. Then the first rule that explains
// all that is left decides.

// clock says how the periods of a cause affect the timer of a wait.
type clock int

const (
	restarts clock = iota // the wait begins anew after each
	pauses                // the wait goes on after each
	extends               // their sum is the least bound of the wait
)

// Apply rules on a violation, and enters in the ledger what has changed the result. A wait gets a ruling for each of its parts that
// count. Any other violation gets exactly one.
func (t Table) Apply(v check.Violation, ledger *Ledger) (rulings []check.Ruling) {
	if v.OwnFault != 0 {
		t.model = t.model.Without(v.OwnFault)
		t.times = map[duty.Cause][]control.Interval{}
	}

	parts, shortenings := t.shorten(v)
	for _, part := range parts {
		ruling := check.Ruling{Violation: part, Verdict: verdict.Pass}
		if t.exceedsLimit(part) {
			ruling = t.decide(part, ledger)
		}
		rulings = append(rulings, ruling)
	}

	_, stillFails := check.FirstFailure(rulings)
	for _, s := range shortenings {
		if s.isEnough || !stillFails {
			ledger.enter(s.rule, s.Violation, s.isEnough)
		}
	}
	return rulings
}

// shortening records that a rule subtracted time from a wait that exceeded its limit.
type shortening struct {
	check.Violation
	rule     Rule
	isEnough bool // the rest is within the limit
}

// shortens reports whether a rule takes time from a wait, instead of deciding on all of it.
func (r Rule) shortens(v check.Violation) bool {
	_, isWait := v.Evidence.(progress.Wait)
	return isWait && r.fits == nil && r.verdicts[v.Kind] == verdict.Pass
}

// shorten returns the parts of a violation that count.
func (t Table) shorten(v check.Violation) (parts []check.Violation, shortenings []shortening) {
	parts = []check.Violation{v}
	for _, r := range t.Rules {
		if !r.shortens(v) {
			continue
		}

		var left []check.Violation
		for _, part := range parts {
			rest, isChanged := t.without(r, part)
			left = append(left, rest...)
			if isChanged && t.exceedsLimit(part) {
				shortenings = append(shortenings, shortening{part, r, !slices.ContainsFunc(rest, t.exceedsLimit)})
			}
		}
		parts = left
	}
	return parts, shortenings
}

// decide returns the ruling of the first rule that explains what remains of a violation, or FAIL if none does. Several rules can each
// explain a part of one wait.
func (t Table) decide(v check.Violation, ledger *Ledger) check.Ruling {
	isHarmless := on(func(w progress.Wait) bool { return !t.waits.IsOverdue(w) || !t.waits.IsProven(w) })

	parts := []check.Violation{v}
	for _, r := range t.Rules {
		if r.verdicts[v.Kind] == "" || r.shortens(v) {
			continue
		}

		var left []check.Violation
		for _, part := range parts {
			rest, isChanged := t.without(r, part)
			if isChanged {
				rest = slices.DeleteFunc(rest, isHarmless)
			}
			left = append(left, rest...)
		}
		if len(left) == 0 {
			ledger.enter(r, v, true)
			return r.rulingOn(v)
		}
		parts = left
	}
	return check.Ruling{Violation: v, Verdict: verdict.Fail}
}

func (r Rule) rulingOn(v check.Violation) check.Ruling {
	return check.Ruling{Violation: v, Verdict: r.verdicts[v.Kind], Cause: r.Cause, Reword: func(failed check.Report) check.Report {
		if r.says != nil {
			return r.says(v, failed)
		}
		failed.Reason = r.Cause + ", so this may not be a bug in the store: " + failed.Reason
		failed.Excused = true
		return failed
	}}
}

// exceedsLimit reports whether a violation needs a ruling. All do, except a wait that is within its time limit.
func (t Table) exceedsLimit(v check.Violation) bool {
	w, isWait := v.Evidence.(progress.Wait)
	return !isWait || t.waits.IsOverdue(w)
}

// timesOf asks the model once for each cause, because a long run has thousands of waits.
func (t Table) timesOf(cause duty.Cause) []control.Interval {
	times, isKnown := t.times[cause]
	if !isKnown {
		times = t.model.Times(cause)
		t.times[cause] = times
	}
	return times
}

// without returns the parts of a violation that a rule doesn't explain.
func (t Table) without(r Rule, v check.Violation) (rest []check.Violation, isChanged bool) {
	unchanged := []check.Violation{v}
	w, isWait := v.Evidence.(progress.Wait)

	var times []control.Interval
	switch {
	case r.lacks != nil && !slices.Contains(r.lacks, w.Lack):
		return unchanged, false
	case r.fits != nil && r.fits(v):
		return nil, true
	case r.meets != nil:
		times = r.meets(v)
	default:
		times = t.timesOf(r.during)
	}

	switch {
	case r.clock == extends:
		isChanged = intervals.Total(times) > w.Bound
		w.Bound = max(w.Bound, intervals.Total(times))
		return []check.Violation{w.Violation()}, isChanged
	case !slices.ContainsFunc(times, func(i control.Interval) bool { return intervals.Overlap(i, v.Interval) }):
		return unchanged, false
	case !isWait:
		return nil, true
	case r.clock == pauses:
		w.Idle = times
		return []check.Violation{w.Violation()}, true
	}

	for _, counted := range intervals.Outside(v.Interval, times) {
		w.Interval = counted
		rest = append(rest, w.Violation())
	}
	return rest, true
}
