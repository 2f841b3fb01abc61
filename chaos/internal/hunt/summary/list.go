package summary

import (
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/hunt/apptable"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/sets"
)

// This file connects the list of a hunt with its findings.

// list is nil in the hunts of a cluster up to de35cb05.
func (s *Summary) list() *huntlist.List {
	switch {
	case s.Table != nil:
		return &s.Table.List
	case s.Scenarios != nil:
		return &s.Scenarios.List
	}
	return nil
}

// findingOf returns the finding that the fault has caused, or nil.
func findingOf(c huntlist.Cell, findings []*Finding) *Finding {
	if c.IsScenario() {
		return findingBySymptom(c, findings)
	}

	var found *Finding
	for _, f := range findings {
		causes := f.Confirmed() && !f.Faultless && len(sets.Intersect(f.Checks, c.Failed)) > 0
		// Several findings can have the same check.
		if causes && (found == nil || slices.Contains(f.Entries, c.Name())) {
			found = f
		}
	}
	return found
}

// testsOf returns a check for each entry of the list, and for each finding that none of these shows.
func testsOf(l *huntlist.List, findings []*Finding) (checks []verdict.Check) {
	for _, c := range l.Listed() {
		checks = append(checks, testOf(c, findings))
	}

	for _, f := range findings {
		shows := func(c huntlist.Cell) bool { return c.Status == ledger.Failed && findingOf(c, findings) == f }
		if !slices.ContainsFunc(l.Listed(), shows) {
			checks = append(checks, f.test(f.Symptom))
		}
	}
	return checks
}

func testOf(c huntlist.Cell, findings []*Finding) verdict.Check {
	if f := findingOf(c, findings); f != nil && c.Status == ledger.Failed {
		check := f.test(c.Name())
		check.Reason = f.Subject() + ": " + f.Reason
		return check
	}
	if c.IsScenario() {
		return scenarioTest(c)
	}
	if len(c.NotJudged) > 0 {
		return verdict.Check{Name: c.Name(), Verdict: verdict.Nothing, Reason: c.Status.Word() + "; " + strings.Join(apptable.NotJudgedLines([]huntlist.Cell{c}), "; ")}
	}
	if c.Status == ledger.Passed {
		return verdict.Check{Name: c.Name(), Verdict: verdict.Pass, Looked: fmt.Sprintf("recovered after %.1f s", c.Took.Seconds())}
	}
	return verdict.Check{Name: c.Name(), Verdict: verdict.Nothing, Reason: c.Meaning()}
}
