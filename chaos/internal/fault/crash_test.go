package fault

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sleep"
)

// slowToEnd is a node that needs two minutes to end after SIGTERM.
type slowToEnd struct {
	harness.Cluster
	now    harness.Probe
	endsAt time.Time
}

func (*slowToEnd) Abilities() control.Abilities {
	return control.Abilities{Offers: map[control.Ability]control.Offer{control.Kill: {}, control.Restart: {}}}
}

func (*slowToEnd) Backend() string       { return "process" }
func (*slowToEnd) Nodes() []harness.Node { return []harness.Node{{Name: "n1"}} }

func (n *slowToEnd) Probe(context.Context, string) (harness.Probe, error) {
	if !n.endsAt.IsZero() && !time.Now().Before(n.endsAt) {
		return harness.Probe{State: harness.Exited}, nil
	}
	return n.now, nil
}

func (n *slowToEnd) Kill(_ context.Context, _ string, signal syscall.Signal) error {
	n.endsAt = time.Now()
	if signal == syscall.SIGTERM {
		n.endsAt = n.endsAt.Add(2 * time.Minute)
	}
	return nil
}

func (n *slowToEnd) Start(context.Context, string) error {
	n.now, n.endsAt = reborn, time.Time{}
	return nil
}

func TestANodeThatIgnoredSIGTERMForTooLongRunsAfterTheHeal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &slowToEnd{now: running}
		i := &Injection{Record: Record{Fault: Fault{Kind: Crash, Params: map[string]string{"signal": "TERM"}}, Nodes: []string{"n1"}}, Cluster: n}
		if err := i.Prepare(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := i.Inject(t.Context()); !errors.Is(err, ErrIgnoresTerm) {
			t.Errorf("Inject returned %v, although SIGTERM did not end the node in time", err)
		}
		if err := i.Heal(t.Context()); err != nil {
			t.Fatal(err)
		}
		if e := i.Verify(); !e.IgnoresTerm {
			t.Errorf("the evidence does not say that the node ignores SIGTERM: %+v", e)
		}
		<-time.After(2 * time.Minute)
		if p, _ := n.Probe(t.Context(), "n1"); p != reborn {
			t.Errorf("two minutes after the heal, the state of n1 is %+v, want the new process %+v", p, reborn)
		}
	})
}

// ruled is a node that has a stop rule, and needs the time `needs` to end after its stop signal.
type ruled struct {
	slowToEnd
	rule  control.StopRule
	needs time.Duration
	exit  int
}

func (n *ruled) StopRule(context.Context, string) (control.StopRule, error) { return n.rule, nil }

func (n *ruled) Kill(_ context.Context, _ string, signal syscall.Signal) error {
	switch signal {
	case n.rule.Signal:
		n.endsAt, n.exit = time.Now().Add(n.needs), 128+int(signal)
	case syscall.SIGKILL:
		n.endsAt, n.exit = time.Now(), killedExit
	}
	return nil
}

func (n *ruled) Probe(ctx context.Context, node string) (harness.Probe, error) {
	p, err := n.slowToEnd.Probe(ctx, node)
	p.Exit = n.exit
	return p, err
}

func TestACleanStopFollowsTheStopRuleOfTheNode(t *testing.T) {
	for _, c := range []struct {
		grace, needs, takes time.Duration
		says                string
	}{
		{10 * time.Second, time.Second, time.Second, "n1 received its stop signal SIGINT"},
		{5 * time.Minute, 4 * time.Minute, 4 * time.Minute, "n1 exited with code 130"},
		{-time.Second, 30 * time.Second, 30 * time.Second, "n1 exited with code 130"},
		{2 * time.Second, time.Hour, 2 * time.Second, "n1 did not stop cleanly: it was still running 2s after SIGINT, so it was killed"},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &ruled{slowToEnd: slowToEnd{now: running}, rule: control.StopRule{Signal: syscall.SIGINT, Grace: c.grace}, needs: c.needs}
			i, began := &Injection{Record: Record{Fault: parse(t, "crash n1 signal=TERM"), Nodes: []string{"n1"}}, Cluster: n}, time.Now()
			err := errors.Join(i.Prepare(t.Context()), i.Inject(t.Context()), i.Observe(t.Context()), i.Heal(t.Context()))
			e, took := i.Verify(), time.Since(began).Round(time.Second)
			if err != nil || e.Outcome != Verified || !strings.Contains(e.Says, c.says) || took != c.takes || e.IgnoresTerm != (c.takes < c.needs) {
				t.Errorf("with a grace of %v, the stop took %v and gave %+v (error %v); want %v and %q", c.grace, took, e, err, c.takes, c.says)
			}
		})
	}
}

// restarter is a Kubernetes cluster with pods that have no persistent volumes.
type restarter struct {
	harness.Cluster
	control.Restarter
	control.Killer
}

func (restarter) Abilities() control.Abilities {
	return control.Abilities{Offers: map[control.Ability]control.Offer{control.Restart: {}}}
}

func (restarter) Backend() string { return "kubernetes" }

func TestARollingRestartNeedsNoPersistentVolume(t *testing.T) {
	for kind, possible := range map[Kind]bool{Crash: false, Rolling: true} {
		if err := (Fault{Kind: kind}).Supports(restarter{}, nil); (err == nil) != possible {
			t.Errorf("without persistent volumes, the fault %s is refused with %v; want it to be possible: %v", kind, err, possible)
		}
	}
}

// slowToRestart is a pod with a grace period of two minutes. It needs 100 s to end after SIGTERM.
type slowToRestart struct{ slowToEnd }

func (*slowToRestart) Endpoint(context.Context, string) (string, error) { return "", nil }
func (*slowToRestart) Grace(string) time.Duration                       { return 2 * time.Minute }

func (*slowToRestart) Restart(ctx context.Context, _ string, _ syscall.Signal) (harness.Probe, error) {
	sleep.For(ctx, 100*time.Second)
	return harness.Probe{State: harness.Exited}, ctx.Err()
}

type ready struct{ harness.System }

func (ready) Ready(context.Context, string) error { return nil }

func TestARollingRestartWaitsForTheGracePeriodOfEachNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		terminate := Fault{Kind: Rolling, Params: map[string]string{"signal": "TERM"}}
		i := &Injection{Record: Record{Fault: terminate, Nodes: []string{"n1"}}, Cluster: &slowToRestart{}, System: ready{}}
		if err := (&rolling{ended: map[string]harness.Probe{}}).Act(t.Context(), i); err != nil {
			t.Errorf("n1 ended within its grace period, but Act returned %v", err)
		}
	})
}

func TestAnInterruptedRollingRestartDoesNotWaitForALongGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		terminate := Fault{Kind: Rolling, Params: map[string]string{"signal": "TERM"}}
		i := &Injection{Record: Record{Fault: terminate, Nodes: []string{"n1", "n2"}}, Cluster: &slowToRestart{}, System: ready{}}
		ctx, interrupt := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, interrupt)
		began := time.Now()
		_ = (&rolling{ended: map[string]harness.Probe{}}).Act(ctx, i)
		if took := time.Since(began); took != time.Second+restartMax {
			t.Errorf("an interrupt after 1 s ended the rolling restart after %v, want %v", took, time.Second+restartMax)
		}
	})
}
