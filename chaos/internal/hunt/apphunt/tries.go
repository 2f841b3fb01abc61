package apphunt

import (
	"cmp"
	"fmt"
	"slices"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
)

// This file turns the record of a copy into a try for the ledger. The faults of a run have the order of the entries of its plan.

// begunEntry is an entry with the records of its faults.
type begunEntry struct {
	ledger.Entry
	faults   []fault.Record
	roundEnd int // the number of the last fault of its round
}

func (b begunEntry) has(number int) bool {
	return slices.ContainsFunc(b.faults, func(f fault.Record) bool { return f.Number == number })
}

func begunEntries(plan *ledger.Plan, faults []fault.Record) (all []begunEntry) {
	last := 0
	for _, round := range plan.Rounds {
		roundEnd := last
		for _, e := range round {
			roundEnd += len(e.Events)
		}

		for _, e := range round {
			first := last + 1
			last += len(e.Events)
			own := sets.Filter(faults, func(f fault.Record) bool { return first <= f.Number && f.Number <= last })
			if len(own) == 0 {
				return all
			}
			all = append(all, begunEntry{e, own, roundEnd})
		}
	}
	return all
}

func (l *listing) tryOf(c *copyRun, whole *hunt.Outcome) *ledger.Try {
	try := &ledger.Try{Plan: c.plan}
	if whole.Application == nil {
		return try
	}
	begun := begunEntries(c.plan, whole.Faults)
	try.Failures = l.failuresOf(c, begun, whole)

	ending := sets.Filter(try.Failures, func(f ledger.Failure) bool { return !f.Hit })
	o := withoutDamage(whole)
	seen := o.Application

	hadLastWatch := seen.Finished() && !wasCutShort(o)
	try.Complete = hadLastWatch && len(seen.Troubles())+len(ending) == 0 && len(begun) == len(c.plan.Entries())
	try.Lasted = seen.Ended - o.ScheduleFrom

	for _, e := range begun {
		blames := func(f ledger.Failure) bool { return slices.Contains(f.Blamed, e.Name()) }
		result := resultOf(e, o, try.Complete)
		if slices.ContainsFunc(try.Failures, blames) {
			result.Outcome = ledger.Unjudged
		}
		if whole.Application.Excused() && !wasCutShort(o) {
			result.Outcome = ledger.Excused
		}
		result.NotJudged = ignoredChecks(e, whole.Application)

		hasEndedCopy := slices.ContainsFunc(ending, blames) || len(ending) == 0 && e.roundEnd == begun[len(begun)-1].roundEnd
		if hasEndedCopy && !wasCutShort(o) {
			result.NotJudged = append(result.NotJudged, openChecks(o)...)
		}
		try.Results = append(try.Results, result)
	}
	return try
}

// wasCutShort reports whether the hunt, the machine or a blocked connection has ended a copy.
func wasCutShort(o *hunt.Outcome) bool {
	return o.Interrupted || o.Verdict == verdict.Environment || o.Obstacle == record.WrongDescription
}

// withoutDamage returns an outcome whose record has only the failures at which the copy has ended.
func withoutDamage(o *hunt.Outcome) *hunt.Outcome {
	rest := *o
	rest.Application = o.Application.WithoutDamage()
	return &rest
}

// failuresOf returns for each check one failure for each cause of its damage, and then the one that has ended the copy.
func (l *listing) failuresOf(c *copyRun, begun []begunEntry, o *hunt.Outcome) (all []ledger.Failure) {
	seen := o.Application
	for _, check := range failedChecks(o) {
		f := ledger.Failure{Check: check.Name, Overloaded: o.Overloaded}
		f.Proven = check.Verdict == verdict.Fail && check.Is(verdict.Safety)
		hasExcuse := !f.Proven && o.Excuse != ""
		f.Doubtful = check.Verdict != verdict.Fail || !c.controlled || hasExcuse
		f.Prompt = !hasExcuse

		for _, d := range seen.DamageOf(check.Name) {
			f.Hit = len(seen.CausesOf(d, o.Faults)) > 0 // a fault whose step has not come has hit nothing
			f.Blamed = blameDamage(d, begun, o)
			if !slices.ContainsFunc(all, func(other ledger.Failure) bool { return keyOf(other) == keyOf(f) }) {
				all = append(all, f)
			}
		}

		// A known loss must not fail a hunt because its time has ended before the fresh requests. The entry stays untried.
		f.Blamed = blame(check.Name, begun, withoutDamage(o))
		scope := seen.ScopeOf(check.Name)
		mayBeKnown := scope == application.UnknownRequests && l.ledger.Accepts(ledger.Failure{Check: f.Check, Blamed: f.Blamed, Hit: true})
		if scope == application.HitRequests || mayBeKnown {
			continue
		}

		// Nor may a known failure decide its entry before the other checks have had their last look.
		f.Hit = false
		if wasCutShort(o) && l.ledger.Accepts(f) {
			continue
		}

		f.Prompt = f.Prompt && isPrompt(check.Name, f.Blamed, begun, seen)
		all = append(all, f)
	}
	return all
}

