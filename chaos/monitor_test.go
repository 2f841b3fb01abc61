package chaos

import (
	"testing"
	"time"

	"raftlab/chaos/fault"
	"raftlab/harness"
)

func TestTheTimeWithoutALeaderBeginsWhenTheFaultIsInForce(t *testing.T) {
	election := harness.Election{At: 11 * time.Second, Term: 2}

	for inForce, want := range map[time.Duration]string{0: "", 9 * time.Second: " (no leader for 2s)"} {
		var p run
		p.active.inForce = []fault.Record{{From: time.Second, InForce: inForce, HitLeader: true, Term: 1}}

		got := p.leaderlessBefore(election, nil)
		if got != want {
			t.Errorf("for a fault that is in force at %v, the line ends with %q, want %q", inForce, got, want)
		}
	}
}
