package summary

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/sets"
)

// Scenarios is the list of a cluster.
type Scenarios struct {
	huntlist.List
	Unfit []scope.Gap `json:"unfit,omitempty"` // the scenarios that are not in the list, grouped by the reason
}

// findingBySymptom prefers the finding that is named after a symptom of the scenario to one that has it as a consequence.
func findingBySymptom(c huntlist.Cell, findings []*Finding) (found *Finding) {
	shares := func(v *Finding) bool { return len(sets.Intersect(v.AllSymptoms(), c.Failed)) > 0 }
	for _, f := range sets.Filter(findings, (*Finding).Confirmed) {
		if slices.Contains(c.Failed, f.Symptom) || len(f.Symptoms) > 0 && slices.Contains(c.Failed, f.Symptoms[0]) {
			return f
		}
		if found == nil && slices.ContainsFunc(f.AllVariants(), shares) {
			found = f
		}
	}
	return found
}

// noteOf says what stands behind the status of a scenario.
func noteOf(c huntlist.Cell) string {
	switch c.Status {
	case ledger.Failed:
		return humanize.List(c.Failed)
	case ledger.Known:
		return humanize.List(c.Known)
	case ledger.Undeclared:
		return "a run had an undeclared exit or reply"
	case ledger.Suspected:
		return "a stall was neither confirmed nor ruled out"
	}
	if c.Status == ledger.Passed && c.Warning != "" {
		return strings.TrimPrefix(c.Evidence+"; warning: "+c.Warning, "; ")
	}
	return c.Evidence
}

// outageOf is a dash if no run has measured it.
func outageOf(c huntlist.Cell) string {
	if c.WithoutWrite == 0 {
		return "–"
	}
	return fmt.Sprintf("%.1f s", c.WithoutWrite.Seconds())
}

// FindingsBesideList returns the confirmed findings of a cluster that no scenario has shown.
func (s *Summary) FindingsBesideList() []*Finding {
	return sets.Filter(s.Findings, func(f *Finding) bool {
		shows := func(c huntlist.Cell) bool { return findingBySymptom(c, []*Finding{f}) != nil }
		return f.Confirmed() && !slices.ContainsFunc(s.Scenarios.Cells, shows)
	})
}

func scenarioTest(c huntlist.Cell) verdict.Check {
	if c.Status == ledger.Passed {
		return verdict.Check{Name: c.Name(), Verdict: verdict.Pass, Looked: c.Evidence}
	}
	return verdict.Check{Name: c.Name(), Verdict: verdict.Nothing, Reason: strings.TrimSuffix(c.Status.Word()+": "+noteOf(c), ": ")}
}

// mostlyReached reports whether at least half of all scenarios have been judged in their situations.
func (l *Scenarios) mostlyReached() bool {
	if l == nil {
		return false
	}
	reached := sets.Filter(l.Cells, func(c huntlist.Cell) bool { return c.Proven > 0 })
	return 2*len(reached) >= len(scenarios.All())
}

// mostlyMissed gives the most frequent cause if most of the tried scenarios were not reached. Otherwise it is empty.
func (l *Scenarios) mostlyMissed() string {
	if l == nil {
		return ""
	}
	tried := len(l.Cells) - len(huntlist.WithStatus(l.Cells, ledger.Pending))
	missed := huntlist.WithStatus(l.Cells, ledger.NotReached)
	if 2*len(missed) <= tried {
		return ""
	}

	frequency := func(c huntlist.Cell) int {
		return len(sets.Filter(missed, func(other huntlist.Cell) bool { return alike(other.Evidence, c.Evidence) }))
	}
	usual := slices.MaxFunc(missed, func(a, b huntlist.Cell) int { return frequency(a) - frequency(b) })
	return fmt.Sprintf("%d of %s inconclusive, such as %s: %s", len(missed), humanize.Count(tried, "attempted scenario"), usual.Name(),
		humanize.Shorten(usual.Evidence, LineMax/2))
}

