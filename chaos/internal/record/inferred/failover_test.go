package inferred

import (
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

func TestAFailoverNeedsAnotherLeaderAndAWriteAfterIt(t *testing.T) {
	f := fault.Record{Leader: "n1", HitLeader: true, From: 10, To: 20}
	for _, c := range []struct {
		elected monitoring.Election
		written time.Duration
		shown   bool
	}{
		{monitoring.Election{Node: "n2", At: 12}, 13, true},
		{monitoring.Election{Node: "n1", At: 12}, 13, false},
		{monitoring.Election{Node: "n2", At: 5}, 13, false},
		{monitoring.Election{Node: "n2", At: 12}, 21, false},
	} {
		put := linearizability.Operation{Kind: linearizability.Put, Call: c.written, Return: c.written}
		put.Outcome = linearizability.OK
		if _, err := FailoverDuring(f, []monitoring.Election{c.elected}, []linearizability.Operation{put}); (err == nil) != c.shown {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
