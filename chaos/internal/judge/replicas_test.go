package judge

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/internal/harness/monitoring"
)

func TestAPassSaysIfNothingHasComparedTheReplicas(t *testing.T) {
	for name, c := range map[string]struct {
		hashes int
		copies *record.Copies
		says   bool
	}{"nothing": {0, nil, true}, "hashes": {5, nil, false}, "copies": {0, &record.Copies{Keys: 1}, false}} {
		j := &trial{Record: record.Record{Final: &record.FinalReads{}, Copies: c.copies, Observed: monitoring.Observed{Hashes: c.hashes}}}
		j.Nodes = five[:2]
		j.check(checklist.Copies)
		j.result.Verdict, j.result.Faults = verdict.Pass, []fault.Record{{}}
		if reason := strings.Join(j.result.Caveats(), "; "); strings.Contains(reason, "replicas were not compared") != c.says {
			t.Errorf("compared by %s: %s", name, reason)
		}
	}
}

func TestALowerTermFailsUnlessItsNodeHasLeftTheCluster(t *testing.T) {
	for left, want := range map[string]verdict.Verdict{"n1": verdict.Pass, "n2": verdict.Fail} {
		var r record.Record
		r.Observed = monitoring.Observed{Samples: 9, TermsCompared: 5}
		r.Observed.Findings = []monitoring.Finding{{At: 2 * time.Second, Rule: monitoring.TermMonotonic, Node: "n1"}}
		r.Faults = []fault.Record{{Fault: fault.Fault{Kind: fault.Leave}, Nodes: []string{left}, From: time.Second}}
		if c := verdictOf(Run(t.Context(), r), string(monitoring.TermMonotonic)); c.Verdict != want {
			t.Errorf("the term of n1 falls after %s has left: got %+v, want %s", left, c, want)
		}
	}
}

func TestALowerTermFailsLongAfterItsNodeHasJoinedAgain(t *testing.T) {
	var r record.Record
	r.Observed = monitoring.Observed{Samples: 9, TermsCompared: 5}
	r.Observed.Findings = []monitoring.Finding{{At: time.Minute, Rule: monitoring.TermMonotonic, Node: "n1"}}
	r.Faults = []fault.Record{{Fault: fault.Fault{Kind: fault.Leave}, Nodes: []string{"n1"}, From: time.Second, HealedAt: 2 * time.Second}}
	if c := verdictOf(Run(t.Context(), r), string(monitoring.TermMonotonic)); c.Verdict != verdict.Fail {
		t.Errorf("got %+v, want FAIL", c)
	}
}

func TestCopiesThatDifferAtOnePositionAreAWrongStateAndNoWait(t *testing.T) {
	for converged, want := range map[record.Converged]verdict.Class{{Nodes: 2}: verdict.Safety, {Unreported: "no position"}: verdict.Recovery, {Error: "behind"}: verdict.Recovery} {
		j := &trial{Record: record.Record{Converged: &converged, Copies: &record.Copies{Keys: 1, Differ: "for key a"}}}
		j.check(checklist.Copies)
		if c := j.result.Checks[0]; c.Verdict != verdict.Fail || c.Class != want {
			t.Errorf("after %+v: got %+v, want FAIL of the class %s", converged, c, want)
		}
	}
}

func TestAForgottenVoteFailsUnlessAFaultHasKeptItFromTheDisk(t *testing.T) {
	for kind, want := range map[fault.Kind]verdict.Verdict{fault.Crash: verdict.Fail, fault.PowerCut: verdict.Fail, fault.DiskHang: verdict.Pass, fault.OldCopy: verdict.Pass} {
		var r record.Record
		r.Observed = monitoring.Observed{Samples: 9, Votes: 9, VotesCompared: 5}
		r.Observed.Findings = []monitoring.Finding{{Since: time.Second, At: time.Minute, Rule: monitoring.VotePersistent, Node: "n1"}}
		r.Faults = []fault.Record{{Fault: fault.Fault{Kind: kind}, Nodes: []string{"n1"}, From: time.Second, HealedAt: 2 * time.Second}}
		if c := verdictOf(Run(t.Context(), r), string(monitoring.VotePersistent)); c.Verdict != want {
			t.Errorf("after %s: got %+v, want %s", kind, c, want)
		}
	}
}

func TestAChainExplainsALowerTermOnlyAtANodeThatItHasRemoved(t *testing.T) {
	reign := chain.Reign{Events: []chain.Event{{What: chain.Shrink, Node: "n1", Peer: "n2"}}}
	f := fault.Record{Fault: fault.Fault{Kind: fault.Chain}, Nodes: []string{"n1", "n2"}}
	f.Chain = &chain.Record{Rounds: []chain.Round{{Reigns: []chain.Reign{reign}}}}
	f.Parts = record.PartsFromEvents(f)
	for node, want := range map[string]bool{"n1": false, "n2": true} {
		left, _ := unexcused(record.Record{Summary: record.Summary{Faults: []fault.Record{f}}}, []monitoring.Finding{{Rule: monitoring.TermMonotonic, Node: node}})
		if got := len(left) == 0; got != want {
			t.Errorf("%s: got %v, want %v", node, got, want)
		}
	}
}