// keyOf tells the failures of one try apart.
func keyOf(f ledger.Failure) string { return fmt.Sprintf("%q %t %q", f.Check, f.Hit, f.Blamed) }

// isPrompt reports whether a check has failed in the wait after the last round, and only that round is to blame.
func isPrompt(check string, blamed []string, begun []begunEntry, seen *application.Record) bool {
	isEarlier := func(e begunEntry) bool {
		return slices.Contains(blamed, e.Name()) && e.roundEnd != begun[len(begun)-1].roundEnd
	}
	if len(blamed) == 0 || slices.ContainsFunc(begun, isEarlier) {
		return false
	}

	recovery, recovered := recoveryAfter(begun[len(begun)-1], seen.WithoutDamage())
	hasFailed := func(t application.Trouble) bool { return t.Check() == check }
	isViolated := func(i application.Invariant) bool { return i.Name == check }
	return slices.ContainsFunc(recovery.Troubles, hasFailed) || !recovered && slices.ContainsFunc(seen.Invariants, isViolated)
}

// blameDamage returns the entries that may have done a damage, the last one first.
func blameDamage(d application.Damage, begun []begunEntry, o *hunt.Outcome) (names []string) {
	for _, e := range entriesOf(o.Application.CausesOf(d, o.Faults), begun) {
		names = sets.With(names, e.Name())
	}
	return names
}

// entriesOf returns the entries that have some of the faults, the last one first.
func entriesOf(faults []fault.Record, begun []begunEntry) []begunEntry {
	entries := sets.Filter(begun, func(e begunEntry) bool {
		return slices.ContainsFunc(faults, func(f fault.Record) bool { return e.has(f.Number) })
	})
	if len(entries) == 0 && len(begun) > 0 { // the probes look further back
		return begun[len(begun)-1:]
	}
	slices.Reverse(entries)
	return entries
}

// ignoredChecks returns those whose failure under an entry does not count.
func ignoredChecks(e begunEntry, seen *application.Record) (all []ledger.OpenCheck) {
	for _, i := range seen.Invariants {
		switch {
		case i.IgnoredFrom > 0 && i.IgnoredFrom <= e.faults[0].Number:
			all = append(all, ledger.OpenCheck{Check: i.Name, Cause: ledger.Ignored, Why: application.WhyIgnored})
		case seen.Excused() && !i.Held():
			all = append(all, ledger.OpenCheck{Check: i.Name, Cause: ledger.Ignored, Why: "the service may be meant to run alone"})
		}
	}

	if seen.LockedOut && e.faults[0].Fault.Kind == fault.Burst {
		for _, c := range seen.Load {
			check := application.LoadCheck(c, seen.Load).Check()
			all = append(all, ledger.OpenCheck{Check: check, Cause: ledger.Ignored, Why: application.WhyLockedOut})
		}
	}
	return all
}

