package verdict

import (
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/observe/exits"
)

// checkProcesses adds what a hunt must know of the processes: a busy loop, a signal from outside, and the ends of the client.
func (j *judge) checkProcesses() {
	if j.Halt != nil && j.Halt.Endless {
		j.add(checklist.Loops, func() Check {
			const advice = "; virtual time cannot tell an endless loop from a busy-wait for another goroutine, " +
				"so make the loop block or sleep, or use another backend"
			return Check{Verdict: Unknown, Looked: "the CPU time of each node between two waits", Reason: j.Halt.Loop + advice}
		})
	}

	signalled := j.firstExits(exits.Signalled)
	j.result.Signalled = ""
	if len(signalled) > 0 {
		j.result.Signalled = signalled[0].String()
	}

	if j.ClientEnds != "" && j.Failed.Load == "" { // otherwise the check has its reason already
		j.add(checklist.Load, func() Check {
			reason := "the client exited unexpectedly, so wrong replies may have been recorded as unknown: " + j.ClientEnds + "; see client.log"
			return Check{Verdict: Unknown, Looked: "the client processes", Reason: reason}
		})
	}
}

// hasHungStatus reports whether a run lacks a verdict while a node gives no status. In virtual time, no busy machine can cause this.
func (j *judge) hasHungStatus() bool {
	isUndecided := j.result.Verdict == Unknown && !j.Interrupted
	return isUndecided && j.Speed != nil && j.Converged != nil && j.Converged.Unreadable != ""
}
