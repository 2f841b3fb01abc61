package application

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
)

// This file says what the fault second-copy has shown: a failure, or only a suspicion.

// StopCheck returns the name of the check that a replica finishes its requests before it stops.
func StopCheck(service string) string { return "a replica of " + service + " stops without a loss" }

// FailsStop reports whether the fault fails its StopCheck. A load that calls the replicas itself stands for clients that may try again.
func FailsStop(c steps.SecondCopy) bool { return c.Drops && c.Stops[0].Caller != steps.Load }

// FailedStop returns the fault that has failed a check with this name.
func (r *Record) FailedStop(check string) (steps.SecondCopy, bool) {
	return sets.Find(r.SecondCopies, func(c steps.SecondCopy) bool { return FailsStop(c) && StopCheck(c.Service) == check })
}

// IsRace reports whether a trial is a part of the fault second-copy.
func (r *Record) IsRace(t steps.Trial) bool {
	return slices.ContainsFunc(r.SecondCopies, func(c steps.SecondCopy) bool { return c.Number == t.Number })
}

// Condition is that of the strike of a trial, with its second copy if it has had one.
func (r *Record) Condition(t steps.Trial) string {
	if r.IsRace(t) {
		return t.Strike.Sender + " runs twice, and " + t.Condition()
	}
	return t.Condition()
}

// Unpromised returns the fault that has doubled a service that may be meant to run alone. Its damage stays, so no check fails after it.
func (r *Record) Unpromised() (steps.SecondCopy, bool) {
	return sets.Find(r.SecondCopies, func(c steps.SecondCopy) bool { return c.Unpromised })
}

// Excused reports whether checks would fail, if the run had no Unpromised fault.
func (r *Record) Excused() bool {
	_, unpromised := r.Unpromised()
	return unpromised && len(r.violatedChecks()) > 0
}

// ExcusedChecks returns those checks.
func (r *Record) ExcusedChecks() []string { return sets.Except(r.violatedChecks(), r.FailedChecks()) }

// SuspectSecondCopies adds the suspicions of these faults to a record that has all else.
func (r *Record) SuspectSecondCopies() {
	for _, c := range r.SecondCopies {
		if c.Drops && !FailsStop(c) && !c.Unpromised {
			const text = "drops the in-flight request when a replica stops; its clients may retry; " +
				"send the load through a proxy to find out"
			r.Suspicions = append(r.Suspicions, Suspicion{Fault: c.Number, Container: c.Service, Text: text})
		}
	}

	if c, _ := r.Unpromised(); r.Excused() {
		text := fmt.Sprintf("does not tolerate a second copy: %s; it may be meant to run alone; if not, give it replicas in the compose file, "+
			"or hunt with --faults 'second-copy %s'", r.Title(r.violatedChecks()[0]), c.Service)
		r.Suspicions = append(r.Suspicions, Suspicion{Fault: c.Number, Container: c.Service, Text: text, Excuses: true})
	}
}
