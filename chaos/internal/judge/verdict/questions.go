package verdict

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record/declare"
	"raftlab/internal/sets"
)

// A question is something that the lab has observed, and whose meaning only the user can declare. It makes one check UNKNOWN. So by Worst, a
// proven violation comes first, then a question, and then PASS.

// askQuestions adds a check for each kind of question that the run has raised.
func (j *judge) askQuestions() {
	if q := j.Question; q != nil {
		j.lack(declare.Missing{Why: humanize.Printable(q.Why), Field: declare.UnknownReplies, Items: q.Unknown})
		j.add(checklist.Replies, func() Check { return Check{Verdict: Unknown, Reason: humanize.Printable(q.String())} })
	}

	undeclared := j.undeclaredExits()
	if len(undeclared) == 0 {
		return
	}

	var reasons, patterns []string
	for _, e := range undeclared {
		if !slices.Contains(patterns, e.Pattern()) {
			patterns = append(patterns, e.Pattern())
			reasons = append(reasons, e.String())
			j.result.LastLines = append(j.result.LastLines, e.LastLines()...)
		}
	}

	why := strings.Join(reasons, "; ")
	missing := declare.Missing{Why: why, Field: "exits", Patterns: append(exits.Patterns(j.Ends.Deliberate), patterns...)}
	j.lack(missing)
	j.add(checklist.ServiceExits, func() Check {
		return Check{Verdict: Unknown, Looked: humanize.Count(len(undeclared), "exit"), Reason: why + toAccept("this is intended", missing.Line())}
	})
}

// undeclaredExits leaves out a service whose exits have failed its own check, because a known finding must be able to accept them.
func (j *judge) undeclaredExits() []exits.OfService {
	var troubles []application.Trouble
	end := always.To
	if j.Halt != nil {
		end = j.Halt.At
	}
	if a := j.Application; a != nil {
		troubles = a.Troubles()
		if j.Interrupted { // the wait for the latest recovery may be about to find such a failure
			end = min(end, a.LastRecovered())
		}
	}

	return sets.Filter(j.Ends.Undeclared(), func(e exits.OfService) bool {
		hasFailed := func(t application.Trouble) bool { return t.Container == e.Node && t.HasExited() }
		return e.At < end && !slices.ContainsFunc(troubles, hasFailed)
	})
}

// mayLackSuccesses reports whether a check has failed for lack of successful operations, while some replies have no declared meaning.
func (j *judge) mayLackSuccesses(s sighting) bool {
	return j.Question != nil && !s.outcome.Is(Safety) && s.outcome.Name != checklist.Converged
}

// IsQuestion reports whether askQuestions has added the check.
func (c Check) IsQuestion() bool {
	return c.Name == checklist.Replies || c.Name == checklist.ServiceExits
}

// WithoutQuestions returns the result as if the user had answered its questions. A hunt goes on with this result, because a later run may
// prove a violation, and asks all that is Undeclared at its end.
func (r Result) WithoutQuestions() Result {
	others := sets.Filter(r.Checks, func(c Check) bool { return !c.IsQuestion() })
	if len(others) == len(r.Checks) {
		return r
	}

	r.Checks = others
	isOpen := func(c Check) bool { return c.Verdict != Pass && c.Verdict != Nothing }
	if r.Verdict == Unknown && !r.Interrupted && !slices.ContainsFunc(others, isOpen) {
		r.Verdict = Pass
		r.ExitCode = ExitPass
	}
	return r
}
