package verdict

import (
	"fmt"
	"maps"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/record"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

// A check reports all that it sees. The function excuse applies the table in excuses.go to each sighting, and records each excuse that has
// changed a result. The console, the page and the hunt read that record.

// The kinds of sightings, which are the columns of the table of excuses.
const (
	wrongData   = checklist.Wrong
	clientWait  = checklist.Waits
	termRise    = checklist.Terms
	convergence = checklist.Converges
	finalReads  = checklist.Finals
	remains     = checklist.Remains
)

// These kinds belong to no row of the checklist.
const (
	lag             = checklist.FailureCount + iota // a wait for one member
	logged                                          // a report of a bug in a log
	brokenRule                                      // a status that breaks a monitoring.Rule
	lostChange                                      // an answer about the members that contradicts a command
	refusedTransfer                                 // a transfer that has stopped working
	failedCheck                                     // any check that has failed in the end
)

// sighting is something that fails a check, unless it has an excuse.
type sighting struct {
	control.Interval // `always` if it has no time
	kind             checklist.Failure
	check, node      string
	quote            string
	ownFault         int // the number of a fault that excuses nothing here, or zero

	// The evidence, according to the kind.
	wait          *wait
	report        *logReport
	finding       *monitoring.Finding
	contradiction *contradiction
	tries         *vainTries
	outcome       *Check
}

// rule is a row of the table of excuses.
type rule struct {
	cause    string
	verdicts columns

	// One of these functions finds the cause.
	during func(*judge) []control.Interval           // when it was present
	meets  func(*judge, sighting) []control.Interval // the same, if that depends on the sighting
	fits   func(*judge, sighting) bool               // whether it explains all of the sighting

	lacks []symptom // the waits to which the rule applies; nil for all
	clock clock

	warn func(*judge, sighting) warning      // may be nil
	says func(*judge, sighting, Check) Check // rewrites the failed check; nil for the usual words
}

// clock says what the times of a cause do to a wait.
type clock int

const (
	restarts clock = iota // the wait begins anew after each
	pauses                // the wait goes on after each
	extends               // their sum is the least bound of the wait
)

// warning is the sentence of an excuse that the reader must see. A run has one for each kind and variant, and a hunt one for each kind.
type warning struct{ text, kind, variant string }

// ruling is what the table has made of a sighting, or of a part of a wait.
type ruling struct {
	sighting
	verdict Verdict
	rule    *rule // nil if it has no excuse, or needs none
}

// excuse applies the table to a sighting. Only a wait can have any other number of rulings than one: a ruling for each part that counts.
func (j *judge) excuse(seen sighting) (rulings []ruling) {
	parts, shortenings := j.shorten(seen)
	for _, part := range parts {
		r := j.decide(part)
		rulings = append(rulings, r)
		if r.rule != nil {
			j.record(r, true)
		}
	}

	stillFails := slices.ContainsFunc(rulings, func(r ruling) bool { return r.verdict == Fail })
	for _, s := range shortenings {
		if s.isEnough || !stillFails {
			j.record(s.ruling, s.isEnough)
		}
	}
	return rulings
}

// shortening is a ruling that has taken time from a wait which was too long.
type shortening struct {
	ruling
	isEnough bool // the rest is within the bound
}

// shortens reports whether a rule takes time from a wait, instead of deciding on all of it.
func (r *rule) shortens(s sighting) bool {
	return s.wait != nil && r.fits == nil && r.verdicts[s.kind] == Pass
}

// shorten returns the parts of a sighting that count.
func (j *judge) shorten(seen sighting) (parts []sighting, shortenings []shortening) {
	parts = []sighting{seen}
	for i := range excuses {
		r := &excuses[i]
		if !r.shortens(seen) {
			continue
		}

		var left []sighting
		for _, part := range parts {
			rest, isChanged := j.without(r, part)
			left = append(left, rest...)
			if isChanged && j.isTooMuch(part) {
				shortenings = append(shortenings, shortening{ruling{part, Pass, r}, !slices.ContainsFunc(rest, j.isTooMuch)})
			}
		}
		parts = left
	}
	return parts, shortenings
}

// decide finds the first rule after which nothing of a sighting fails. Several causes may share a wait between them.
func (j *judge) decide(seen sighting) ruling {
	if !j.isTooMuch(seen) {
		return ruling{seen, Pass, nil}
	}

	parts := []sighting{seen}
	for i := range excuses {
		r := &excuses[i]
		if r.verdicts[seen.kind] == "" || r.shortens(seen) {
			continue
		}

		var left []sighting
		for _, part := range parts {
			rest, isChanged := j.without(r, part)
			if isChanged {
				rest = slices.DeleteFunc(rest, func(s sighting) bool { return !j.isTooMuch(s) || j.isUnproven(s) })
			}
			left = append(left, rest...)
		}
		if len(left) == 0 {
			return ruling{seen, r.verdicts[seen.kind], r}
		}
		parts = left
	}
	return ruling{seen, Fail, nil}
}

// isTooMuch is false only for a wait within its bound.
func (j *judge) isTooMuch(s sighting) bool { return s.wait == nil || j.measured.isOverdue(*s.wait) }

// without returns what a rule leaves of a sighting.
func (j *judge) without(r *rule, s sighting) (rest []sighting, isChanged bool) {
	unchanged := []sighting{s}
	switch {
	case r.lacks != nil && !slices.Contains(r.lacks, s.wait.lack):
		return unchanged, false
	case r.fits != nil && r.fits(j, s):
		return nil, true
	case r.fits != nil:
		return unchanged, false
	}

	times := j.timesOfCause(r, s)
	if r.clock == extends {
		w := *s.wait
		w.bound = max(w.bound, total(times))
		return []sighting{w.sighting()}, w.bound > s.wait.bound
	}

	switch {
	case !slices.ContainsFunc(times, func(i control.Interval) bool { return overlap(i, s.Interval) }):
		return unchanged, false
	case s.wait == nil:
		return nil, true
	case r.clock == pauses:
		w := *s.wait
		w.idle = times
		return []sighting{w.sighting()}, true
	}

	for _, counted := range outside(s.Interval, times) {
		w := *s.wait
		w.Interval = counted
		rest = append(rest, w.sighting())
	}
	return rest, true
}

// timesOfCause returns intervals that are in order and apart.
func (j *judge) timesOfCause(r *rule, s sighting) []control.Interval {
	switch {
	case r.meets != nil:
		return r.meets(j, s)
	case s.ownFault != 0:
		return merged(r.during(j.withoutFault(s.ownFault)))
	}

	times, isKnown := j.causes[r]
	if !isKnown {
		times = merged(r.during(j))
		if j.causes == nil {
			j.causes = map[*rule][]control.Interval{}
		}
		j.causes[r] = times
	}
	return times
}

// record adds a ruling to the result. Only the excuse that has decided it may warn.
func (j *judge) record(r ruling, hasDecided bool) {
	e := record.Excuse{Cause: r.rule.cause, Check: r.check, Node: r.node, Quote: r.quote, Verdict: r.verdict}
	if r.Interval != always {
		e.During = r.Interval
	}
	if r.wait != nil {
		e.Quote = r.wait.brief()
	}

	var w warning
	if hasDecided && r.rule.warn != nil {
		w = r.rule.warn(j, r.sighting)
		w.kind = r.rule.cause + ": " + w.kind
	}
	j.addExcuse(e, w)
}

// entriesMax limits the entries of one cause, because a node can log the same report without end.
const entriesMax = 16

// addExcuse gives one entry to the waits of one outage, and one to the sightings that differ only in their numbers.
func (j *judge) addExcuse(e record.Excuse, w warning) {
	e.Quote = humanize.Printable(e.Quote)
	all := j.result.Excuses
	entries := 0
	for i := range all {
		earlier := &all[i]
		if earlier.Cause != e.Cause || earlier.Check != e.Check {
			continue
		}

		entries++
		isOfWait := e.Check == checklist.Availability
		isSame := earlier.During == e.During && earlier.Quote == e.Quote || isOfWait && overlap(earlier.During, e.During)
		repeats := !isOfWait && digits.ReplaceAllString(earlier.Quote, "") == digits.ReplaceAllString(e.Quote, "")
		if !isSame && !repeats && entries < entriesMax {
			continue
		}

		if !isSame {
			earlier.More++
		}
		if earlier.Warning == "" {
			earlier.Warning = j.addWarning(w)
		}
		return
	}

	e.Warning = j.addWarning(w)
	j.result.Excuses = append(all, e)
}

// addWarning returns the text of the warning, unless the run has one like it already.
func (j *judge) addWarning(w warning) string {
	key := warning{kind: w.kind, variant: w.variant}
	if w.text == "" || slices.Contains(j.warned, key) {
		return ""
	}
	j.warned = append(j.warned, key)

	kinds := map[string]string{w.text: w.kind}
	maps.Copy(kinds, j.result.WarningKinds)
	j.result.WarningKinds = kinds
	j.result.Warnings = append(j.result.Warnings, w.text)
	return w.text
}

// ruled returns a failed check as a ruling leaves it.
func (j *judge) ruled(r ruling, failed Check) Check {
	if r.rule == nil {
		return failed
	}

	failed.Verdict = r.verdict
	if r.rule.says != nil {
		return r.rule.says(j, r.sighting, failed)
	}
	failed.Reason = r.rule.cause + ", so this may not be a bug in the store: " + failed.Reason
	failed.Excused = true
	return failed
}

// excused applies the table to a check that fails as a whole, in a time.
func (j *judge) excused(k checklist.Failure, failed control.Interval, c Check) Check {
	if c.Verdict != Fail {
		return c
	}
	seen := sighting{Interval: failed, kind: k, check: c.Name, quote: c.Name + ": " + c.Reason, outcome: &c}
	return j.ruled(j.excuse(seen)[0], c)
}

// excuseChecks applies the causes that concern the whole run to each check that has failed.
func (j *judge) excuseChecks() {
	for i, c := range j.result.Checks {
		j.result.Checks[i] = j.excused(failedCheck, always, c)
	}
}

// excusesShown keeps the verdict on the screen.
const excusesShown = 4

// excuseLines has the excuses that neither a warning nor the reason of the verdict tells.
func (s Result) excuseLines() (lines []string) {
	untold := slices.DeleteFunc(slices.Clone(s.Excuses), func(e record.Excuse) bool {
		return e.Warning != "" || e.Verdict != Pass && e.Verdict == s.Verdict
	})
	for _, e := range untold[:min(len(untold), excusesShown)] {
		lines = append(lines, e.Label()+": "+e.String())
	}
	if len(untold) > excusesShown {
		lines = append(lines, fmt.Sprintf("note    the report lists %d more", len(untold)-excusesShown))
	}
	return lines
}
