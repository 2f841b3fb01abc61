package judge

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

// silence takes the status of a node away.
func (c *cluster) silence(node string) *cluster {
	for i, s := range c.Samples[node] {
		if isTroubled(s.At) {
			c.Samples[node][i].Status = nil
		}
	}
	return c
}

// failAt lets each operation at a node fail after some time.
func (c *cluster) failAt(node string, after time.Duration) *cluster {
	for i, op := range c.History.Operations {
		if op.Node == node && isTroubled(op.Call) {
			c.History.Operations[i].Outcome = linearizability.Failed
			c.History.Operations[i].Return = op.Call + after
		}
	}
	return c
}

func (c *cluster) deadlock(node string) *cluster {
	return c.silence(node).failAt(node, record.OperationMax)
}

func TestASilentFollowerFailsOnlyIfItsClientsHangToo(t *testing.T) {
	slowStart := func(r *record.Record) { r.Bounds = record.Bounds{}.Or(3, harness.Pace{Recovery: 20 * time.Second}) }

	for name, c := range map[string]struct {
		run  *cluster
		want verdict.Verdict
	}{
		"a deadlock":                {healthy(t).deadlock("n2"), verdict.Fail},
		"a deadlock in a chain":     {healthy(t).chain(chain.Span{}).deadlock("n2"), verdict.Fail},
		"only the status is broken": {healthy(t).silence("n2"), verdict.Unknown},
		"clients are refused":       {healthy(t).silence("n2").failAt("n2", time.Millisecond), verdict.Unknown},
		"no client tries it":        {healthy(t).silence("n2").spare("n2"), verdict.Unknown},
		"it is paused":              {healthy(t).inject("pause n2").deadlock("n2"), verdict.Pass},
		"it is removed":             {healthy(t).chain(chain.Span{Removed: []string{"n2"}}).deadlock("n2"), verdict.Pass},
		"it may start slowly":       {healthy(t).with(slowStart).deadlock("n2"), verdict.Pass},
	} {
		_, got := c.run.judged()
		if got.Verdict != c.want {
			t.Errorf("%s: want %s, got %+v", name, c.want, got)
		}
	}
}

func TestADeadlockFailsToConvergeAlthoughTheFinalReadsOutlastIt(t *testing.T) {
	for want, run := range map[verdict.Verdict]*cluster{verdict.Fail: healthy(t).deadlock("n2"), verdict.Unknown: healthy(t).silence("n2")} {
		run.Converged = &record.Converged{Interval: control.Interval{From: 12 * time.Second, To: 42 * time.Second}, Error: "silent", Unreadable: "n2"}
		run.Final = &record.FinalReads{Complete: run.Nodes}

		r, _ := run.judged()
		if got := verdictOf(r, checklist.Converged); got.Verdict != want {
			t.Errorf("want %s, got %+v", want, got)
		}
	}
}

func TestANodeWithoutAnIndexIsStuckOnlyIfAChainHasAddedIt(t *testing.T) {
	for want, first := range map[verdict.Verdict][]string{verdict.Pass: five[:3], verdict.Fail: five[:2]} {
		run := healthy(t).chain(chain.Span{})
		run.Faults[0].Members = first
		for _, s := range run.Samples["n3"] {
			s.Status.Applied = 0
		}

		_, got := run.judged()
		if got.Verdict != want {
			t.Errorf("the run began with %v: want %s, got %+v", first, want, got)
		}
	}
}

func TestAFloodFailsWithinTheBoundOnlyWithoutProgress(t *testing.T) {
	flood := func(r *record.Record) {
		r.Bounds = record.Bounds{Leader: time.Minute, Client: time.Minute, Converge: time.Minute}
		burst := liveness.Burst{Link: liveness.Link{From: "n1", To: "n2"}, At: intervals.Middle(troubled), Messages: 200_000}
		r.Work = liveness.Work{BusyRate: liveness.BusyRate(0), Bursts: []liveness.Burst{burst}}
	}

	for name, c := range map[string]struct {
		run  *cluster
		want verdict.Verdict
	}{
		"no write":               {healthy(t).refuseWrites(), verdict.Fail},
		"its receiver is stuck":  {healthy(t).freeze("n2"), verdict.Fail},
		"a voter is not tried":   {healthy(t).refuseWrites().spare("n3"), verdict.Unknown},
		"another node is behind": {healthy(t).freeze("n3"), verdict.Pass},
		"all advance":            {healthy(t), verdict.Pass},
	} {
		_, got := c.run.with(flood).judged()
		if got.Verdict != c.want || strings.Contains(got.Reason, "livelock") == (c.want == verdict.Pass) {
			t.Errorf("%s: want %s, got %+v", name, c.want, got)
		}
	}
}
