package run

import (
	"testing"
	"time"

	"raftlab/harness"
)

type twoNodes struct{ harness.Cluster }

func (twoNodes) Nodes() []harness.Node { return []harness.Node{{Name: "a"}, {Name: "b"}} }

func TestALongOperationTimeoutRaisesOnlyTheDefaultBoundOfClients(t *testing.T) {
	const timeout = time.Minute
	p := &run{Test: Test{Cluster: twoNodes{}, OperationTimeout: timeout}, pace: newPace(harness.Pace{}, unanswered{})}
	if got := p.bounds().Client; got < 2*timeout {
		t.Errorf("a client may wait for %v at each of two nodes, but its bound is %v", timeout, got)
	}
	p.Bounds.Client = 5 * time.Second
	if got := p.bounds().Client; got != p.Bounds.Client {
		t.Errorf("the user's bound of %v has become %v", p.Bounds.Client, got)
	}
}
