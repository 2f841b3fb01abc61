package run

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
)

// settling is a store that reports for some time that it cannot tolerate another fault, for example because its primary looks for a new
// synchronous standby.
type settling struct {
	store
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
			p := faulted(t, newSlowCluster(0, 0))
			p.monitor, p.System = new(monitoring.Monitor), settling{until: time.Now().Add(c.needs)}
			began := time.Now()
			err := p.awaitReadyForFault(t.Context(), &scheduledFault{})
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
	store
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
		p := faulted(t, newSlowCluster(0, 0))
		p.monitor, p.System, p.pace = new(monitoring.Monitor), electing{until: time.Now().Add(5 * time.Second)}, newPace(harness.Pace{Election: 2 * time.Second}, unanswered{})
		p.Bounds = record.Bounds{Leader: time.Millisecond, Client: time.Millisecond, Converge: time.Millisecond}
		crash := &scheduledFault{}
		crash.Fault.Kind = fault.Crash
		if view, err := p.view(t.Context(), crash); err != nil || view.Leader != "n1" {
			t.Errorf("n1 leads after 5 s, but the lab gave up and returned the leader %q and the error %v", view.Leader, err)
		}
		if got := p.bounds(); got.Leader != time.Millisecond || got.Client != time.Millisecond || got.Converge != time.Millisecond {
			t.Errorf("the verdict must use the bounds of the test, not %+v", got)
		}
	})
}
