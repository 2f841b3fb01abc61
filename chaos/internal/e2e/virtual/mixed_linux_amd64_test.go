package virtual

import (
	"cmp"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/report"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

// An election of raftd takes more than half a second.
func TestClientsKeepWorkingWhileTheLeaderIsReplaced(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for _, scenario := range []string{"leader-chain", "churn-under-faults"} {
		out := t.TempDir()
		got := e2e.InvokeIn(t, ".", nil, "run", scenario, "--backend", "virtual", "--seed", "1", "--out", out)
		r, err := report.Read(filepath.Join(out, "latest"))
		if got.Code != verdict.ExitPass || err != nil {
			t.Fatalf("%s with the seed 1: %v\n%s%s", scenario, err, got.Stdout, got.Stderr)
		}

		var busyUntil time.Duration
		slices.SortFunc(r.History.Operations, func(a, b linearizability.Operation) int { return cmp.Compare(a.Call, b.Call) })
		for _, op := range r.History.Operations {
			if op.Call-busyUntil > 300*time.Millisecond {
				t.Errorf("%s with the seed 1: no operation was open from %v to %v", scenario, busyUntil, op.Call)
			}
			busyUntil = max(busyUntil, op.Call, op.Return)
		}
	}
}
