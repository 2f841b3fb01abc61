package judge

import (
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

// An isolated leader still reports the role leader. Therefore the time without a leader must begin at the fault, and not when the
// monitor sees no leader.
func TestTimeWithoutALeaderCountsFromTheFaultAtTheLeader(t *testing.T) {
	faults, _, elections := honest() // n1 is isolated at 10 s, n2 is elected at 11 s, and a follower is paused at 30 s
	seen := monitoring.Observed{Elections: elections}
	if got := intervals.Total(duty.TimesWithoutLeader(record.TimelineOf(faults...), seen)); got != time.Second {
		t.Errorf("the time without a leader is %v, want 1s", got)
	}
	seen.Leaderless = []control.Interval{{From: 10500 * time.Millisecond, To: 11 * time.Second}, {From: 0, To: 2 * time.Second}}
	if got := intervals.Total(duty.TimesWithoutLeader(record.TimelineOf(faults...), seen)); got != 3*time.Second {
		t.Errorf("the time without a leader is %v; want 3s: 1s from the fault to the election, and 2s that the monitor reported at the start of the run", got)
	}
	seen.Elections = elections[:1]
	if got := intervals.Total(duty.TimesWithoutLeader(record.TimelineOf(faults...), seen)); got != 12*time.Second {
		t.Errorf("no node was elected after the fault, so want 12s without a leader: 10s during the fault and 2s before it; got %v", got)
	}
	seen = monitoring.Observed{Elections: elections}
	faults[0].InForce = faults[0].From + 600*time.Millisecond
	if got := intervals.Total(duty.TimesWithoutLeader(record.TimelineOf(faults...), seen)); got != 400*time.Millisecond {
		t.Errorf("the leader was isolated 400ms before the election, but the time without a leader is %v", got)
	}
	seen.Elections = []monitoring.Election{elections[0], {Term: 2, At: faults[0].To + time.Minute}}
	if got, want := intervals.Total(duty.TimesWithoutLeader(record.TimelineOf(faults...), seen)), faults[0].To-faults[0].InForce; got != want {
		t.Errorf("the old leader led again from the heal until an election a minute later, so want %v without a leader, got %v", want, got)
	}
}

// The kernel may kill a node long after the fault `memory` has begun.
func TestALeaderThatTheKernelKilledLaterAddsNoTimeWithoutALeader(t *testing.T) {
	w := fault.Record{Number: 1, Leader: "n1", Term: 1, To: 20 * time.Second, Evidence: fault.Evidence{Outcome: fault.Verified},
		Killed: map[string]control.Interval{"n1": {From: 18 * time.Second, To: 20 * time.Second}}}
	become(&w, fault.Memory, fault.Leader, "n1")
	w.Effect.Down, w.HitLeader = []string{"n1"}, true
	seen := monitoring.Observed{Elections: []monitoring.Election{{Term: 2, At: 19 * time.Second}}}
	if gaps := duty.TimesWithoutLeader(record.TimelineOf(w), seen); len(gaps) > 0 {
		t.Errorf("the monitor reports when the leader is gone, so the fault must add no time without a leader; got %v", gaps)
	}
}
