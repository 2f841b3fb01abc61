package run_test

import (
	"context"
	"strings"
	"syscall"
	"testing"

	"raftlab/chaos"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
)

// withoutInspect is a system that does not report the state of its nodes, because it has no method Inspect.
type withoutInspect struct{ harness.System }

func TestASystemThatDoesNotReportItsLeaderCanPass(t *testing.T) {
	// Any of the five nodes may lead, so a PASS needs a fault at each.
	x := virtualTest(t, raftd(t), `seed 1
at 100ms pause leader for 1500ms
at 2s pause leader for 1500ms
at 4s pause leader for 1500ms
at 6s pause leader for 1500ms
at 8s pause leader for 1500ms
end 10s`)
	result := judgedWith(t, x, func(x *chaos.Test, _ cluster) { x.System = withoutInspect{x.System} })
	if result.Verdict != chaos.Pass {
		t.Errorf("the verdict is %s (%s), want PASS", result.Verdict, result.Reason)
	}
	for _, check := range []string{"converged", "one leader per term"} {
		c := verdictOf(t, result, check)
		if c.Verdict != chaos.Nothing || !strings.HasPrefix(c.Looked, "not checked: ") || !strings.Contains(c.Looked, "raftd has no Inspect method") {
			t.Errorf("the check %q needs the leader, which is unknown: want the verdict NOTHING (does not apply), got %s: %q", check, c.Verdict, c.Looked)
		}
	}
	if lines := strings.Join(result.Lines(), "\n"); !strings.Contains(lines, "leaders unknown") {
		t.Errorf("the system does not report its leader, so want an output with \"leaders unknown\", got\n%s", lines)
	}
}

// reportsOnlyRoles is a system with nodes that report no commit index, applied index or state hash.
type reportsOnlyRoles struct {
	harness.System
	harness.Inspector
}

func (s reportsOnlyRoles) Inspect(ctx context.Context, endpoint string) (harness.Status, error) {
	status, err := s.Inspector.Inspect(ctx, endpoint)
	return harness.Status{Role: status.Role, Leader: status.Leader, Term: status.Term}, err
}

func TestASystemThatReportsOnlyRolesAndTermsCanPass(t *testing.T) {
	x := virtualTest(t, raftd(t), "seed 1\nat 100ms pause follower for 1500ms\nend 2s")
	inspector, _ := harness.Capability[harness.Inspector](x.System)
	result := judgedWith(t, x, func(x *chaos.Test, _ cluster) { x.System = reportsOnlyRoles{x.System, inspector} })
	if result.Verdict != chaos.Pass {
		t.Errorf("the verdict is %s (%s), want PASS", result.Verdict, result.Reason)
	}
	for check, missing := range map[string]string{"converged": "an applied index", string(monitoring.CommitMonotonic): "a commit index", string(monitoring.EqualStateHash): "a state hash"} {
		if c := verdictOf(t, result, check); c.Verdict != chaos.Nothing || c.Looked != "not checked: no node reported "+missing {
			t.Errorf("the check %q needs %s, which no node reported: want the verdict NOTHING (does not apply), got %s: %q", check, missing, c.Verdict, c.Looked)
		}
	}
	if c := verdictOf(t, result, "availability"); strings.Contains(c.Looked, "for the nodes to converge") {
		t.Errorf("the lab did not check whether the nodes agreed, but the availability check says %q", c.Looked)
	}
}

// slowKills is a cluster in which Kill returns only after the next election, as on a busy machine.
type slowKills struct {
	cluster
	elected chan struct{}
}

func (s slowKills) Kill(ctx context.Context, node string, signal syscall.Signal) error {
	if err := s.cluster.Kill(ctx, node, signal); err != nil {
		return err
	}
	select {
	case <-s.elected:
	case <-ctx.Done():
	}
	return nil
}

func TestAnElectionDuringASlowKillIsAttributedToTheFault(t *testing.T) {
	x := virtualTest(t, raftd(t), "seed 1\nat 100ms crash leader for 1500ms\nend 3s")
	var elected chan struct{}
	var said []string
	x.Say = func(line string) {
		t.Log(line)
		said = append(said, line)
		if strings.Contains(line, "  leader n") && elected != nil && len(said) > 1 {
			close(elected)
			elected = nil
		}
	}
	result := judgedWith(t, x, func(x *chaos.Test, c cluster) {
		elected = make(chan struct{}) // in the bubble, whose clock stands still during a wait for a channel from outside
		x.Cluster = slowKills{c, elected}
	})
	w := result.Faults[0]
	if c := verdictOf(t, result, "coverage"); c.Verdict != chaos.Pass || result.Verdict != chaos.Pass {
		t.Errorf("want PASS, because the coverage check must count the election; got the verdict %s: %s", result.Verdict, result.Reason)
	}
	if last := result.Observed.Elections[len(result.Observed.Elections)-1]; last.At < w.From || last.At > w.InForce || result.Leaderless == 0 {
		t.Errorf("the new leader was elected at %v, want a time during the injection from %v to %v; time without a leader: %v", last.At, w.From, w.InForce, result.Leaderless)
	}
	if len(said) < 3 || !strings.Contains(said[1], "fault #1 kill leader") || !strings.Contains(said[2], "leader n") {
		t.Errorf("want first the line about the fault, then the line about the election, got\n%s", strings.Join(said, "\n"))
	}
}