// openChecks returns those that had no result when a copy ended.
func openChecks(o *hunt.Outcome) (all []ledger.OpenCheck) {
	seen := o.Application
	if seen.Excused() {
		return nil
	}

	for _, i := range seen.Invariants {
		switch {
		case i.Final || i.Output != "" || i.Problem == "":
		case len(seen.Troubles()) > 0:
			all = append(all, ledger.OpenCheck{Check: i.Name, Cause: ledger.Shadowed, Why: "another check had failed, and then: " + i.Problem})
		case i.IgnoredFrom == 0:
			all = append(all, ledger.OpenCheck{Check: i.Name, Cause: ledger.NoAnswer, Why: i.Problem})
		}
	}

	for _, c := range o.Checks {
		if application.IsWorkCheck(c.Name) && c.Verdict == verdict.Nothing || seen.IsShadowed(c.Name) {
			all = append(all, ledger.OpenCheck{Check: c.Name, Cause: ledger.Shadowed, Why: "another check had failed"})
		}
	}
	return all
}

// failedChecks also has those that the verdict of the run has left open, for lack of a control or with an excuse.
func failedChecks(o *hunt.Outcome) []verdict.Check {
	names := o.Application.FailedChecks()
	return sets.Filter(o.Checks, func(c verdict.Check) bool {
		isFurther := c.Verdict == verdict.Fail && o.Application.Title(c.Name) == "" // such as an assertion in a service
		return slices.Contains(names, c.Name) || isFurther
	})
}

// blame returns the entries that may have caused a failure, the likeliest first. A service that breaks sends no more steps, so that is the
// last one that has reached it.
func blame(check string, begun []begunEntry, o *hunt.Outcome) (names []string) {
	blamed := entriesOf(o.Application.Blamed(o.Faults)[check], begun)
	reached := sets.Filter(blamed, func(e begunEntry) bool {
		isHit := func(t application.Trouble) bool {
			return t.Check() == check && slices.Contains(e.faults[0].Nodes, t.Container)
		}
		return slices.ContainsFunc(o.Application.Troubles(), isHit)
	})
	for _, e := range slices.Concat(reached, blamed) {
		names = sets.With(names, e.Name())
	}
	return names
}

func resultOf(e begunEntry, o *hunt.Outcome, complete bool) ledger.Result {
	seen := o.Application
	healed := slices.MaxFunc(e.faults, func(a, b fault.Record) int { return cmp.Compare(a.HealedAt, b.HealedAt) }).HealedAt
	recovery, recovered := recoveryAfter(e, seen)
	result := ledger.Result{Took: recovery.Took, Watched: seen.Ended - healed, Asks: o.Asks}

	lacksEvidence := func(f fault.Record) bool { return f.Evidence.Outcome != fault.Verified }
	isBlurred := func(t steps.Trial) bool { return e.has(t.Number) && (t.Overtaken || t.Cut) }
	// A service may fail long after it seemed to work, and only a wait for a recovery would notice.
	worksLater := func(r application.Recovery) bool { return len(r.Troubles) == 0 && r.From+r.Took >= healed+seen.Bound }
	isRipe := complete || slices.ContainsFunc(seen.Recoveries, worksLater)

	switch {
	case o.Verdict == verdict.Environment || o.Interrupted && !recovered:
		result.Outcome = ledger.Cut
	case !recovered && e.faults[0].Done() || len(e.faults) < len(e.Events) || slices.ContainsFunc(seen.Trials, isBlurred):
		result.Outcome = ledger.Unjudged
	case slices.ContainsFunc(e.faults, lacksEvidence):
		result.Outcome = ledger.Missed
	case !isRipe:
		result.Outcome = ledger.Cut
	case !seen.Observed(e.faults[0].Nodes) && e.Target != steps.Load: // the load shows its own recovery
		result.Outcome = ledger.Unobserved
	default:
		result.Outcome = ledger.Recovered
	}
	return result
}

// recoveryAfter returns the wait after the round of an entry, and reports whether the services and the invariants were in order then.
func recoveryAfter(e begunEntry, seen *application.Record) (application.Recovery, bool) {
	waits := sets.Filter(seen.Recoveries, func(r application.Recovery) bool { return e.faults[0].Number <= r.Fault && r.Fault <= e.roundEnd })
	if len(waits) == 0 {
		return application.Recovery{}, false
	}

	recovery := waits[len(waits)-1]
	unchecked := func(i application.Invariant) bool {
		heldInTheEnd := i.Final && i.Output == ""
		return !heldInTheEnd && (i.HeldAt == 0 || i.HeldAt < recovery.From)
	}
	return recovery, len(recovery.Troubles) == 0 && !slices.ContainsFunc(seen.Invariants, unchecked)
}
