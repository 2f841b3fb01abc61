package judge

import (
	"context"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/overload"
	"raftlab/chaos/internal/record"
	"raftlab/harness/workload"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
	judging "raftlab/linearizability/judge"
)

var heavyLoad = overload.Sign{Load: 45, Cores: 2}

func TestAnOverloadExcusesALongWaitButNoWrongState(t *testing.T) {
	r := record.Record{Converged: &record.Converged{Nodes: 3, Error: "n1 is behind"}}
	calm := Run(t.Context(), r)

	r.Overload = heavyLoad
	busy := Run(t.Context(), r)
	if calm.Verdict != verdict.Fail || busy.Verdict != verdict.Unknown || !strings.Contains(busy.Reason, "the machine was overloaded (load average 45") {
		t.Errorf("got %s on a calm machine, and %s (%s) on a busy one", calm.Verdict, busy.Verdict, busy.Reason)
	}
	if got := busy.DespiteOverload(); got.Verdict != verdict.Fail || got.Reason != calm.Reason {
		t.Errorf("despite the overload, got %s (%s), want FAIL (%s)", got.Verdict, got.Reason, calm.Reason)
	}

	r.Observed = monitoring.Observed{Samples: 9, Hashes: 2, Findings: []monitoring.Finding{{Rule: monitoring.EqualStateHash}}}
	if got := Run(t.Context(), r); got.Verdict != verdict.Fail || got.Failure != "safety" {
		t.Errorf("with replicas that differ, got %s (%s), want FAIL", got.Verdict, got.Reason)
	}
}

func TestAnOverloadExcusesALeaseThatEndsLateButNoneThatEndsEarly(t *testing.T) {
	for pattern, want := range map[linearizability.Pattern]verdict.Verdict{"late-expiry": verdict.Unknown, "early-expiry": verdict.Fail} {
		r := record.Record{Overload: heavyLoad}
		r.Workload.Checkers = []workload.Checker{{Name: "leases", Check: func(context.Context, []operation) linearizability.Finding {
			return linearizability.Finding{Verdict: verdict.Fail, Evidence: judging.Result{Violations: map[linearizability.Pattern]int{"late-expiry": 1, pattern: 1}}}
		}}}
		if got := checkOf(r, "leases").Verdict; got != want {
			t.Errorf("%s: got %s, want %s", pattern, got, want)
		}
	}
}
