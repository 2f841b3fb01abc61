package verdict

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/application"
	"raftlab/linearizability"
)

// slowPatterns are the violations in a history that say only that something has taken too long.
var slowPatterns = []linearizability.Pattern{"late-expiry", "silent-stream", "idle-lock"}

// isOnlyLate reports whether a check has failed only for slowness, on an overloaded machine.
func (j *judge) isOnlyLate(s sighting) bool {
	if j.Overload.IsZero() {
		return false
	}

	onlySlowPatterns := len(j.result.Evidence.Violations) > 0
	for pattern := range j.result.Evidence.Violations {
		onlySlowPatterns = onlySlowPatterns && slices.Contains(slowPatterns, pattern)
	}

	c := *s.outcome
	waited := c.Is(Waiting, Recovery) && c.Name != application.WorkIsDoneOnce
	isOfPatterns := j.isOfHistory(c) && c.Name == j.Workload.Checkers[0].Name // further checkers are the test's own
	return waited || isOfPatterns && onlySlowPatterns
}

func (j *judge) sayOverloaded(_ sighting, c Check) Check {
	c.Late = c.Reason
	c.Excused = true
	c.Reason = fmt.Sprintf("the machine was overloaded (%v), so this may not be a bug in the system: %s", j.Overload, c.Late)
	return c
}

// DespiteOverload returns the result in which the long waits fail that only an overload has excused. A hunt repeats such a run alone.
func (r Result) DespiteOverload() Result {
	r.Checks = slices.Clone(r.Checks)
	for i, c := range r.Checks {
		if c.Late == "" || !c.Is(Waiting, Recovery) {
			continue
		}

		c.Excused = false
		r.Checks[i] = c.with(Fail, c.Late)
		r.Verdict = Fail
		r.ExitCode = ExitFail
		r.Failure = failure(r.Checks)
		r.Reason = r.reason(false)
	}
	return r
}
