package verdict

import (
	"slices"

	"raftlab/chaos/internal/judge/checklist"
	"raftlab/internal/sets"
)

// This file has the views of a result that a hunt needs, because it can repeat a run or ask the user later.

// DespiteOverload returns the result as if the machine had not been overloaded, so that missed time limits fail again. A hunt repeats
// such a run on its own.
func (r Result) DespiteOverload() Result {
	r.Checks = slices.Clone(r.Checks)
	for i, c := range r.Checks {
		if c.Late == "" || !c.Is(Waiting, Recovery) {
			continue
		}

		c.Excused = false
		c.Verdict = Fail
		c.Reason = c.Late
		r.Checks[i] = c
		r.Verdict = Fail
		r.ExitCode = ExitFail
		r.Failure = failure(r.Checks)
		r.Reason = r.reason(false)
	}
	return r
}

// IsQuestion reports whether the check is UNKNOWN because only the user can declare what the lab has observed.
func (c Check) IsQuestion() bool {
	return c.Name == checklist.Replies || c.Name == checklist.ServiceExits || c.Name == checklist.Destinations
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
