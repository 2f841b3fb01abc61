package run

import (
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/internal/harness/monitoring"
)

func TestALongElectionWithManyTermsIsALivelock(t *testing.T) {
	const election = 25 * time.Second

	for terms, want := range map[int]bool{3: false, 100: true} {
		var seen monitoring.Observed
		for i := range terms {
			seen.Terms = append(seen.Terms, monitoring.Term{At: time.Second + election*time.Duration(i)/time.Duration(terms)})
		}

		if hasLivelock(seen, 0, election) != want {
			t.Errorf("%d terms: want %t", terms, want)
		}
	}
}

func TestAnElectionThatWaitsForASlowStartIsNoFailover(t *testing.T) {
	const start = 12 * time.Second
	crash := fault.Fault{Kind: fault.Crash}
	ofLeader := fault.Record{Number: 2, Fault: crash, From: time.Minute}

	for healedBefore, want := range map[time.Duration]time.Duration{time.Second: 0, 2 * start: start} {
		p := assembled(t, Test{System: store{}})
		p.pace.FirstStart = start
		p.faults.End(fault.Record{Number: 1, Fault: crash, HealedAt: ofLeader.From - healedBefore})
		p.takeover.keepFailover(ofLeader, start)

		if got := p.pace.Election(); got != want {
			t.Errorf("%v after a restart, the lab has measured %v, want %v", healedBefore, got, want)
		}
	}
}
