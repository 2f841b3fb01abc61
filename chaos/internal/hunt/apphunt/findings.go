package apphunt

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/apptable"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/internal/sets"
)

// This file makes the findings of an application's summary from those of its ledger, and keeps the runs that they name.

var standings = map[ledger.Standing]summary.Standing{
	ledger.Confirmed: summary.Confirmed, ledger.Open: summary.Unconfirmed, ledger.Unrepeated: summary.Unrepeated, ledger.Dismissed: summary.Dismissed,
}

// failedRun is a run with a failure that no known finding accepts.
type failedRun struct {
	*hunt.Outcome
	shows map[string]summary.Finding // what it says about each failure, by keyOf
}

// noteFailures keeps a run if it has a new failure, and tells the user the first ones of each check.
func (l *listing) noteFailures(try *ledger.Try, o *hunt.Outcome) {
	if len(try.Failures) == 0 {
		return
	}

	o.Symptoms = nil
	for _, check := range failedChecks(o) {
		o.Symptoms = append(o.Symptoms, failure.Symptom{Check: check, Title: o.Application.Title(check.Name), Reason: check.Reason})
	}

	// The schedule has grown since the start of the copy, which may not have reached its end.
	o.Run = application.Begun(try.Schedule(l.Seed), o.Faults)
	if len(try.Results) == 0 {
		o.Run = (&ledger.Plan{Load: try.Load, Rest: try.Lasted}).Schedule(l.Seed)
	}
	if err := os.WriteFile(o.ScheduleFile(), []byte(o.Run.String()), 0o644); err != nil {
		l.Event("could not save a failed run's schedule: " + humanize.OneLine(err))
	}

	run := &failedRun{Outcome: o, shows: map[string]summary.Finding{}}
	told := map[string]bool{}
	for _, f := range try.Failures {
		if l.ledger.Accepts(f) {
			continue
		}
		run.shows[keyOf(f)] = l.describe(f, try, o)

		isConfirmed := func(other *summary.Finding) bool {
			return other.Symptom == f.Check && other.Standing == summary.Confirmed
		}
		if !try.IsProbe() && !slices.ContainsFunc(l.Summary.Findings, isConfirmed) && !told[f.Check] {
			told[f.Check] = true
			l.Event(humanize.Shorten(fmt.Sprintf("check %q failed %s", f.Check, summary.AfterEntries(f.Blamed)), summary.LineMax))
		}
	}

	if len(run.shows) > 0 {
		o.Kept = true
		l.failed[try] = run
	}
}

// describe returns what one run says about a failure.
func (l *listing) describe(failed ledger.Failure, try *ledger.Try, o *hunt.Outcome) summary.Finding {
	checks := []string{failed.Check}
	f := summary.Finding{
		Symptom: failed.Check, Checks: checks, Symptoms: checks, Also: o.Symptoms.Without(checks).Names(), Safety: failed.Proven,
		After: time.Since(l.Began), CPU: l.Summary.CPU.Spent(), Excuse: o.Excuse,
		Faults: hunt.FaultsOf(o.Run), Promise: hunt.PromiseOf(o.Run, len(o.Nodes)),
		Schedule: o.Run.String(), Dir: o.Dir, Folder: l.Folder, ReplayFlags: l.ReplayFlags, Repeat: l.Command(o.ScheduleFile()),
		Consequences: o.Application.Consequences(failed.Check),
	}
	f.OfApplication = summary.OfApplication{
		Struck: o.Application.Struck(checks, o.Faults), Faultless: len(failed.Blamed) == 0, Step: stepStory(o, failed.Check),
		Follows: o.Application.Follows(failed.Check), Fix: o.Application.FixFor(failed.Check, o.Application.Blamed(o.Faults)[failed.Check]),
	}
	if application.IsWorkCheck(failed.Check) && f.Step == nil && !l.Space.Virtual { // that run would not list the usual writes by itself
		f.Repeat += " --baseline " + humanize.Quoted(filepath.Join(l.Dir, application.BaselineFile))
	}

	symptoms := o.Symptoms.Only(checks)
	f.Reason = symptoms[0].Reason
	if f.Step != nil { // the title has it
		f.Reason = strings.TrimPrefix(f.Reason, humanize.Printable("if "+f.Step.Condition+": "))
	}

	for _, t := range o.Application.Troubles() {
		if t.Check() == failed.Check {
			f.Troubles = sets.With(f.Troubles, string(t.Symptom))
		}
	}
	hunt.Narrate(&f, symptoms)

	// The reason and the diagram of a run are about one failure of each check.
	begun := begunEntries(try.Plan, o.Faults)
	for n, d := range o.Application.DamageOf(failed.Check) {
		isShown := n == 0 && o.Application.ScopeOf(failed.Check) == application.HitRequests
		if failed.Hit && !isShown && slices.Equal(blameDamage(d, begun, o), failed.Blamed) {
			f.Reason = humanize.Printable(d.Brief())
			f.Step = nil
			f.Fix = o.Application.FixFor(failed.Check, o.Application.CausesOf(d, o.Faults))
		}
	}
	return f
}

