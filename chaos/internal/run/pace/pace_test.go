package pace

import (
	"testing"
	"time"

	"raftlab/chaos/internal/record"
	"raftlab/harness"
)

func named(nodes ...string) func() []string {
	return func() []string { return nodes }
}

func TestOnlyTheFirstFailoverIsMeasured(t *testing.T) {
	var p Pace
	p.NoteFailover(3 * time.Second)
	p.NoteFailover(9 * time.Second)

	if got := p.Election(); got != 3*time.Second {
		t.Errorf("got %v", got)
	}
}

func TestALongOperationTimeoutRaisesOnlyTheDefaultBoundOfClients(t *testing.T) {
	const timeout = time.Minute
	p := Pace{Nodes: named("a", "b"), OperationTimeout: timeout}
	if got := p.Bounds().Client; got < 2*timeout {
		t.Errorf("a client may wait for %v at each of two nodes, but its bound is %v", timeout, got)
	}
	p.Overrides.Client = 5 * time.Second
	if got := p.Bounds().Client; got != p.Overrides.Client {
		t.Errorf("the user's bound of %v has become %v", p.Overrides.Client, got)
	}
}

func TestClientsMayWaitLongerIfTheyPauseBetweenOperations(t *testing.T) {
	for pause, want := range map[time.Duration]time.Duration{time.Second: 12 * time.Second, 25 * time.Second: 36 * time.Second} {
		p := Pace{Nodes: named("n1"), Interval: pause}
		if got := p.Bounds().Client; got != want {
			t.Errorf("a client that pauses for %v may wait %v, want %v", pause, got, want)
		}
	}
}

func TestASlowFirstStartRaisesNoBound(t *testing.T) {
	p := Pace{Nodes: named("n1"), FirstStart: 20 * time.Second, FirstElection: 9 * time.Second}

	if got, want := p.Bounds(), (record.Bounds{}).Or(1, harness.Pace{}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := p.Restart(); got != 29*time.Second {
		t.Errorf("a restart may take %v, want 29s", got)
	}
}
