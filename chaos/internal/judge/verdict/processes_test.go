package verdict

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/record"
	"raftlab/internal/harness/control"
)

func TestALoopThatHasEndedItsRunLeavesItUnknown(t *testing.T) {
	for _, endless := range []bool{false, true} {
		j := &judge{}
		j.Halt = &record.Halt{At: time.Second, Loop: "n1 was in main.apply", Endless: endless}
		j.checkProcesses()

		doubts := slices.ContainsFunc(j.result.Checks, func(c Check) bool { return c.Verdict == Unknown && strings.Contains(c.Reason, "main.apply") })
		if doubts != endless {
			t.Errorf("with Endless %t, got %+v", endless, j.result.Checks)
		}
	}
}

func TestAClientProgramThatHasEndedLeavesTheRunUnknown(t *testing.T) {
	j := &judge{}
	j.ClientEnds = "2 times; the last error: KeyError"
	j.checkProcesses()

	if j.worst() != Unknown || !strings.Contains(j.result.Checks[0].Reason, "KeyError") {
		t.Errorf("got %+v", j.result.Checks)
	}
}

func TestANodeWhoseStatusHangsIsLostOnlyInVirtualTime(t *testing.T) {
	for _, speed := range []*control.Speed{nil, {}} {
		j := &judge{}
		j.result.Verdict = Unknown
		j.Converged = &record.Converged{Unreadable: "n1"}
		j.Speed = speed

		if j.hasHungStatus() != (speed != nil) {
			t.Errorf("with the speed %v, got %t", speed, j.hasHungStatus())
		}
	}
}

func TestALongFirstStartIsUnknownUnlessItIsDeclared(t *testing.T) {
	for declared, want := range map[time.Duration]bool{0: true, time.Minute: false} {
		j := &judge{}
		j.FirstStart = time.Minute
		j.Recovery = declared

		c := j.checkCoverage()
		if strings.Contains(c.Reason, "add this to x-raftlab: recovery: 1m0s") != want || want && c.Verdict != Unknown {
			t.Errorf("with the recovery %v, got %+v", declared, c)
		}
	}
}
