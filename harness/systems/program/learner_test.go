package program

import (
	"slices"
	"testing"

	"raftlab/harness"
)

func TestLearnerIsATaskOnlyBesideAdd(t *testing.T) {
	for isTask, names := range map[bool][]string{false: {"learner"}, true: {"learner", "add", "member"}} {
		d := &Commands{OfClient: names}
		isOrdinary := slices.Contains(d.Commands(), "learner")
		if err := d.Check(); err != nil || d.Performs(harness.LearnerTask) != isTask || isOrdinary == isTask {
			t.Errorf("%v: got the error %v and the ordinary commands %v", names, err, d.Commands())
		}
	}
}
