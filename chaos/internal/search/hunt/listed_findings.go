package hunt

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/failure"
	"raftlab/chaos/internal/search/ledger"
)

// This file makes the findings of an application's summary from those of its ledger, and keeps the runs that they name.

// standing is the value of Finding.Standing.
type standing string

const (
	confirmed   standing = "confirmed"
	unconfirmed standing = "unconfirmed"
	dismissed   standing = "dismissed"
)

var standings = map[ledger.Standing]standing{ledger.Confirmed: confirmed, ledger.Open: unconfirmed, ledger.Dismissed: dismissed}

// failedRun is a run with a failure that no known finding accepts.
type failedRun struct {
	*outcome
	shows map[string]Finding // what it says about each check
}

// noteFailures keeps a run if it has a new failure, and tells the user the first ones of each check.
func (l *listing) noteFailures(try *ledger.Try, o *outcome) {
	if len(try.Failures) == 0 {
		return
	}

	o.failure = nil
	for _, check := range failedChecks(o) {
		o.failure = append(o.failure, failure.Symptom{Check: check, Title: o.Application.Title(check.Name), Reason: check.Reason})
	}

	// The schedule has grown since the start of the copy, which may not have reached its end.
	o.run = application.Begun(try.Schedule(l.Seed), o.Faults)
	if len(try.Results) == 0 {
		o.run = (&ledger.Plan{Load: try.Load, Rest: try.Lasted}).Schedule(l.Seed)
	}
	if err := os.WriteFile(o.scheduleFile(), []byte(o.run.String()), 0o644); err != nil {
		l.event("the schedule of a failed run is not saved: " + humanize.OneLine(err))
	}

	run := &failedRun{outcome: o, shows: map[string]Finding{}}
	for _, f := range try.Failures {
		if l.ledger.Accepts(f.Check, f.Blamed) {
			continue
		}
		shown := l.describe(f, o)
		run.shows[f.Check] = shown

		isConfirmed := func(other *Finding) bool { return other.Symptom == f.Check && other.Standing == confirmed }
		if !try.IsProbe() && !slices.ContainsFunc(l.summary.Findings, isConfirmed) {
			l.event(humanize.Shorten(fmt.Sprintf("the check %q has failed %s", f.Check, afterEntries(f.Blamed)), lineMax))
		}
	}

	if len(run.shows) > 0 {
		o.kept = true
		l.failed[try] = run
	}
}

func afterEntries(blamed []string) string {
	switch len(blamed) {
	case 0:
		return "without any fault"
	case 1:
		return "after " + blamed[0]
	}
	return fmt.Sprintf("after one of %d entries", len(blamed))
}

// describe returns what one run says about a failure.
func (l *listing) describe(failed ledger.Failure, o *outcome) Finding {
	checks := []string{failed.Check}
	f := Finding{
		Symptom: failed.Check, Checks: checks, Symptoms: checks, Also: o.failure.Without(checks).Names(), Safety: failed.Proven,
		After: time.Since(l.began), CPU: l.summary.CPU.spent(), Excuse: o.excuse,
		Faults: faultsOf(o.run), Promise: promiseOf(o.run, len(o.Nodes)),
		Schedule: o.run.String(), Dir: o.Dir, Folder: l.Folder, Repeat: l.Command(o.scheduleFile()),
		Struck: o.Application.Struck(checks, o.Faults), Faultless: len(failed.Blamed) == 0, Step: o.stepStory(failed.Check),
		shown: o, failure: o.failure.Only(checks),
	}
	if application.IsWorkCheck(failed.Check) && f.Step == nil && !l.space.Virtual { // that run would not list the usual writes by itself
		f.Repeat += " --baseline " + humanize.Quoted(filepath.Join(l.Dir, application.BaselineFile))
	}

	f.Reason = f.failure[0].Reason
	if f.Step != nil { // the title has it
		f.Reason = strings.TrimPrefix(f.Reason, humanize.Printable("if "+f.Step.Condition+": "))
	}

	for _, t := range o.Application.Troubles() {
		if t.Check() == failed.Check {
			f.Troubles = fault.Union(f.Troubles, []string{string(t.Symptom)})
		}
	}
	f.narrate()
	return f
}

func (l *listing) updateFindings() {
	l.summary.Findings = nil
	l.table.OpenSigns = nil

	for i, found := range l.ledger.Findings() {
		f := l.findingOf(found)
		f.Number = i + 1
		l.summary.Findings = append(l.summary.Findings, f)

		for _, t := range f.shown.Application.Troubles() {
			if f.Standing == unconfirmed && t.Check() == f.Symptom && f.shown.Application.Uncontrolled(t) {
				l.table.OpenSigns = append(l.table.OpenSigns, OpenSign{Trouble: t, After: humanize.List(f.Entries), Dir: f.Dir})
			}
		}
	}
}

func (l *listing) findingOf(found ledger.Finding) *Finding {
	example := found.Cases[0]
	shownBy := func(t *ledger.Try) Finding { return l.failed[t].shows[example.Check] }

	f := shownBy(example.Try)
	f.Standing = standings[example.Standing]
	f.Alone = example.Standing == ledger.Confirmed && len(example.Try.Results) == 1
	f.Entries = found.Entries()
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

	for _, c := range found.Cases[1:] {
		other := shownBy(c.Try)
		hasNewWay := len(fault.Except(other.Troubles, f.Troubles)) > 0
		if c.Standing == example.Standing && (hasNewWay || f.Step == nil && other.Step != nil) {
			f.Step = cmp.Or(f.Step, other.Step)
			f.Troubles = fault.Union(f.Troubles, other.Troubles)
			f.Below = append(f.Below, OtherRun{Reason: afterEntries(c.Blamed) + ": " + other.Reason, Dir: other.Dir})
		}
	}
	return &f
}

// tryInContainers repeats a failure that needs no fault, because virtual time may be its cause. No copy runs now.
func (l *listing) tryInContainers(ctx context.Context) {
	i := slices.IndexFunc(l.summary.Findings, (*Finding).awaitsContainers)
	if i < 0 {
		return
	}

	f := l.summary.Findings[i]
	l.event("virtual time may be the cause, so the same run follows in containers")
	for l.ordinary.wantsTry() && ctx.Err() == nil {
		o := l.execute(ctx, outcome{run: f.shown.run, replayed: f.Dir})
		l.ordinary.add(o, f)
		l.summary.Examining++
		l.release(o)
	}
}

// releaseUnnamed removes the failed runs that the summary does not name. A plain bug fails dozens of entries.
func (l *listing) releaseUnnamed() {
	named := map[string]bool{}
	for _, dir := range l.summary.runDirs() {
		named[*dir] = true
	}
	for _, run := range l.failed {
		run.kept = named[run.Dir]
		l.release(run.outcome)
	}
}

// runDirs returns the fields that name the directory of a run.
func (s *Summary) runDirs() (dirs []*string) {
	for _, f := range s.Findings {
		dirs = append(dirs, &f.Dir, &f.FirstDir)
		for i := range f.Below {
			dirs = append(dirs, &f.Below[i].Dir)
		}
		if f.Ordinary != nil {
			dirs = append(dirs, &f.Ordinary.Dir)
		}
	}
	for i := range s.Undecided {
		dirs = append(dirs, &s.Undecided[i].Dir)
	}
	if s.Table != nil {
		for i := range s.Table.Suspicions {
			dirs = append(dirs, &s.Table.Suspicions[i].Dir)
		}
	}
	return dirs
}
