package clusterhunt

import (
	"context"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
)

func TestAFindingKeepsTheClosingRestartOnlyIfItNeedsIt(t *testing.T) {
	ruinsFiles := func(run schedule.Schedule) verdict.Check {
		_, afterwards, _ := strings.Cut(run.String(), " pause ")
		if !strings.Contains(afterwards, " kill all ") {
			return verdict.Check{}
		}
		return verdict.Check{Name: "linearizable", Verdict: verdict.Fail}
	}

	for needed, s := range map[bool]system{true: ruinsFiles, false: failsUnder(fault.Pause, "linearizable")} {
		result, _, err := hunted(t, s, func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
			h.UntilFail = true
			subject.Virtual = true
		})
		if err != nil || len(result.Findings) == 0 {
			t.Fatalf("seed 1: no finding: %v", err)
		}

		faults := result.Findings[0].Faults
		hasRestart := slices.ContainsFunc(faults, func(name string) bool { return strings.HasPrefix(name, string(fault.Crash)) })
		if hasRestart != needed {
			t.Errorf("seed 1: the finding has the faults %q, although the need of a restart is %v", faults, needed)
		}
	}
}
