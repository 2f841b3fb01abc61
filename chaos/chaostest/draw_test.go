package chaostest

import (
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/harness/cluster/virtual"
	"raftlab/harness/systems/httpkv"
)

func TestADrawnRunKeepsTheLoadAndTheExceptionsOfItsTest(t *testing.T) {
	test := chaos.Test{System: &httpkv.System{}, Backend: virtual.Backend{}, Clients: 3, NotPromised: []string{"restarts"}}
	for test.Schedule.Seed = 1; test.Schedule.Seed <= 30; test.Schedule.Seed++ {
		run, err := draw(t.Context(), test)
		if load := run.Schedule.Load; err != nil || load.Clients != 3 || load.AtLeader > 3 || load.ValueSize != 0 || strings.Contains(run.Schedule.String(), "kill") {
			t.Fatalf("seed %d: %v\n%s", test.Schedule.Seed, err, run.Schedule)
		}
	}
}

func TestOnlyMissingEvidenceOrAStuckShutdownIsExcusedInADrawnRun(t *testing.T) {
	for _, c := range []struct {
		check   string
		verdict chaos.Verdict
		outcome fault.Outcome
		want    bool
	}{
		{"coverage", chaos.Unknown, fault.Verified, true}, {leftBehind, chaos.Fail, fault.Verified, true},
		{"coverage", chaos.Unknown, fault.Skipped, false}, {"linearizable", chaos.Unknown, fault.Verified, false},
		{"linearizable", chaos.Fail, fault.Verified, false}, {"availability", chaos.Fail, fault.Verified, false},
	} {
		r := chaos.Result{Checks: []chaos.Check{{Name: "every fault proven", Verdict: chaos.Pass}, {Name: c.check, Verdict: c.verdict}}}
		r.Verdict, r.Backend, r.Counts.OK = c.verdict, "virtual", 100
		r.Faults = []fault.Record{{Fault: fault.Fault{Kind: fault.Pause}, Evidence: fault.Evidence{Outcome: c.outcome}}}
		if why := excused(r); (why != "") != c.want {
			t.Errorf("%v: %q", c, why)
		}
	}
}

func TestADeadlockPassesADrawnRunOnlyIfItExcusesEachCheck(t *testing.T) {
	deadlocked := fault.Record{Chain: &chain.Record{Deadlocks: []chain.Deadlock{{Command: "remove n2"}}}}
	for other, want := range map[string]bool{"coverage": true, "linearizable": false} {
		r := chaos.Result{Checks: []chaos.Check{{Name: "converged", Verdict: chaos.Unknown, Excused: true}, {Name: other, Verdict: chaos.Unknown}}}
		r.Verdict = chaos.Unknown
		r.Faults = []fault.Record{deadlocked}
		if why := excused(r); (why != "") != want {
			t.Errorf("%s is unknown too: %q", other, why)
		}
	}
}
