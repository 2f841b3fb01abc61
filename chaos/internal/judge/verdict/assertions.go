package verdict

import (
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
)

func checkAssertions(found record.Assertions) Check {
	c := passing(found.Messages, humanize.Count(found.Messages, "assertion")+" in the nodes").with(Pass, found.Violated)
	if found.Violated != "" {
		c.Verdict = Fail
	}
	if len(found.Unreached) > 0 {
		c.Looked += "; never reached in any run: " + strings.Join(found.Unreached, ", ")
	}
	return c
}
