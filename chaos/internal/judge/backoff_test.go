package judge

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/record"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

func TestAMajorityIsMissingUntilTCPHasNoticedTheHeal(t *testing.T) {
	members := []string{"n1", "n2"}
	cut := fault.Record{
		Fault: fault.Fault{Kind: fault.Partition}, Members: members, Effect: fault.Effect{Cut: []control.Link{{From: "n1", To: "n2"}, {From: "n2", To: "n1"}}},
		From: time.Second, To: 31 * time.Second, HealedAt: 31 * time.Second, ResentAt: 53 * time.Second,
	}
	if got := modelOf(record.Record{Faults: []fault.Record{cut}}).Times(duty.NoQuorum); !slices.Equal(got, []control.Interval{{From: cut.From, To: cut.ResentAt}}) {
		t.Errorf("the times without a majority are %v, want 1s to 53s", got)
	}
}

func TestNoServiceIsExpectedWhileTheMajorityWaitsForTCP(t *testing.T) {
	members, verified := []string{"n1", "n2", "n3"}, fault.Evidence{Outcome: fault.Verified}
	crash := fault.Record{
		Number: 2, Fault: fault.Fault{Kind: fault.Crash}, Members: members, Effect: fault.Effect{Down: []string{"n2"}}, Evidence: verified,
		From: 32 * time.Second, To: 40 * time.Second,
	}
	for resent, want := range map[time.Duration]bool{0: false, 53 * time.Second: true} {
		cut := fault.Record{
			Number: 1, Fault: fault.Fault{Kind: fault.Partition}, Members: members, Effect: fault.Effect{Down: []string{"n1"}}, Evidence: verified,
			From: time.Second, To: 31 * time.Second, ResentAt: resent,
		}
		j := &trial{Record: record.Record{Summary: record.Summary{Faults: []fault.Record{cut, crash}}, Functions: []linearizability.Kind{linearizability.Put}}}
		if c := coverageIn(j.Record); strings.Contains(c.Looked, "there was no quorum: #2") != want {
			t.Errorf("with a retransmission at %v, want the crash exempt: %v; got %+v", resent, want, c)
		}
	}
}
