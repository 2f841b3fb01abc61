package retest

import (
	"math/rand/v2"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/schedule"
)

// passes counts how many of 1,000 changes pass within 100 tries, if the bug fails these shares of the runs before and after them.
func passes(before, now float64) (passed int) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		test := Test{Situations: make([]Situation, 2)}
		for s := test.NextBefore(); s != nil; s = test.NextBefore() {
			s.Before.Add(random.Float64() < before)
		}
		for n := 0; n < 100 && test.Next() != nil; n++ {
			test.Next().Now.Add(random.Float64() < now)
		}
		if test.Convinces() {
			passed++
		}
	}
	return passed
}

func TestAChangeThatFixesNothingHardlyEverPasses(t *testing.T) {
	for _, rate := range []float64{0.01, 0.05, 0.1, 0.3, 0.5, 0.9} {
		passed := passes(rate, rate)
		t.Logf("rate %v: %d of 1,000", rate, passed)
		if passed > 20 {
			t.Errorf("seed 1: %d of 1,000 passed with a bug that fails %v of the runs", passed, rate)
		}
	}
}

func TestTheFixOfAFrequentBugPasses(t *testing.T) {
	passed := passes(0.4, 0)
	if passed < 990 {
		t.Errorf("seed 1: only %d of 1,000 passed", passed)
	}
}

func TestPassesAreNoEvidenceIfTheSituationHasNeverFailed(t *testing.T) {
	test := Test{Situations: []Situation{{Before: Tally{0, 2}, Now: Tally{0, 10_000}}}}
	if test.Convinces() || test.Next() != nil {
		t.Error("the test convinces, or goes on")
	}
}

func TestATryCountsOnlyIfItsChainReachesTheSituation(t *testing.T) {
	result := func(v verdict.Verdict, outcome fault.Outcome) (r verdict.Result) {
		r.Verdict = v
		r.Faults = []fault.Record{{Number: 1, Chain: &chain.Record{}, Evidence: fault.Evidence{Outcome: outcome}}}
		return r
	}

	for outcome, want := range map[fault.Outcome]bool{fault.Verified: true, fault.Skipped: false} {
		got := new(Test).Reaches(result(verdict.Pass, outcome), result(verdict.Fail, fault.Verified))
		if got != want {
			t.Errorf("with a chain that is %s, got %v", outcome, got)
		}
	}
}

func TestAFileWithoutSituationsIsRefused(t *testing.T) {
	dir := t.TempDir()
	if err := Write(dir, []Test{{Symptom: "linearizable"}}); err != nil {
		t.Fatal(err)
	}

	_, err := Read(dir, nil)
	if err == nil {
		t.Error("got no error")
	}
}

func TestATryMustMeetOnlyWhatTheFailedRoundHasMet(t *testing.T) {
	result := func(v verdict.Verdict, rounds ...[]bool) (r verdict.Result) {
		r.Verdict = v
		for i, met := range rounds {
			record := &chain.Record{Rounds: []chain.Round{{Met: met}}, Broken: v == verdict.Fail && i == 1}
			steps := fault.Fault{Kind: fault.Chain, Params: map[string]string{"plan": "behind:b,transfer:b"}}
			r.Faults = append(r.Faults, fault.Record{Number: i + 1, Fault: steps, Chain: record})
		}
		return r
	}
	failed := result(verdict.Fail, []bool{true, true}, []bool{false, true})

	for _, transferred := range []bool{true, false} {
		try := result(verdict.Pass, []bool{false, false}, []bool{false, transferred})
		if new(Test).Reaches(try, failed) != transferred {
			t.Errorf("wrong for a try whose transfer is %v", transferred)
		}
	}
}

func TestASingleFailureAsksFor74Passes(t *testing.T) {
	for tries, want := range map[int]bool{73: false, 74: true} {
		test := Test{Situations: []Situation{{Before: Tally{1, 1}, Now: Tally{0, tries}}}}
		if test.Convinces() != want {
			t.Errorf("after %d passes, the test convinces: %t", tries, !want)
		}
	}
}

// reigns returns a run whose chain of leaders has missed its situation.
func reigns(v verdict.Verdict, crash fault.Outcome, met ...bool) (r verdict.Result) {
	round := chain.Round{Met: met, Reigns: make([]chain.Reign, len(met))}
	part := fault.Record{Fault: fault.Fault{Kind: fault.Crash}, Evidence: fault.Evidence{Outcome: crash}}
	r.Verdict = v
	r.Faults = []fault.Record{{Number: 1, Chain: &chain.Record{Rounds: []chain.Round{round}}, Parts: []fault.Record{part}}}
	return r
}

func TestATryCountsOnlyIfItComesAsFarAsTheFailedRun(t *testing.T) {
	failed := reigns(verdict.Fail, fault.Verified, true, false)
	if !new(Test).Reaches(reigns(verdict.Pass, fault.Verified, true, true, false), failed) {
		t.Error("a try that came further does not count")
	}

	for name, try := range map[string]verdict.Result{
		"has ended earlier":      reigns(verdict.Pass, fault.Verified, true),
		"has missed a condition": reigns(verdict.Pass, fault.Verified, false, true),
		"has ended no node":      reigns(verdict.Pass, fault.Unmet, true, true),
		"was not judged":         reigns(verdict.Unknown, fault.Verified, true, true),
	} {
		if new(Test).Reaches(try, failed) {
			t.Errorf("a try counts that %s", name)
		}
	}
}

func TestAGuardHasTheModelOfItsWorkloadAndTheNeedsOfItsRun(t *testing.T) {
	failed := reigns(verdict.Fail, fault.Verified, true, false)
	failed.Options = map[string]any{"model": "eventual-set,eventual-registers"}

	got := Guard(schedule.Schedule{Workload: "registers"}, failed, "").String()
	if got != "seed 0\nseeds 3\nworkload registers\nmodel eventual-registers\nneeds chain 1 +- kill\nend 0s\n" {
		t.Errorf("got\n%s", got)
	}
}

func TestATryThatAnotherFailureHasEndedCountsForNoWait(t *testing.T) {
	for check, want := range map[string]bool{"availability": false, "linearizable": true} {
		var failed, try verdict.Result
		failed.Verdict = verdict.Fail
		failed.Checks = []verdict.Check{{Name: check, Verdict: verdict.Fail}}
		try.Verdict = verdict.Fail
		try.Checks = []verdict.Check{{Name: check, Verdict: verdict.Pass}, {Name: "one leader per term", Verdict: verdict.Fail}}
		try.Decided = &record.Decision{Check: "one leader per term"}

		test := Test{Symptom: check}
		if test.Reaches(try, failed) != want {
			t.Errorf("the try counts for %s: %t", check, !want)
		}
	}
}
