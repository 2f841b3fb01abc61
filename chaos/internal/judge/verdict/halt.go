package verdict

import (
	"slices"

	"raftlab/chaos/internal/judge/checklist"
)

// dropAfterHalt removes the checks that say nothing about the system, because the lab has killed its nodes.
func (j *judge) dropAfterHalt() {
	j.result.Checks = slices.DeleteFunc(j.result.Checks, j.lacksNodes)
}

func (j *judge) followsFromHalt(s sighting) bool { return j.lacksNodes(*s.outcome) }

// lacksNodes reports whether a check needs the nodes that a halt has killed. A wrong answer stays wrong.
func (j *judge) lacksNodes(c Check) bool {
	switch {
	case j.Halt == nil:
		return false
	case j.Halt.Endless && c.Verdict == Unknown && !c.Excused: // the loop is the reason why they are
		return c.Name != checklist.Loops
	case c.Name == checklist.Availability: // its waits end at the halt
		return c.Verdict != Fail
	case c.Name == HealedCheck:
		return len(j.crashes()) == 0
	}
	return !c.Is(Safety) || slices.Contains([]string{CopiesCheck, "load"}, c.Name)
}
