package ledger

import (
	"cmp"
	"slices"
	"time"

	"raftlab/internal/sets"
)

// This file decides what a failure means, and which copy would tell more about it. Such a copy is a probe.

// Case is a failure with its standing.
type Case struct {
	Failure
	Try      *Try
	Standing Standing
	Probes   int // that had a result

	next *Plan // nil unless a further probe would help
}

// Standing says what became of a failure.
type Standing int

const (
	Explained Standing = iota // another case stands for it
	Accepted                  // by a known finding
	Dismissed                 // a slow recovery that has not come again
	Open
	Confirmed
)

// Counts reports whether the hunt fails because of the case. Wrong data counts even before its entry is known.
func (c Case) Counts() bool { return c.Standing == Confirmed || c.Standing == Open && c.Proven }

// probe says what a plan examines.
type probe struct {
	of     *Try
	check  string
	number int // among the probes of this failure
}

// attemptsMax limits the copies for one probe that has no result.
const attemptsMax = 3

func (t *Try) failure(check string) (Failure, bool) {
	i := slices.IndexFunc(t.Failures, func(f Failure) bool { return f.Check == check })
	if i < 0 {
		return Failure{}, false
	}
	return t.Failures[i], true
}

// repeats reports whether the try is a probe of one that has failed this check.
func (t *Try) repeats(check string) bool {
	if !t.IsProbe() {
		return false
	}
	_, failed := t.probe.of.failure(check)
	return failed
}

// narrows reports whether a probe has shown the failure that it examines with fewer entries, or with fewer to blame.
func (t *Try) narrows(check string) bool {
	own, _ := t.failure(check)
	first, _ := t.probe.of.failure(check)
	fewer := cmp.Or(cmp.Compare(len(t.Results), len(t.probe.of.Results)), cmp.Compare(len(own.Blamed), len(first.Blamed))) < 0
	return fewer && (own.Proven || !first.Proven)
}

// failsAlone reports whether a fresh copy with at most one entry has failed a check, and that is no accident.
func (l *Ledger) failsAlone(t *Try, check string) bool {
	f, failed := t.failure(check)
	failsToo := func(other *Try) bool {
		theirs, failed := other.failure(check)
		isSameFault := t.probe.of == other || len(sets.Intersect(f.Blamed, theirs.Blamed)) > 0
		isFinding := len(other.Results) == 1 && !theirs.Doubtful && (theirs.Proven || other.repeats(check))
		isLike := len(f.Blamed)+len(theirs.Blamed) == 0 || len(f.Blamed) > 0 && (isSameFault || isFinding)
		return other != t && failed && isLike && !l.Accepts(check, theirs.Blamed)
	}
	return failed && len(t.Results) <= 1 && !f.Doubtful && (f.Proven || slices.ContainsFunc(l.tries, failsToo))
}

func (l *Ledger) examine(t *Try, f Failure) Case {
	needsNoFault := func(other *Try) bool { return len(other.Results) == 0 && l.failsAlone(other, f.Check) }
	namesEntry := func(other *Try) bool {
		theirs, _ := other.failure(f.Check)
		return len(sets.Intersect(theirs.Blamed, f.Blamed)) > 0 && l.failsAlone(other, f.Check)
	}
	onlyRepeats := t.repeats(f.Check) && !t.narrows(f.Check)

	c := Case{Failure: f, Try: t}
	switch {
	case l.Accepts(f.Check, f.Blamed):
		c.Standing = Accepted
	case !needsNoFault(t) && slices.ContainsFunc(l.tries, needsNoFault):
		c.Standing = Explained
	case l.failsAlone(t, f.Check):
		c.Standing = Confirmed
	case onlyRepeats || slices.ContainsFunc(l.tries, namesEntry):
		c.Standing = Explained
	default:
		c.Standing = l.followProbes(&c)
	}
	return c
}

