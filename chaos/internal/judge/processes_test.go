package judge

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/internal/harness/control"
)

func TestALoopThatHasEndedItsRunLeavesItUnknown(t *testing.T) {
	for _, endless := range []bool{false, true} {
		j := &trial{}
		j.Halt = &record.Halt{At: time.Second, Loop: "n1 was in main.apply", Endless: endless}
		j.check(checklist.Loops, checklist.Load)

		doubts := slices.ContainsFunc(j.result.Checks, func(c verdict.Check) bool {
			return c.Verdict == verdict.Unknown && strings.Contains(c.Reason, "main.apply")
		})
		if doubts != endless {
			t.Errorf("with Endless %t, got %+v", endless, j.result.Checks)
		}
	}
}

func TestAClientProgramThatHasEndedLeavesTheRunUnknown(t *testing.T) {
	j := &trial{}
	j.ClientEnds = "2 times; the last error: KeyError"
	j.check(checklist.Loops, checklist.Load)

	if j.worst() != verdict.Unknown || !strings.Contains(j.result.Checks[0].Reason, "KeyError") {
		t.Errorf("got %+v", j.result.Checks)
	}
}

func TestANodeWhoseStatusHangsIsLostOnlyInVirtualTime(t *testing.T) {
	for _, speed := range []*control.Speed{nil, {}} {
		j := &trial{}
		j.Converged = &record.Converged{Unreadable: "n1"}
		j.Speed = speed

		j.check()
		if (j.result.Obstacle == record.LostNode) != (speed != nil) {
			t.Errorf("with the speed %v, got the obstacle %q", speed, j.result.Obstacle)
		}
	}
}

func TestALongFirstStartIsUnknownUnlessItIsDeclared(t *testing.T) {
	for declared, want := range map[time.Duration]bool{0: true, time.Minute: false} {
		j := &trial{}
		j.FirstStart = time.Minute
		j.Recovery = declared

		c := coverageIn(j.Record)
		if strings.Contains(c.Reason, "add this to x-raftlab: recovery: 1m0s") != want || want && c.Verdict != verdict.Unknown {
			t.Errorf("with the recovery %v, got %+v", declared, c)
		}
	}
}
