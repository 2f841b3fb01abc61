package crashes

import (
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

func TestABreachOfTheGuideFailsTheRun(t *testing.T) {
	for breach, want := range map[string]verdict.Verdict{"": verdict.Pass, "n2 is ready without its data": verdict.Fail} {
		rec := new(record.Record)
		rec.Faults = []fault.Record{{Number: 1, Fault: fault.Fault{Kind: fault.WrongVolume}, Evidence: fault.Evidence{Breach: breach}}}

		if got := Procedures(rec); got.Verdict != want {
			t.Errorf("the breach %q has the verdict %v, want %v", breach, got.Verdict, want)
		}
	}
}

func TestAStalledBootstrapFailsTheRun(t *testing.T) {
	rec := new(record.Record)
	rec.Failed.Run = "the nodes did not form a cluster"
	rec.Failed.Bootstrap = true

	if got := Procedures(rec); got.Verdict != verdict.Fail {
		t.Errorf("got %v", got.Verdict)
	}
}

func TestAJoiningNodeMayGiveUpOnlyBeforeALeaderContactsIt(t *testing.T) {
	for leader, fails := range map[string]bool{"": false, "n1:7000": true} {
		rec := new(record.Record)
		rec.Guarantees = &control.Guarantees{}
		rec.Samples = map[string][]monitoring.Sample{"n4": {
			{At: time.Second, Status: &harness.Status{Leader: leader}}, {At: 2 * time.Second, Status: &harness.Status{}},
		}}
		rec.Ends = &exits.Record{
			Exits:  []exits.Exit{{Node: "n4", At: 3 * time.Second, Code: 1, Line: "raftd: failed to join the cluster within 3s"}},
			Causes: []exits.Cause{{Kind: exits.Joining, Node: "n4", To: time.Minute}},
		}

		if got := Procedures(rec); (got.Verdict == verdict.Fail) != fails {
			t.Errorf("with the leader %q, the verdict is %v: %s", leader, got.Verdict, got.Reason)
		}
	}
}
