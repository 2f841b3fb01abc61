package verdict

import (
	"slices"
	"testing"
	"time"

	"raftlab/chaos/fault"
	"raftlab/harness"
)

func TestAMajorityIsMissingUntilTCPHasNoticedTheHeal(t *testing.T) {
	members := []string{"n1", "n2"}
	cut := fault.Record{
		Fault: fault.Fault{Kind: fault.Partition}, Members: members, Effect: fault.Effect{Cut: []harness.Link{{From: "n1", To: "n2"}, {From: "n2", To: "n1"}}},
		From: time.Second, To: 31 * time.Second, HealedAt: 31 * time.Second, ResentAt: 53 * time.Second,
	}
	if got := withoutMajority([]fault.Record{cut}, possible); !slices.Equal(got, []harness.Interval{{From: cut.From, To: cut.ResentAt}}) {
		t.Errorf("the times without a majority are %v, want 1s to 53s", got)
	}
}
