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
	Explained  Standing = iota // another case stands for it
	Accepted                   // by a known finding
	Dismissed                  // a slow recovery on an overloaded machine that has not come again
	Unrepeated                 // a failure without that excuse that has not come again; it may be a rare race
	Open
	Joined // to the finding of its check, without a probe
	Confirmed
)

// Counts reports whether the hunt fails because of the case. Wrong data counts even before its entry is known.
func (c Case) Counts() bool { return c.Standing == Confirmed || c.Standing == Open && c.Proven }

// probe says what a plan examines.
type probe struct {
	of      *Try
	failure int // its index in that try
	number  int // among the probes of this failure
}

// attemptsMax limits the copies for one probe that has no result.
const attemptsMax = 3

// like returns the failures of the try that may be the same bug.
func (t *Try) like(f Failure) []Failure { return sets.Filter(t.Failures, f.isLike) }

// original returns the failure that a probe has shown again with this one.
func (t *Try) original(f Failure) (_ Failure, repeats bool) {
	if !t.IsProbe() {
		return Failure{}, false
	}

	examined := t.probe.of.Failures[t.probe.failure]
	if examined.isLike(f) {
		return examined, true
	}
	others := t.probe.of.like(f)
	if len(others) == 0 {
		return Failure{}, false
	}
	return others[0], true
}

// repeats reports whether the try is a probe of one that has had such a failure.
func (t *Try) repeats(f Failure) bool {
	_, repeats := t.original(f)
	return repeats
}

// narrows reports whether a probe has shown the failure that it examines with fewer entries, or with fewer to blame.
func (t *Try) narrows(own Failure) bool {
	first, _ := t.original(own)
	fewer := cmp.Or(cmp.Compare(len(t.Results), len(t.probe.of.Results)), cmp.Compare(len(own.Blamed), len(first.Blamed))) < 0
	return fewer && (own.Proven || !first.Proven)
}

// failsAlone reports whether a failure is that of a fresh copy with at most one entry, and no accident.
func (l *Ledger) failsAlone(t *Try, f Failure) bool {
	failsToo := func(other *Try) bool {
		return other != t && slices.ContainsFunc(other.like(f), func(theirs Failure) bool {
			isSameFault := t.probe.of == other || len(sets.Intersect(f.Blamed, theirs.Blamed)) > 0
			isFinding := len(other.Results) == 1 && !theirs.Doubtful && (theirs.Proven || other.repeats(theirs))
			isLike := len(f.Blamed)+len(theirs.Blamed) == 0 || len(f.Blamed) > 0 && (isSameFault || isFinding)
			return isLike && !l.Accepts(theirs)
		})
	}
	return len(t.Results) <= 1 && !f.Doubtful && (f.Proven || slices.ContainsFunc(l.tries, failsToo))
}

// examine decides one failure of a try.
func (l *Ledger) examine(t *Try, number int) Case {
	f := t.Failures[number]
	needsNoFault := func(other *Try) bool {
		isConfirmed := func(theirs Failure) bool { return theirs.Check == f.Check && l.failsAlone(other, theirs) }
		return len(other.Results) == 0 && slices.ContainsFunc(other.Failures, isConfirmed)
	}
	namesEntry := func(other *Try) bool {
		return slices.ContainsFunc(other.like(f), func(theirs Failure) bool {
			return len(sets.Intersect(theirs.Blamed, f.Blamed)) > 0 && l.failsAlone(other, theirs)
		})
	}
	onlyRepeats := t.repeats(f) && !t.narrows(f)

	c := Case{Failure: f, Try: t}
	switch {
	case l.Accepts(f):
		c.Standing = Accepted
	case !needsNoFault(t) && slices.ContainsFunc(l.tries, needsNoFault):
		c.Standing = Explained
	case l.failsAlone(t, f):
		c.Standing = Confirmed
	case onlyRepeats || slices.ContainsFunc(l.tries, namesEntry):
		c.Standing = Explained
	default:
		c.Standing = l.followProbes(&c, number)
	}
	return c
}

// followProbes goes through the probes of a case, until one explains it or has yet to run.
func (l *Ledger) followProbes(c *Case, failure int) Standing {
	plans, halves := c.Try.probes(c.Failure)
	repeated := c.Try.repeats(c.Failure) && !c.Doubtful
	undecided := false

	for number, plan := range slices.Concat(plans, halves) {
		if number == len(plans) && !repeated {
			break
		}
		plan.probe = probe{c.Try, failure, number}
		attempts := sets.Filter(l.tries, func(t *Try) bool { return t.probe == plan.probe })

		hasResult := false
		for _, t := range attempts {
			shown := t.like(c.Failure)
			if slices.ContainsFunc(shown, t.narrows) {
				return Explained
			}
			isSure := slices.ContainsFunc(shown, func(f Failure) bool { return !f.Doubtful })
			repeated = repeated || isSure
			hasResult = hasResult || isSure || len(shown) == 0 && t.couldShow(c.Failure)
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
	case c.Overloaded:
		return Dismissed
	}
	return Unrepeated
}

// joinFindings spares the probes of the failures whose check has its finding. The entries of a batch get a round each instead. If a check
// can fail late, the last entry need not be the cause, so only a probe can tell.
func (l *Ledger) joinFindings() {
	for i, c := range l.cases {
		isFinding := func(other Case) bool { return other.Standing == Confirmed && other.Prompt && l.standsFor(other, c) }
		if c.Standing != Open || !c.Prompt || !slices.ContainsFunc(l.cases, isFinding) {
			continue
		}

		l.cases[i].next = nil
		l.cases[i].Standing = Explained
		if len(c.Blamed) == 1 {
			l.cases[i].Standing = Joined
		}
	}
}

// standsFor reports whether a case is as good an example as another one. A title should name the most ordinary fault, and only a step
// gives a diagram.
func (l *Ledger) standsFor(example, c Case) bool {
	return example.isLike(c.Failure) && l.atStep(example) == l.atStep(c) && (l.inFirstPass(example) || !l.inFirstPass(c))
}

// couldShow reports whether a probe has run to its end, and has struck with the likeliest cause of a failure, if it has that entry.
func (t *Try) couldShow(f Failure) bool {
	entries := t.Entries()
	for i, result := range t.Results {
		if result.Outcome == Missed && len(f.Blamed) > 0 && entries[i].Name() == f.Blamed[0] {
			return false
		}
	}
	hasEnded := slices.ContainsFunc(t.Failures, func(other Failure) bool { return !other.Hit })
	return t.Complete || hasEnded && len(t.Results) == len(entries)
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
	if f.Hit && f.Proven { // the ids have told the cause, so the probe only makes the example short
		return plans, nil
	}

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
		mayBeJoined := c.Prompt && other.Prompt
		return l.standsFor(other, c) && (other.Standing == Confirmed || isProbed) && (mayBeJoined || !l.inFirstPass(c))
	}
	return !slices.ContainsFunc(l.cases, standsFor)
}

func (l *Ledger) inFirstPass(c Case) bool {
	return slices.ContainsFunc(c.Blamed, func(name string) bool { return l.byName[name].Part == FirstPass })
}

func (l *Ledger) atStep(c Case) bool {
	return len(c.Blamed) > 0 && l.byName[c.Blamed[0]].Place == AtStep
}