func (l *listing) updateFindings() {
	l.Summary.Findings = nil
	l.table.OpenSigns = nil

	for i, found := range l.ledger.Findings() {
		f := l.findingOf(found)
		f.Number = i + 1
		l.Summary.Findings = append(l.Summary.Findings, f)

		seen := l.exampleOf(found).Application
		for _, t := range seen.Troubles() {
			if f.Standing == summary.Unconfirmed && t.Check() == f.Symptom && seen.Uncontrolled(t) {
				l.table.OpenSigns = append(l.table.OpenSigns, apptable.OpenSign{Trouble: t, After: humanize.List(f.Entries), Dir: f.Dir})
			}
		}
	}
	l.Summary.Findings = summary.OneForEachBug(l.Summary.Findings)
}

func (l *listing) exampleOf(found ledger.Finding) *failedRun { return l.failed[found.Cases[0].Try] }

func (l *listing) findingOf(found ledger.Finding) *summary.Finding {
	example := found.Cases[0]
	shownBy := func(c ledger.Case) summary.Finding { return l.failed[c.Try].shows[keyOf(c.Failure)] }

	f := shownBy(example)
	f.Standing = standings[example.Standing]
	f.Alone = example.Standing == ledger.Confirmed && len(example.Try.Results) == 1
	f.Entries = found.Entries()
	if l.record.FindsLosses(example.Check) {
		f.Losing = found.HitEntries()
	}
	f.Runs = found.Tries
	f.Tries = max(example.Probes, found.Tries-1)
	if example.Standing == ledger.Confirmed {
		f.Repeated = found.Tries - 1
	}
	if f.Faultless {
		f.Ordinary = l.ordinary
	}

	first := shownBy(found.First)
	f.ExampleCPU = f.CPU
	f.After = first.After
	f.CPU = first.CPU
	f.FirstDir = first.Dir

	for _, c := range found.Peers()[1:] {
		other := shownBy(c)
		hasNewWay := len(sets.Except(other.Troubles, f.Troubles)) > 0
		if hasNewWay || f.Step == nil && other.Step != nil {
			f.Step = cmp.Or(f.Step, other.Step)
			f.Troubles = sets.Union(f.Troubles, other.Troubles)
			f.Below = append(f.Below, summary.OtherRun{Reason: summary.AfterEntries(c.Blamed) + ": " + other.Reason, Dir: other.Dir})
		}
	}
	return &f
}

// tryInContainers repeats a failure that needs no fault, because virtual time may be its cause. No copy runs now.
func (l *listing) tryInContainers(ctx context.Context) {
	i := slices.IndexFunc(l.Summary.Findings, (*summary.Finding).AwaitsContainers)
	if i < 0 {
		return
	}

	f := l.Summary.Findings[i]
	found := l.ledger.Findings()
	example := l.exampleOf(found[slices.IndexFunc(found, func(other ledger.Finding) bool { return other.Cases[0].Check == f.Symptom })])
	l.Event("virtual time may be the cause, so the run is repeated in containers; Docker builds or pulls the images first")
	for l.ordinary.WantsTry() && ctx.Err() == nil {
		o := l.Run(ctx, hunt.Outcome{Run: example.Run, Replayed: f.Dir})
		o.CountAsOrdinary(f, example.Symptoms.Only(f.Checks))
		l.Summary.Examining++
		l.Release(o)
	}
}

// releaseUnnamed removes the failed runs that the summary does not name. A plain bug fails dozens of entries.
func (l *listing) releaseUnnamed() {
	named := map[string]bool{}
	for _, dir := range l.Summary.RunDirs() {
		named[*dir] = true
	}
	for _, run := range l.failed {
		run.Kept = named[run.Dir]
		l.Release(run.Outcome)
	}
}
