package hunt

import (
	"os"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
	"raftlab/internal/sets"
)

// triedStep is a step that a run of an application has begun, and what the run has shown about it.
type triedStep struct {
	application.Step
	events []schedule.Event
	faults []fault.Record

	blamed []string // the failed checks that it may have caused
	failed []string // those that no other step can have caused

	// proven means that each fault has evidence, that all worked again after `took`, and that each invariant held then.
	proven     bool
	took       time.Duration
	noEvidence bool
}

// stepsOf returns the steps that a run has begun. A run that was cut has judged those that it has finished.
func stepsOf(o *outcome, known *application.Record) (steps []triedStep) {
	if o.Application == nil {
		return nil
	}
	blamed := o.Application.Blamed(o.Faults)

	for _, planned := range known.Steps(o.run.Events) {
		foreign := func(f fault.Record) bool { return !planned.Has(f.Number) }
		step := triedStep{Step: planned, events: o.run.Events[planned.First-1 : planned.Last]}
		step.faults = slices.DeleteFunc(slices.Clone(o.Faults), foreign)
		if len(step.faults) == 0 {
			break
		}

		for check, faults := range blamed {
			own := slices.DeleteFunc(slices.Clone(faults), foreign)
			if len(own) > 0 {
				step.blamed = append(step.blamed, check)
			}
			if len(own) > 0 && len(own) == len(faults) {
				step.failed = append(step.failed, check)
			}
		}
		slices.Sort(step.failed)

		recovery, recovered := recoveryAfter(planned, o.Application)
		complete := len(step.faults) == len(step.events)
		step.noEvidence = slices.ContainsFunc(step.faults, func(f fault.Record) bool { return f.Evidence.Outcome != fault.Verified })
		step.proven = recovered && complete && !step.noEvidence && len(step.blamed) == 0 && o.Verdict != verdict.Environment
		step.took = recovery.Took
		steps = append(steps, step)
	}
	return steps
}

// recoveryAfter returns the wait after a step, and reports whether the services and the invariants were in order then.
func recoveryAfter(step application.Step, r *application.Record) (application.Recovery, bool) {
	for _, recovery := range slices.Backward(r.Recoveries) {
		if !step.Has(recovery.Fault) {
			continue
		}

		unchecked := func(i application.Invariant) bool {
			heldInTheEnd := i.Final && i.Output == ""
			return !heldInTheEnd && (i.HeldAt == 0 || i.HeldAt < recovery.From)
		}
		return recovery, len(recovery.Troubles) == 0 && !slices.ContainsFunc(r.Invariants, unchecked)
	}
	return application.Recovery{}, false
}

// blamed returns the steps that may have caused one of these failed checks.
func (o *outcome) blamed(checks []string) []triedStep {
	return slices.DeleteFunc(slices.Clone(o.steps), func(step triedStep) bool { return len(sets.Intersect(step.blamed, checks)) == 0 })
}

// trim leaves out of a failed run the faults that it has not reached. They are no cause, and a finding must not name them.
func (o *outcome) trim() {
	begun := application.Begun(o.run, o.Faults)
	if os.WriteFile(o.scheduleFile(), []byte(begun.String()), 0o644) == nil {
		o.run = begun
	}
}