// unfitClause ends the last line: it counts the scenarios that do not fit, and says what the largest group of them lacks.
func (l *Scenarios) unfitClause() string {
	if l == nil || len(l.Unfit) == 0 {
		return ""
	}

	all := 0
	for _, gap := range l.Unfit {
		all += len(namesOf(gap))
	}

	largest := l.unfitBySize()[0]
	if len(l.Unfit) == 1 {
		return fmt.Sprintf("; %d more cannot run here (%s)", all, largest.Why)
	}
	return fmt.Sprintf("; %d more cannot run here (%d of them: %s)", all, len(namesOf(largest)), largest.Why)
}

// namesOf returns the scenarios of a group in Unfit.
func namesOf(gap scope.Gap) []string { return strings.Split(gap.What, ", ") }

// unfitBySize begins with the largest group.
func (l *Scenarios) unfitBySize() []scope.Gap {
	return slices.SortedStableFunc(slices.Values(l.Unfit), func(a, b scope.Gap) int { return len(namesOf(b)) - len(namesOf(a)) })
}

// occurred returns the number of known findings that have accepted a run.
func (l *Scenarios) occurred() int {
	if l == nil {
		return 0
	}
	return len(sets.Filter(l.Known, func(f huntlist.KnownFinding) bool { return f.Runs > 0 }))
}

// Extent says how far the hunt has come, as in "17 of 20 scenarios passed, 1 inconclusive, 2 not covered". It is empty if no scenario fits.
func (l *Scenarios) Extent() string {
	if l == nil || len(l.Cells) == 0 {
		return ""
	}

	passed := fmt.Sprintf("%d of %s passed", len(huntlist.WithStatus(l.Cells, ledger.Passed)), l.Size("scenario"))
	return strings.Join(append([]string{passed}, countsBesidePassed(l.Cells)...), ", ")
}

// countsBesidePassed returns a text such as "2 not covered" for each other status that a cell has.
func countsBesidePassed(cells []huntlist.Cell) (counts []string) {
	for _, status := range []ledger.Status{ledger.Failed, ledger.Known, ledger.NoResult, ledger.Pending} {
		if n := len(shownAs(cells, status)); n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", n, status.Word()))
		}
	}
	return counts
}

// shownAs returns the cells whose status has the same word as this one.
func shownAs(cells []huntlist.Cell, status ledger.Status) []huntlist.Cell {
	return sets.Filter(cells, func(c huntlist.Cell) bool { return c.Status.Word() == status.Word() })
}

// subjectOf is "other" for a scenario of another release.
func subjectOf(c huntlist.Cell) string {
	scenario, _ := scenarios.Named(c.Name())
	return cmp.Or(scenario.Subject, "other")
}

// subjects returns those of the list, in its order.
func (l *Scenarios) subjects() (subjects []string) {
	for _, c := range l.Cells {
		subjects = sets.With(subjects, subjectOf(c))
	}
	return subjects
}

// about returns the scenarios of a subject.
func (l *Scenarios) about(subject string) []huntlist.Cell {
	return sets.Filter(l.Cells, func(c huntlist.Cell) bool { return subjectOf(c) == subject })
}

// notTried names the scenarios that have no verdict. The section on the scenarios has the reasons.
func (l *Scenarios) notTried() (lines []string) {
	if l == nil {
		return nil
	}

	for _, status := range []ledger.Status{ledger.Pending, ledger.NoResult} {
		names := sets.Map(shownAs(l.Cells, status), huntlist.Cell.Name)
		if len(names) > 0 {
			lines = append(lines, fmt.Sprintf("Scenarios, %s: %s", status.Word(), strings.Join(names, ", ")))
		}
	}

	var unfit []string
	for _, gap := range l.Unfit {
		unfit = append(unfit, namesOf(gap)...)
	}
	if len(unfit) > 0 {
		lines = append(lines, "Scenarios that cannot run here: "+strings.Join(unfit, ", "))
	}
	return lines
}

// unfitLines returns a sentence for each reason that keeps scenarios out of the list.
func (l *Scenarios) unfitLines() (lines []string) {
	if l == nil {
		return nil
	}
	for _, gap := range l.Unfit {
		lines = append(lines, gap.What+": "+gap.Why)
	}
	return lines
}
