package verdict

import (
	"slices"
	"time"

	"raftlab/chaos/internal/explain/checklist"
)

// Halt is the end of an interrupted run in virtual time: the lab has killed all nodes and clients at once.
type Halt struct {
	At   time.Duration `json:"at_ns"`
	Loop string        `json:"loop,omitempty"` // names the process that was computing without a wait, if any
}

// dropAfterHalt removes the checks that would blame the system for the nodes that the lab has killed. A wrong answer stays wrong.
func (j *judge) dropAfterHalt() {
	if j.Halt == nil {
		return
	}

	needsNodes := func(c Check) bool {
		if c.Name == checklist.Availability { // its waits end at the halt
			return c.Verdict != Fail
		}
		if c.Name == HealedCheck {
			return len(j.crashes()) == 0
		}
		return !c.Is(Safety) || slices.Contains([]string{CopiesCheck, "load"}, c.Name)
	}
	j.result.Checks = slices.DeleteFunc(j.result.Checks, needsNodes)
}
