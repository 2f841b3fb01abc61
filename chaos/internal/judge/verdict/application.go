package verdict

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/flat"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
)

// This file words the result of an application.

// applicationPassed says what a PASS means.
func (r Result) applicationPassed() string {
	a := r.Application
	proven := slices.DeleteFunc(slices.Clone(r.Faults), func(f fault.Record) bool { return f.Evidence.Outcome != fault.Verified })
	judged := sets.Filter(sets.Except(a.Services(), a.NotObserved()), func(service string) bool { return !a.Of(service)[0].Outside })
	observed := humanize.Count(len(judged), "service")

	var text string
	switch {
	case a.Excused():
		text = "checks failed only with a second copy, which the project does not claim to support"
	case a.Regression.Check != "" && len(a.FailedChecks()) > 0:
		result := "did not fail, but its service showed no activity"
		if slices.ContainsFunc(r.Checks, func(c Check) bool { return c.Name == a.Regression.Check && c.Verdict == Pass }) {
			result = "held"
		}
		text = humanize.Printable(fmt.Sprintf("the check %q %s; known findings: %s", a.Regression.Check, result, humanize.List(a.FailedChecks())))
	case len(judged) == 0:
		text = "no service exited or kept logging errors after " + humanize.Count(len(proven), "fault")
	case len(r.Faults) == 0:
		text = observed + " worked, but no fault was injected"
	default:
		text = fmt.Sprintf("%s recovered from %s", observed, humanize.Count(len(proven), "fault"))
	}
	if a.StepsChanged {
		text += "; the steps have changed, so the fault was injected at all of them"
	}
	if len(a.Suspicions) > 0 {
		text += "; " + humanize.Count(len(a.Suspicions), "inconclusive observation")
	}
	return text + "; " + a.DataChecked()
}

// diagram returns the messages around the fault at a step that is to blame for the first failed check.
func (r Result) diagram() (lines []string) {
	for _, c := range r.Checks {
		trial, found := r.Application.Culprit(c.Name, r.Faults)
		if stopped, atStop := r.Application.FailedStop(c.Name); atStop {
			trial.Lines = stopped.Stops[0].Lines
			found = true
		}
		if c.Verdict != Fail || !found {
			continue
		}

		label := "steps   "
		for _, row := range steps.Diagram(trial.Lines) {
			lines = append(lines, label+row)
			label = "        "
		}
		break
	}
	return lines
}

// applicationLines returns the lines of Result.Lines before that about the checks.
func (r Result) applicationLines() (lines []string) {
	a := r.Application
	for _, i := range a.Invariants {
		if i.Output == "" {
			continue
		}
		lines = append(lines, fmt.Sprintf("broken  %s: %s", i.Name, i.Brief()))
		for _, line := range i.Story(r.Faults) {
			lines = append(lines, fmt.Sprintf("%6.1fs  %s: %s", line.At.Seconds(), line.Container, line.Text))
		}
	}
	for _, d := range a.Damage {
		isShown := a.ScopeOf(d.Check) == application.HitRequests && d == a.DamageOf(d.Check)[0]
		if !isShown {
			lines = append(lines, fmt.Sprintf("broken  %s: %s%s", d.Check, flat.After(a.CausesOf(d, r.Faults)), d.Brief()))
		}
	}
	lines = append(lines, r.diagram()...)
	for _, s := range a.Suspicions {
		lines = append(lines, "inconclusive: "+s.String())
	}
	if c := r.Counts; len(a.Load) > 0 {
		lines = append(lines, fmt.Sprintf("load    %s, of which %s succeeded; median %v, p99 %v", humanize.Count(c.Operations, "execution"),
			humanize.Thousands(c.OK), humanize.Duration(r.Served.Median), humanize.Duration(r.Served.P99)))
	}
	if len(a.Invariants) == 0 && r.Verdict == Pass {
		lines = append(lines, "data    "+a.Advice())
	}
	return lines
}
