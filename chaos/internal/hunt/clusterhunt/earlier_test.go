package clusterhunt

import (
	"context"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
)

func runsAfter(runs int, earlier ...string) change {
	return func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.Runs = runs
		h.Earlier = earlier
	}
}

func TestTheNextHuntBeginsWithTheFailedScenarioAndThenTheUntriedOnes(t *testing.T) {
	const tried = 10
	_, first, _ := hunted(t, inFigure8(1, verdict.Check{Name: "linearizable", Verdict: verdict.Fail}), withList, runsAfter(tried))

	var runs []schedule.Schedule
	hunted(t, recording(&runs), withList, runsAfter(2, first))
	if scenarioOf(runs[1]) != figure8 || scenarioOf(runs[2]) != scenarios.All()[tried].Name {
		t.Errorf("seed 1: the hunt began with %q and %q", scenarioOf(runs[1]), scenarioOf(runs[2]))
	}
}

func TestTheNextHuntBeginsWithAFailedRandomRunIfItsFaultsAreStillPromised(t *testing.T) {
	s, first, _ := hunted(t, failsUnder(fault.Pause, "linearizable"), runsAfter(10))

	for _, notPromised := range []scope.Exceptions{nil, {"pause"}} {
		var runs []schedule.Schedule
		hunted(t, recording(&runs), runsAfter(1, first), func(_ *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
			subject.NotPromised = notPromised
		})
		if repeats := runs[1].String() == s.Findings[0].Schedule; repeats != (notPromised == nil) {
			t.Errorf("seed 1, without %v: the hunt began with\n%s", notPromised, runs[1])
		}
	}
}

func TestTheNextHuntRepeatsAnAcceptedFailureOnlyAfterItsLastDay(t *testing.T) {
	s, first, _ := hunted(t, failsUnder(fault.Pause, "linearizable"), runsAfter(10))

	for _, until := range []string{"", "1999-01-01"} {
		var runs []schedule.Schedule
		hunted(t, recording(&runs), runsAfter(1, first), knownOf(t, first), func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
			h.Seed++
			h.Known[0].Until = until
		})
		if repeats := runs[1].String() == s.Findings[0].Schedule; repeats != (until != "") {
			t.Errorf("seed 2, accepted until %q: the hunt began with\n%s", until, runs[1])
		}
	}
}
