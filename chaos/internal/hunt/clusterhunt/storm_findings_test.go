package clusterhunt

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/findings"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
	"raftlab/internal/testenv"
)

func failsInStorms(check string) system {
	return func(run schedule.Schedule) verdict.Check {
		if run.StormActions() == 0 {
			return verdict.Check{}
		}
		return verdict.Check{Name: check, Verdict: verdict.Fail}
	}
}

func endingAtFirstViolation(h *hunt.Hunt, _ *swarm.Subject, end context.CancelFunc) {
	h.Say = func(line string) {
		if strings.Contains(line, "violation 1") {
			end()
		}
	}
}

func TestAStallInAStormIsAFindingWithoutTimeToExamineIt(t *testing.T) {
	s, _, err := hunted(t, failsInStorms("availability"), withList, withRounds(40), endingAtFirstViolation)
	if err != nil || s.Verdict != verdict.Fail || !strings.HasSuffix(s.Findings[0].Subject(), "after random faults") {
		t.Errorf("seed 1: %v:\n%s", err, s.Page())
	}
}

func TestTheShrinkingOfAStormBeginsNoFindingForEachCheck(t *testing.T) {
	testenv.Long(t)
	check := "one leader per term"
	onlyAtFirst := func(run schedule.Schedule) verdict.Check {
		c := failsInStorms(check)(run)
		if c.Name != "" {
			check = "members"
		}
		return c
	}
	untilFail := func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) { h.UntilFail = true }

	s, _, err := hunted(t, onlyAtFirst, withList, withRounds(40), untilFail)
	if err != nil || len(s.Findings) != 1 || !slices.Contains(s.Findings[0].Consequences, "members") {
		t.Errorf("seed 1: %v:\n%s", err, s.Page())
	}
}

func TestACountLimitsTheTriesForAStormThatDoesNotShrink(t *testing.T) {
	testenv.Long(t)
	var failed string
	onlyThisStorm := func(run schedule.Schedule) verdict.Check {
		if failed == "" && isCrowded(run) {
			failed = run.String()
		}
		if run.String() != failed {
			return verdict.Check{}
		}
		return staleReads(run)
	}
	distantDeadline := func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.Deadline = time.Now().Add(100 * time.Hour)
	}

	s, _, err := hunted(t, onlyThisStorm, withList, withRounds(10), distantDeadline)
	if err != nil || len(s.Findings) != 1 || !s.Findings[0].ShrinkingCut || s.Examining > 2*crowdedRunsMin {
		t.Errorf("seed 1: %v: %d runs have examined:\n%s", err, s.Examining, s.Page())
	}
}

func TestTheRetriesOfAKnownFindingLeaveANewStormItsTries(t *testing.T) {
	testenv.Long(t)
	isCrash := func(f fault.Fault) bool { return f.Kind == fault.Crash }
	knownRuns := 0
	newBugComesLate := func(run schedule.Schedule) verdict.Check {
		switch {
		case knownRuns > crowdedRunsMin+5:
			return failsInStorms("one leader per term")(run)
		case isCrowded(run) && slices.ContainsFunc(run.Planned(), isCrash):
			knownRuns++
			return staleReads(run)
		case run.StormActions() == 0: // so that the hunt can afford to examine
			time.Sleep(10 * time.Second)
		}
		return verdict.Check{}
	}
	accepted := knowing(known.Finding{Check: "linearizable", Faults: known.Faults{fault.Crash}, Exact: true, Entries: []string{known.All}})
	distantDeadline := func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.Deadline = time.Now().Add(100 * time.Hour)
	}

	s, _, err := hunted(t, newBugComesLate, withList, withRounds(140), accepted, distantDeadline)
	if err != nil || len(s.Findings) != 1 || s.Findings[0].ShrinkingCut {
		t.Errorf("seed 1: %v: after %d known runs, want one shrunk finding:\n%s", err, knownRuns, s.Page())
	}
}

func TestAKnownFindingHidesNoStormThatFailsWithoutItsFaults(t *testing.T) {
	testenv.Long(t)
	isCrash := func(f fault.Fault) bool { return f.Kind == fault.Crash }

	for needsCrash, want := range map[bool]verdict.Verdict{true: verdict.Pass, false: verdict.Fail} {
		var seed uint64 // of the only storms that fail
		bug := func(run schedule.Schedule) verdict.Check {
			hasCrash := slices.ContainsFunc(run.Planned(), isCrash)
			if seed == 0 && hasCrash && isCrowded(run) {
				seed = run.Seed
			}
			if run.Seed != seed || needsCrash && !hasCrash {
				return verdict.Check{}
			}
			return staleReads(run)
		}
		slow := func(run schedule.Schedule) verdict.Check {
			if run.StormActions() == 0 { // so that the hunt can afford to examine
				time.Sleep(10 * time.Second)
			}
			return bug(run)
		}
		accepted := knowing(known.Finding{Check: "linearizable", Faults: known.Faults{fault.Crash}, Exact: true, Entries: []string{known.All}})

		s, _, err := hunted(t, slow, withList, withRounds(20), accepted, endingAtFirstViolation)
		if err != nil || s.Verdict != want || s.Scenarios.Known[0].Runs != 1 {
			t.Errorf("seed 1: %v: want %s:\n%s", err, want, s.Page())
		}
	}
}

func TestARepeatedStormIsNoFurtherVariant(t *testing.T) {
	storm, err := schedule.ParseSchedule(strings.NewReader("end 1s\nat 100ms chain all plan=" + strings.Repeat("write:a+at=0s,", 20) + "calm:a for 100ms"))
	if err != nil {
		t.Fatal(err)
	}

	stall := failure.Failure{{Check: verdict.Check{Name: "availability"}}}
	v := &Variant{first: &hunt.Outcome{Run: storm}, failure: stall}
	v.Symptom = stall[0].Name()
	v.Symptoms = stall.Names()
	s := &searcher{}
	s.found.Findings = []*variantGroup{{Variants: []*Variant{v}}}

	for _, want := range []bool{true, false} {
		got := s.isFiledStorm(&hunt.Outcome{Run: storm, Symptoms: stall}, findings.Part{Symptom: v.Symptom, Symptoms: stall})
		if got != want {
			t.Errorf("seed %d: got %t", storm.Seed, got)
		}
		storm.Seed++
	}
}
