package inject

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/active"
	"raftlab/chaos/internal/run/console"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/internal/run/pace"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/linearizability"
)

// oneNode is a cluster whose only node runs.
type oneNode struct{ harness.Cluster }

func (oneNode) Nodes() []harness.Node { return []harness.Node{{Name: "n1"}} }

func (oneNode) Endpoint(context.Context, string) (string, error) { return "127.0.0.1:1", nil }

func (oneNode) Probe(context.Context, string) (harness.Probe, error) {
	return harness.Probe{State: harness.Running}, nil
}

// monitored returns an injector whose observer follows the statuses of a system, and a crash that is due.
func monitored(t *testing.T, system harness.System) (*Injector, *Scheduled) {
	dir, err := harness.CreateRunDir(t.TempDir(), "test", 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	o := &live.Observer{Cluster: oneNode{}, System: system, Dir: dir, Console: new(console.Console), OnLeaderChange: func() {}, Faults: new(active.Faults)}
	if err := o.Open(t.Context(), linearizability.Header{}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		o.StopMonitor()
		o.Close()
	})

	in := &Injector{Observer: o, Faults: o.Faults, Console: o.Console, Pace: &pace.Pace{Nodes: o.Nodes}}
	return in, NewScheduled(schedule.Event{}, fault.Injection{Fault: fault.Fault{Kind: fault.Crash}, Cluster: o.Cluster, System: system})
}

// settling is a store that reports for some time that it cannot tolerate another fault, for example because its primary looks for a new
// synchronous standby.
type settling struct {
	harness.System
	until time.Time
}

func (s settling) Inspect(context.Context, string) (harness.Status, error) {
	return harness.Status{Role: "leader", Term: 1, Unready: time.Now().Before(s.until)}, nil
}

func TestAFaultWaitsUntilTheSystemIsReadyForIt(t *testing.T) {
	for _, c := range []struct {
		needs time.Duration
		ready bool
	}{{0, true}, {7 * time.Second, true}, {time.Hour, false}} {
		synctest.Test(t, func(t *testing.T) {
			in, crash := monitored(t, settling{until: time.Now().Add(c.needs)})
			began := time.Now()
			err := in.awaitReadyForFault(t.Context(), crash)
			if took := time.Since(began); c.ready && (err != nil || took < c.needs || took > c.needs+time.Second) {
				t.Errorf("the system is ready after %v, but the fault began after %v with the error %v", c.needs, took, err)
			}
			if !c.ready && (err == nil || !strings.Contains(err.Error(), "was not ready for another fault")) {
				t.Errorf("the system is never ready, but the error is %v", err)
			}
		})
	}
}

// electing is a store without a leader until a certain time.
type electing struct {
	harness.System
	until time.Time
}

func (s electing) Inspect(context.Context, string) (harness.Status, error) {
	if time.Now().Before(s.until) {
		return harness.Status{Role: "candidate", Term: 1}, nil
	}
	return harness.Status{Role: "leader", Term: 1}, nil
}

func TestAShortBoundDoesNotShortenTheSearchForTheTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, crash := monitored(t, electing{until: time.Now().Add(5 * time.Second)})
		in.Pace.Declared.Election = 2 * time.Second
		in.Pace.Overrides = record.Bounds{Leader: time.Millisecond, Client: time.Millisecond, Converge: time.Millisecond}
		if err := in.findLeader(t.Context(), crash, in.Observer.Nodes()); err != nil || crash.Leader != "n1" {
			t.Errorf("n1 leads after 5 s, but the lab gave up and returned the leader %q and the error %v", crash.Leader, err)
		}
		if got := in.Pace.Bounds(); got.Leader != time.Millisecond || got.Client != time.Millisecond || got.Converge != time.Millisecond {
			t.Errorf("the verdict must use the bounds of the test, not %+v", got)
		}
	})
}
