package verdict

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/application"
	"raftlab/linearizability"
)

// slowPatterns are the violations in a history that say only that something has taken too long.
var slowPatterns = []linearizability.Pattern{"late-expiry", "silent-stream", "idle-lock"}

// excuseOverload makes each check UNKNOWN that has failed only for slowness, if the machine was overloaded.
func (j *judge) excuseOverload() {
	if j.Overload.IsZero() {
		return
	}

	onlySlowPatterns := len(j.result.Evidence.Violations) > 0
	for pattern := range j.result.Evidence.Violations {
		onlySlowPatterns = onlySlowPatterns && slices.Contains(slowPatterns, pattern)
	}

	for i, c := range j.result.Checks {
		waited := c.Is(Waiting, Recovery) && c.Name != application.WorkIsDoneOnce
		slowHistory := i == 0 && onlySlowPatterns // the workloads with these patterns have one checker, which comes first
		if c.Verdict != Fail || !waited && !slowHistory {
			continue
		}

		c.Late = c.Reason
		c.Excused = true
		j.result.Checks[i] = c.with(Unknown,
			fmt.Sprintf("the machine was overloaded (%v), so the system may not be to blame: %s", j.Overload, c.Late))
	}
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
