package clusterhunt

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/retest"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/schedule"
)

func untilFirstFinding(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
	subject.Virtual = true
	h.Parallel = 1
	h.UntilFail = true
}

func TestAHuntStoresHowOftenOtherSeedsFailBeforeAndAfterShrinking(t *testing.T) {
	s, _, _ := hunted(t, failsUnder(fault.Pause, "linearizable"), untilFirstFinding)

	tests, err := retest.Read(s.Findings[0].Dir, nil)
	if err != nil || len(tests[0].Situations) != 2 || tests[0].NextBefore() != nil {
		t.Errorf("seed 1: got %+v and %v, want two measured situations", tests, err)
	}
}

func TestTheRepetitionOfAFailedFirstRunCounts(t *testing.T) {
	s, _, _ := hunted(t, staleReads, untilFirstFinding)
	if s.Findings[0].Tries != 1 || s.Findings[0].Repeated != 1 {
		t.Errorf("seed 1: the finding %s", s.Findings[0].Repetitions())
	}
}

func TestAFindingIsPrintedAtOnceAndTriedWithOrdinaryBuildsAfterTheList(t *testing.T) {
	var said strings.Builder
	hunted(t, failsUnder(fault.PowerCut, "linearizable"), withList, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.Parallel = 1
		h.Say = func(line string) { said.WriteString(line + "\n") }
		h.Replay = func(context.Context, string, string) (verdict.Result, error) {
			return verdict.Result{Summary: record.Summary{Verdict: verdict.Pass}}, nil
		}
	})

	rest := said.String()
	for _, want := range []string{"try fix", "reproducing and shrinking", "lossy-restarts", "in real time"} {
		var found bool
		_, rest, found = strings.Cut(rest, want)
		if !found {
			t.Fatalf("seed 1: %q is missing, or too early:\n%s", want, &said)
		}
	}
}

func TestAFindingThatWasMetByLuckIsMeasuredInTheScenarioThatAimsAtIt(t *testing.T) {
	store := func(run schedule.Schedule) verdict.Check {
		isLucky := run.Seed == swarm.ScenarioSeed(1, 0) && has(run, fault.PowerCut)
		if isLucky || scenarioOf(run) == "late-replies" {
			return verdict.Check{Name: "linearizable", Verdict: verdict.Fail}
		}
		return verdict.Check{}
	}
	s, _, _ := hunted(t, store, withList, untilFirstFinding)

	dir := s.Findings[0].Dir
	tests, err := retest.Read(dir, nil)
	if err != nil || tests[0].IsRare() {
		t.Fatalf("seed 1: got %+v and %v, want a frequent situation", tests, err)
	}
	for _, situation := range tests[0].Situations {
		read(t, filepath.Join(dir, situation.Run), hunt.ScheduleFile)
	}
}
