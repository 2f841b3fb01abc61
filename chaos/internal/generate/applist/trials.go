package applist

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/schedule"
)

// This file has the faults that a hunt tries at the steps of an application.

const (
	// A trial takes as long as its request needs. trialSlot is only its place in a schedule.
	trialSlot = 100 * time.Millisecond
	// A pool that loses a connection with each error is empty after inRow errors, if it has one of the usual sizes.
	inRow = 10
)

func strikeOf(e ledger.Entry) (steps.Strike, bool) { return application.StrikeOf(e.Events[0].Fault) }

func entryOf(strike steps.Strike) ledger.Entry {
	e := entry(strike.Label(), strike.Step.String()+errorOf(strike), schedule.Event{For: trialSlot, Fault: application.FaultOf(strike)})
	e.TargetKind = ledger.RequestStepTarget
	if strike.Fault != steps.Mute { // the rest of its batch would wait for minutes, and then be left to another copy
		e.BatchKey = strike.Batch()
	}
	if strike.Sweeps() {
		e.Target = strings.TrimSuffix("all steps of "+strike.Request, " of ")
	}
	return e
}

// Steps returns the catalog of the first run.
func (l *List) Steps() steps.Catalog {
	if l.Known.Baseline == nil {
		return steps.Catalog{}
	}
	return l.Known.Baseline.Steps
}

// strikesAt returns each fault at a step, the cheapest first.
func strikesAt(step steps.Step) (strikes []steps.Strike) {
	for _, f := range steps.Faults() {
		strikes = append(strikes, steps.NewStrike(step, f))
	}

	often := steps.NewStrike(step, steps.Reset)
	often.Times = inRow
	longLate := steps.NewStrike(step, steps.Late)
	longLate.Within = steps.Long
	return append(strikes, often, longLate)
}

// formsOf returns the forms in which a hunt tries a fault at a step, if any.
func (l *List) formsOf(strike steps.Strike, step steps.Listed) []steps.Strike {
	switch {
	case step.AtStart() && strike.Fault != steps.KillSender:
		return nil
	case strike.Fault == steps.Refuse:
		return l.refusalsAt(step)
	case !l.fits(strike, step):
		return nil
	case strike.Fault == steps.Truncate:
		return []steps.Strike{truncationAt(step.Step)}
	}
	return []steps.Strike{strike}
}

// fits reports whether a fault at a step can show anything that the others do not.
func (l *List) fits(strike steps.Strike, step steps.Listed) bool {
	switch {
	case !strike.Fault.IsFairAt(l.siteOf(step)):
		return false
	case strike.Times > 1:
		return !step.Reply && step.Sender != steps.Load
	case strike.IsProlonged():
		return step.Durable && !step.Reply
	}

	fits := strike.Fault.Type().Fits
	return fits == nil || fits(l.siteOf(step))
}

// openingTime limits the trials before the first pass, which a verdict waits for.
const openingTime = 90 * time.Second

// trials returns each wanted fault at each step that it fits. Writes come first, and one fault goes through all before the next begins.
func (l *List) trials() (entries []ledger.Entry) {
	type trial struct {
		strike steps.Strike
		step   placed
		cost   int
	}
	var all []trial
	for _, step := range l.placedSteps() {
		for cost, strike := range strikesAt(step.Step) {
			for _, form := range l.formsOf(strike, step.Listed) {
				if l.allows(entryOf(form)) {
					all = append(all, trial{form, step, cost})
				}
			}
		}
	}
	slices.SortStableFunc(all, func(a, b trial) int { return cmp.Or(cmp.Compare(a.step.role, b.step.role), a.cost-b.cost) })

	met := map[class]bool{}
	var opening time.Duration
	for _, t := range all {
		e := entryOf(t.strike)
		c, isOwn := l.classOf(t.strike, t.step)

		switch {
		case !isOwn || met[c]:
			e.Phase = ledger.RedundantPhase
		case opens(t.strike, t.step) && opening < openingTime:
			e.Phase = ledger.QuickWinPhase
			opening += l.trialTakes(t.strike)
		}
		met[c] = met[c] || isOwn
		entries = append(entries, e)
	}
	return entries
}

// opens reports whether a strike loses or delays a write of a request. That costs a tenth of a kill, and most known bugs need no more.
func opens(strike steps.Strike, step placed) bool {
	isBrief := strike.Victim() == "" && strike.Times == 1 && strike.Within <= steps.Brief && strike.Fault != steps.Twice
	isLateReply := strike.Fault == steps.Late && step.Reply
	return step.role == write && !step.InBackground() && isBrief && !isLateReply
}

func (l *List) isStore(service string) bool { return application.IsStore(l.Known.Links, service) }

func (l *List) siteOf(step steps.Listed) steps.Site {
	return application.SiteOf(step, l.Steps(), l.Known.Links, l.isOutside, l.subject.Load.Clients)
}

// stepGaps returns what the faults at steps cannot cover.
func (l *List) stepGaps() (gaps []scope.Gap) {
	if l.Known.Untapped != "" {
		return []scope.Gap{{What: "faults at steps", Why: l.Known.Untapped}}
	}

	varying := 0
	for _, request := range l.Steps().Requests {
		varying += request.Varying
	}
	why := "steps are the messages that a request sends every time, so they exclude its other code paths, connection pool setup, " +
		"messages inside one container or after a job of over 10 s, and faults during recovery; at startup, a container is killed only after writes " +
		"that a restart repeats, and never if it exits on its own; give each path a named request in the load"
	if varying > 0 {
		why += "; " + humanize.Count(varying, "message") + " occurred only once"
	}
	gaps = append(gaps, scope.Gap{What: "messages that are no steps", Why: why})

	if slices.ContainsFunc(l.Steps().All(), func(s steps.Listed) bool { return s.Opaque }) {
		gaps = append(gaps, scope.Gap{What: "the names of some steps", Why: "with TLS or an unknown protocol, only a step's size is known; test without TLS"})
	}
	return gaps
}