// followProbes goes through the probes of a case, until one explains it or has yet to run.
func (l *Ledger) followProbes(c *Case) Standing {
	plans, halves := c.Try.probes(c.Failure)
	repeated := c.Try.repeats(c.Check) && !c.Doubtful
	undecided := false

	for number, plan := range slices.Concat(plans, halves) {
		if number == len(plans) && !repeated {
			break
		}
		plan.probe = probe{c.Try, c.Check, number}
		attempts := sets.Filter(l.tries, func(t *Try) bool { return t.probe == plan.probe })

		hasResult := false
		for _, t := range attempts {
			f, failed := t.failure(c.Check)
			if failed && t.narrows(c.Check) {
				return Explained
			}
			repeated = repeated || failed && !f.Doubtful
			hasResult = hasResult || failed && !f.Doubtful || !failed && t.couldShow(c.Failure)
		}

		switch {
		case hasResult:
			c.Probes++
		case len(attempts) < attemptsMax:
			c.next = plan
			return Open
		default:
			undecided = true
		}
	}

	switch {
	case repeated || c.Proven:
		return Confirmed
	case undecided:
		return Open
	}
	return Dismissed
}

// couldShow reports whether a probe has run to its end, and has struck with the likeliest cause of a failure, if it has that entry.
func (t *Try) couldShow(f Failure) bool {
	entries := t.Entries()
	for i, result := range t.Results {
		if result.Outcome == Missed && len(f.Blamed) > 0 && entries[i].Name() == f.Blamed[0] {
			return false
		}
	}
	return t.Complete || len(t.Failures) > 0 && len(t.Results) == len(entries)
}

// lateRounds is the number of rounds before a failure that are tried by themselves, because their effect may have shown late.
const lateRounds = 2

// probes returns the plans that may show a failure again, the cheapest first. The halves are worth their time only if it has come again.
func (t *Try) probes(f Failure) (plans, halves []*Plan) {
	if len(t.Results) == 0 {
		return []*Plan{{Load: t.Load, Rest: t.Lasted}, {Load: t.Load, Rest: t.Lasted}}, nil
	}

	entries := t.Entries()
	oneByOne := &Plan{Load: t.Load, Rest: t.Rest}
	for _, name := range f.Blamed {
		oneByOne.Rounds = append(oneByOne.Rounds, Round{entries[slices.Index(Names(entries), name)]})
	}
	plans = append(plans, oneByOne)

	all := len(t.Results)
	whole := t.part(0, all)
	end := all - len(whole.Rounds[len(whole.Rounds)-1])
	for i := len(whole.Rounds) - 2; i >= 0 && len(plans) <= lateRounds; i-- {
		plans = append(plans, t.part(end-len(whole.Rounds[i]), end))
		end -= len(whole.Rounds[i])
	}

	if all > 1 {
		halves = []*Plan{t.part(all/2, all), t.part(0, all/2)}
	}
	return append(plans, whole), halves
}

// part returns a plan with some of the entries in their rounds. It watches the last one for as long as the try has.
func (t *Try) part(from, to int) *Plan {
	p := &Plan{Load: t.Load, Rest: t.Rest}
	if to < len(t.Results) {
		p.Rest = t.Results[to-1].Watched.Truncate(time.Second)
	}

	for _, round := range t.Rounds {
		if from < len(round) && to > 0 {
			p.Rounds = append(p.Rounds, round[max(from, 0):min(to, len(round))])
		}
		from -= len(round)
		to -= len(round)
	}
	return p
}

// Probe returns the plan of a fresh copy that examines a failure, or nil. Unless `all` is true, it returns only one that the verdict or the
// title of a finding waits for.
func (l *Ledger) Probe(all bool) *Plan {
	for _, c := range l.cases {
		isRunning := func(p *Plan) bool { return p.probe.of == c.Try }
		if c.next != nil && !slices.ContainsFunc(l.running, isRunning) && (all || l.decides(c)) {
			l.running = append(l.running, c.next)
			return c.next
		}
	}
	return nil
}

// decides is false if the check has a finding with such an entry already, or may get it from a probe that runs.
func (l *Ledger) decides(c Case) bool {
	standsFor := func(other Case) bool {
		isProbed := slices.ContainsFunc(l.running, func(p *Plan) bool { return p.probe.of == other.Try })
		return other.Check == c.Check && (other.Standing == Confirmed || isProbed) && l.atStep(other) == l.atStep(c)
	}
	inFirstPass := slices.ContainsFunc(c.Blamed, func(name string) bool { return l.byName[name].Part == FirstPass })
	return inFirstPass || !slices.ContainsFunc(l.cases, standsFor)
}

func (l *Ledger) atStep(c Case) bool {
	return len(c.Blamed) > 0 && l.byName[c.Blamed[0]].Place == AtStep
}
