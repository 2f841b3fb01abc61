package expected

import (
	"fmt"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/overload"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/internal/harness/control"
)

// This file has the constructors for the rows of the table, and the predicates for causes that concern a whole run.

func pass(kinds ...checklist.Failure) columns    { return columns{}.pass(kinds...) }
func unknown(kinds ...checklist.Failure) columns { return columns{}.with(verdict.Unknown, kinds) }

func (c columns) pass(kinds ...checklist.Failure) columns { return c.with(verdict.Pass, kinds) }

func (c columns) with(v verdict.Verdict, kinds []checklist.Failure) columns {
	for _, kind := range kinds {
		c[kind] = v
	}
	return c
}

// on applies a function to the evidence of a violation. The result is zero if the evidence has another type.
func on[E, R any](f func(E) R) func(check.Violation) R {
	return func(v check.Violation) (result R) {
		if evidence, isOfType := v.Evidence.(E); isOfType {
			return f(evidence)
		}
		return result
	}
}

// in is like on for a predicate that also needs the record.
func in[E any](rec *record.Record, fits func(*record.Record, E) bool) func(check.Violation) bool {
	return on(func(evidence E) bool { return fits(rec, evidence) })
}

// throughout returns a Rule.meets function for a cause that was present either during the whole run or not at all.
func throughout(present bool) func(check.Violation) []control.Interval {
	return func(check.Violation) []control.Interval { return intervals.Whole(present) }
}

// because returns a rule that turns a violation into a warning.
func because(cause string, kind checklist.Failure, fits func(check.Violation) bool) Rule {
	warn := func(v check.Violation) check.Warning {
		return check.Warning{Text: v.Quote + "; tolerated because " + cause}
	}
	return Rule{Cause: cause, verdicts: pass(kind), fits: fits, warn: warn}
}

// autopilot returns a rule that tolerates an automatic change of the membership or the leader, with a warning, if the project declares an
// autopilot.
func autopilot[E any](rec *record.Record, habit string, kind checklist.Failure, fits func(*record.Record, E) bool) Rule {
	return because("the declared autopilot may "+habit, kind, on(func(evidence E) bool { return rec.Autopilot && fits(rec, evidence) }))
}

// adding returns a Rule.says function that appends text to the reason of an unproven failure. It doesn't mark the check as Excused, so a
// hunt won't try to confirm it.
func adding(text string) func(check.Violation, check.Report) check.Report {
	return func(_ check.Violation, c check.Report) check.Report {
		c.Reason += text
		return c
	}
}

// mayLackDestination reports whether a failure may only show that a service needs a destination that the lab has blocked. The service may
// then stall or exit, but nothing excuses wrong data or a crash.
func mayLackDestination(rec *record.Record, c check.Report) bool {
	return rec.Blocked.IsOpen() && (!c.Is(verdict.Safety) || c.IsPlainExit)
}

// sayAborted rewords a failure in a run that broke off.
func sayAborted(_ check.Violation, c check.Report) check.Report {
	c.Excused = true
	c.Reason = fmt.Sprintf("the check %q had already failed: %s", c.Name, humanize.Printable(c.Reason))
	return c
}

// mayLackSuccesses reports whether a check has failed for lack of successful operations, while some replies have no declared meaning.
func mayLackSuccesses(rec *record.Record, c check.Report) bool {
	return rec.Question != nil && !c.Is(verdict.Safety) && c.Name != checklist.Converged
}

// isOnlyLate reports whether a check has failed only for slowness, on an overloaded machine.
func isOnlyLate(rec *record.Record, c check.Report) bool {
	waited := c.Is(verdict.Waiting, verdict.Recovery) && c.Name != application.WorkIsDoneOnce
	return !rec.Overload.IsZero() && (waited || c.IsOnlyLate)
}

// sayOverloaded rewords a failure on an overloaded machine, and keeps its reason for a hunt.
func sayOverloaded(sign overload.Sign) func(check.Violation, check.Report) check.Report {
	return func(_ check.Violation, c check.Report) check.Report {
		c.Late = c.Reason
		c.Excused = true
		c.Reason = fmt.Sprintf("the machine was overloaded (%v), so this may not be a bug in the system: %s", sign, c.Late)
		return c
	}
}
