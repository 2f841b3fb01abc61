package summary

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/rounds"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/hunt/apptable"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/story/diagnosis"
)

// screenLines is the height of a terminal that fills the display of a laptop.
const screenLines = 50

// afterTheList returns a hunt in which each scenario has passed, and each type of fault has evidence.
func afterTheList() *Summary {
	s := &Summary{Runs: map[string]int{"PASS": 47, Partly: 3}, Faults: map[string]Injections{}, Scenarios: &Scenarios{}}
	for _, scenario := range scenarios.All() {
		s.Scenarios.Cells = append(s.Scenarios.Cells, huntlist.Cell{Fault: scenario.Name, Listed: true, Status: ledger.Passed, Proven: 1, Evidence: "n1 led"})
	}
	for _, kind := range fault.Kinds() {
		s.Faults[string(kind)] = Injections{Proven: 5, Unproven: 1}
	}
	return s
}

func endOf(s *Summary) string {
	var said strings.Builder
	s.Conclude()
	s.Print(&said, "runs/1")
	return said.String()
}

func TestTheEndOfAPassedHuntFitsOneScreenAndCutsNothingOff(t *testing.T) {
	s := afterTheList()
	for i := range 10 {
		reason := strings.Repeat("no leader was elected ", 3+i/5) + strings.Repeat("x", i+1)
		s.Scenarios.Cells[i].Status = ledger.NotReached
		s.Scenarios.Cells[i].Evidence = reason
		s.Scenarios.Unfit = append(s.Scenarios.Unfit, scope.Gap{What: strings.Repeat("a-scenario, ", 30) + "the-last", Why: reason})
	}

	end := endOf(s)
	if strings.Count(end, "\n") > screenLines || strings.Contains(end, "…") || !strings.Contains(end, "summary.md has 7 more reasons") {
		t.Errorf("want at most %d whole lines, which count what they leave out:\n%s", screenLines, end)
	}
}

func TestTheConsoleHasALineForEachSubjectAndNamesOnlyTheMissedScenario(t *testing.T) {
	s := afterTheList()
	missed := &s.Scenarios.Cells[slices.IndexFunc(s.Scenarios.Cells, func(c huntlist.Cell) bool { return c.Name() == "paused-leader" })]
	missed.Status = ledger.NotReached
	missed.Evidence = "n1 never won"

	end := strings.Join(strings.Fields(endOf(s)), " ")
	for _, want := range []string{"reads – 2 passed, 1 inconclusive", "paused-leader: inconclusive: n1 never won"} {
		if !strings.Contains(end, want) || strings.Contains(end, "deposed-leader") {
			t.Errorf("want %q, and no scenario that has passed, in\n%s", want, end)
		}
	}
}

func TestTheEndOfAHuntAnswersFourQuestionsInOrder(t *testing.T) {
	cluster := afterTheList()
	cluster.Scenarios.Cells[0].Status = ledger.Pending
	application := &Summary{Table: &apptable.Table{List: cluster.Scenarios.List}}
	order := regexp.MustCompile(`(?s)What is broken\n.+What was tested\n.+What was not covered\n.+What to do next\n.+--until list.+\nPASS `)

	for _, s := range []*Summary{cluster, application} {
		s.Again = "raftlab hunt"
		if end := endOf(s); !order.MatchString(end) {
			t.Errorf("want %s in\n%s", order, end)
		}
	}
}

func TestOnlyThePageCountsPairsAndCombinations(t *testing.T) {
	s := afterTheList()
	s.Rounds = &rounds.Coverage{Rounds: 1, Pairs: 765}
	s.Disk = &rounds.DiskCoverage{Trials: 1, Calls: 25, Faults: 338}

	end := endOf(s)
	for _, count := range []string{"765 pairs", "338 combinations"} {
		if strings.Contains(end, count) || !strings.Contains(s.Page(), count) {
			t.Errorf("want %q only on the page, but the console has\n%s", count, end)
		}
	}
}

func TestFaultsWithoutEvidenceAreCountedApart(t *testing.T) {
	s := Summary{Faults: map[string]Injections{"crash": {Proven: 2}, "truncate": {Proven: 5, Unproven: 34}, "reset": {Unproven: 1}}}
	if got, want := s.faultCounts(), "truncate 5, kill 2; 35 more had no verified effect"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAFaultAfterWhichTheStoreDidNotRecoverIsCounted(t *testing.T) {
	s := Summary{Faults: map[string]Injections{"partition": {Unproven: 3, Unrecovered: 2}}}
	if got, want := s.faultCounts(), "partition 2; 1 more had no verified effect"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestThreeFindingsFitOneScreenWithTheirCommands(t *testing.T) {
	s := afterTheList()
	s.Faults = map[string]Injections{"crash": {Proven: 1}}
	for i := range 3 {
		f := &Finding{Number: i + 1, Safety: true, Reason: "a write was lost", Dir: fmt.Sprint("runs/", i), Send: "finding"}
		f.Diagnosis.Story = slices.Repeat([]diagnosis.Line{{Text: "an event"}}, 11)
		s.Findings = append(s.Findings, f)
	}

	end := endOf(s)
	if strings.Count(end, "\n") > screenLines || strings.Count(end, "\ntry fix ") != 3 {
		t.Errorf("want at most %d lines, with a command for each fix:\n%s", screenLines, end)
	}
}

func TestWhatWasNotTriedHasEachScenarioAndSituationWithoutAVerdict(t *testing.T) {
	s := afterTheList()
	s.Scenarios.Unfit = []scope.Gap{{What: "an-unfit-one", Why: "it needs five nodes"}}
	s.Rounds = &rounds.Coverage{Rounds: 1, Missing: []string{"a rare situation"}}
	wanted := []string{"an-unfit-one", "a rare situation"}
	for i, status := range []ledger.Status{ledger.Pending, ledger.NotReached, ledger.NoResult} {
		s.Scenarios.Cells[i].Status = status
		wanted = append(wanted, s.Scenarios.Cells[i].Name())
	}

	_, section, _ := strings.Cut(s.Page(), "What was not covered")
	for _, want := range wanted {
		if !strings.Contains(section, want) {
			t.Errorf("the section lacks %q:\n%s", want, section)
		}
	}
}
