package warmup

import (
	"context"
	"strings"
	"testing"

	"raftlab/harness"
)

// reporting is a system whose nodes report their state.
type reporting struct{ harness.System }

func (reporting) Inspect(context.Context, string) (harness.Status, error) {
	return harness.Status{}, nil
}

func TestFollowersMustNameTheAddressOfTheirLeader(t *testing.T) {
	nodes := []harness.Node{{Name: "n1", Address: "n1:80"}, {Name: "n2", Address: "n2:80"}}
	for leader, wrong := range map[string]bool{"": true, "1": true, "n1:80": false} {
		why := unusable(map[string]harness.Status{"n1": {Role: "leader", Term: 1}, "n2": {Role: "follower", Term: 1, Leader: leader}}, nodes, reporting{})
		if strings.Contains(why, "Status.Leader") != wrong || strings.Contains(why, "LeaderReporter") != wrong {
			t.Errorf("with the leader %q, the lab says %q", leader, why)
		}
	}
}
