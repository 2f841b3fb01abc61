package verdict

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
)

// checkEarlyEnd keeps a run from passing that has left out a part of its schedule for a failure which no check confirms.
func (j *judge) checkEarlyEnd() {
	hasFailed := slices.ContainsFunc(j.result.Checks, func(c Check) bool { return c.Verdict == Fail })
	reason := j.earlyEnd()
	if reason != "" && !hasFailed && !j.Interrupted && j.LimitReached == 0 {
		j.add(checklist.WholeSchedule, func() Check { return Check{Verdict: Unknown, Reason: reason} })
	}
}

func (j *judge) earlyEnd() string {
	if d := j.Decided; d != nil {
		return fmt.Sprintf("the run stopped at %v because the check %q failed, but the full record does not confirm the failure; use --keep-going",
			humanize.Duration(d.At), d.Check)
	}

	for _, f := range j.Faults {
		if f.Chain.BrokeOff() && !j.NoFailover {
			return fmt.Sprintf("the cluster did not recover after fault #%d, but the record does not prove a stall", f.Number)
		}
	}
	return ""
}
