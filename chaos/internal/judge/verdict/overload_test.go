package verdict

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/observe/overload"
	"raftlab/chaos/internal/record"
	"raftlab/harness/workload"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

var heavyLoad = overload.Sign{Load: 45, Cores: 2}

func TestAnOverloadExcusesALongWaitButNoWrongState(t *testing.T) {
	r := record.Record{Converged: &record.Converged{Nodes: 3, Error: "n1 is behind"}}
	calm := Judge(t.Context(), r)

	r.Overload = heavyLoad
	busy := Judge(t.Context(), r)
	if calm.Verdict != Fail || busy.Verdict != Unknown || !strings.Contains(busy.Reason, "the machine was overloaded (load average 45") {
		t.Errorf("got %s on a calm machine, and %s (%s) on a busy one", calm.Verdict, busy.Verdict, busy.Reason)
	}
	if got := busy.DespiteOverload(); got.Verdict != Fail || got.Reason != calm.Reason {
		t.Errorf("despite the overload, got %s (%s), want FAIL (%s)", got.Verdict, got.Reason, calm.Reason)
	}

	r.Observed = monitoring.Observed{Samples: 9, Hashes: 2, Findings: []monitoring.Finding{{Rule: monitoring.EqualStateHash}}}
	if got := Judge(t.Context(), r); got.Verdict != Fail || got.Failure != "safety" {
		t.Errorf("with replicas that differ, got %s (%s), want FAIL", got.Verdict, got.Reason)
	}
}

func TestAnOverloadExcusesALeaseThatEndsLateButNoneThatEndsEarly(t *testing.T) {
	for pattern, want := range map[linearizability.Pattern]Verdict{"late-expiry": Unknown, "early-expiry": Fail} {
		j := &judge{result: Result{Checks: []Check{{Name: "leases", Verdict: Fail, Class: Safety}}}}
		j.Workload.Checkers = []workload.Checker{{Name: "leases"}}
		j.Overload = heavyLoad
		j.result.Evidence.Violations = map[linearizability.Pattern]int{"late-expiry": 1, pattern: 1}
		j.excuseChecks()
		if got := j.result.Checks[0].Verdict; got != want {
			t.Errorf("%s: got %s, want %s", pattern, got, want)
		}
	}
}
