package clusterhunt

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
)

// cheapTriesMax is the most that the repetition and the cheap tries of a storm take in these tests.
const cheapTriesMax = 10

func TestAHuntWithAFindingRunsItsScenariosBeforeItShrinksOrDrawsMore(t *testing.T) {
	var afterFinding []schedule.Schedule // until the end of the list
	hasFailed, isListDone := false, false
	bug := func(run schedule.Schedule) verdict.Check {
		if hasFailed && !isListDone {
			afterFinding = append(afterFinding, run)
		}
		c := failsInStorms("linearizable")(run)
		hasFailed = hasFailed || c.Name != ""
		return c
	}
	watchingList := func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.Deadline = time.Now().Add(10 * time.Hour)
		h.Say = func(line string) { isListDone = isListDone || strings.Contains(line, "finished the list") }
	}

	s, _, err := hunted(t, bug, withList, withRounds(60), watchingList)
	if err != nil || len(s.Findings) != 1 || len(huntlist.WithStatus(s.Scenarios.Cells, ledger.Pending)) > 0 {
		t.Fatalf("seed 1: %v: want one finding and a finished list:\n%s", err, s.Page())
	}

	isScenario := func(run schedule.Schedule) bool { return run.Seed >= swarm.ScenarioSeed(1, 0) && scenarioOf(run) != "" }
	others := slices.DeleteFunc(afterFinding, isScenario)
	if len(others) > cheapTriesMax || s.Findings[0].Shrunk == "" || s.Shrinks.Finished != 1 {
		t.Errorf("seed 1: %d other runs came before the end of the list, and the shrinks are %+v:\n%s", len(others), s.Shrinks, s.Page())
	}
}

func TestASecondRunOfAFindingIsListedButNotShrunk(t *testing.T) {
	fails := func(run schedule.Schedule) verdict.Check {
		if has(run, fault.Pause) {
			return failsUnder(fault.Pause, "linearizable")(run)
		}
		return failsUnder(fault.Partition, "linearizable")(run)
	}
	const rest = " n1 for 1s\nat 3s reset n2 for 1s\nend 9s\n"
	s, executed := examinedRuns(t, fails, "at 1s pause"+rest, "at 1s partition"+rest)

	hasPartition := func(run schedule.Schedule) bool { return has(run, fault.Partition) }
	if len(executed) == 0 || slices.ContainsFunc(executed, hasPartition) {
		t.Errorf("want only smaller runs of the pause, got %v", executed)
	}
	if f := s.Summary.Findings; len(f) != 1 || len(f[0].Variants) != 1 || !slices.Contains(f[0].Variants[0].Faults, "partition") {
		t.Errorf("want the run with the partition as a variant:\n%s", s.Summary.Page())
	}
}

func TestAFindingGetsOneLongSearchEvenIfItsExampleChanges(t *testing.T) {
	first, milder := &Variant{}, &Variant{}
	s := &searcher{State: &hunt.State{}}
	s.found.Findings = []*variantGroup{{Variants: []*Variant{first, milder}}}

	claims := func(v *Variant) bool { return (&reduction{searcher: s, variant: v}).claimLongSearch() }
	if !claims(first) || claims(milder) {
		t.Errorf("the first example had a long search: %t; the second: %t", first.hadLongSearch, milder.hadLongSearch)
	}
}
