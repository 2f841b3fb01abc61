package run

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/run/pace"
)

// stuckNode is a cluster of one node that never becomes ready.
type stuckNode struct{ oneNode }

func (stuckNode) Endpoint(context.Context, string) (string, error) {
	return "", errors.New("no answer")
}

func TestAWaitForAnElectionThatEndsEarlyIsNotAMissedElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := opened(t, Test{Cluster: newSlowCluster(0, 0), System: unreadableStore{}}) // its monitor sees no election
		defer p.observer.StopMonitor()
		if _, err := placed(t, p.faults, "ring all", "n1", five...); err != nil {
			t.Fatal(err)
		}
		paused, err := placed(t, p.faults, "pause n2", "n1", five...) // now the leader n1 reaches only n5
		if err != nil {
			t.Fatal(err)
		}
		paused.Term = 1
		time.AfterFunc(time.Second, func() { p.faults.End(fault.Record{Number: 1}) }) // n1 has a majority again
		if p.takeover.awaitElection(t.Context(), paused) {
			t.Error("awaitElection reported an election, but no node was elected")
		}
		if got := p.pace.ElectionMax(); got != pace.MeasureMax {
			t.Errorf("no election was due, so the wait must not change the timeout for elections; got the timeout %v, want %v", got, pace.MeasureMax)
		}
		p.faults.End(paused)
		isolated, err := placed(t, p.faults, "partition leader", "n1", five...)
		if err != nil {
			t.Fatal(err)
		}
		isolated.Term = 1
		p.takeover.awaitElection(t.Context(), isolated)
		if got := p.pace.ElectionMax(); got >= pace.MeasureMax {
			t.Errorf("no node was elected within %v, so the lab must use a shorter timeout for the next election, but the timeout is %v", pace.MeasureMax, got)
		}
	})
}

func TestOnlyTheFirstFailedRecoveryDelaysTheRunForLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := assembled(t, Test{Cluster: stuckNode{}, System: store{}})
		for _, want := range []time.Duration{pace.MeasureMax, pace.UsualElection, pace.UsualElection} {
			began := time.Now()
			p.takeover.awaitReady(t.Context(), 0)
			if took := time.Since(began); took != want {
				t.Errorf("the lab waited %v for the node, want %v", took, want)
			}
		}
	})
}
