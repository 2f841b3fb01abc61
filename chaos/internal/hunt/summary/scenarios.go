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
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sets"
)

// Scenarios is the list of a cluster.
type Scenarios struct {
	List
	Unfit []scope.Gap `json:"unfit,omitempty"` // the scenarios that are not in the list, grouped by the reason
}

func (c Cell) isScenario() bool { return c.Target == "" }

// findingBySymptom prefers the finding that is named after a symptom of the scenario to one that has it as a consequence.
func (c Cell) findingBySymptom(findings []*Finding) (found *Finding) {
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

// note says what stands behind the status of a scenario.
func (c Cell) note() string {
	switch c.Status {
	case ledger.Failed:
		return humanize.List(c.Failed)
	case ledger.Known:
		return humanize.List(c.Known)
	case ledger.Suspected:
		return "a long wait is neither confirmed nor dismissed"
	}
	if c.Status == ledger.Passed && c.Warning != "" {
		return strings.TrimPrefix(c.Evidence+"; warning: "+c.Warning, "; ")
	}
	return c.Evidence
}

// withoutWrite is a dash if no run has measured it.
func (c Cell) withoutWrite() string {
	if c.WithoutWrite == 0 {
		return "–"
	}
	return fmt.Sprintf("%.1f s", c.WithoutWrite.Seconds())
}

// FindingsBesideList returns the confirmed findings of a cluster that no scenario has shown.
func (s *Summary) FindingsBesideList() []*Finding {
	return sets.Filter(s.Findings, func(f *Finding) bool {
		shows := func(c Cell) bool { return c.findingBySymptom([]*Finding{f}) != nil }
		return f.Confirmed() && !slices.ContainsFunc(s.Scenarios.Cells, shows)
	})
}

func (c Cell) scenarioTest() verdict.Check {
	if c.Status == ledger.Passed {
		return verdict.Check{Name: c.Name(), Verdict: verdict.Pass, Looked: c.Evidence}
	}
	return verdict.Check{Name: c.Name(), Verdict: verdict.Nothing, Reason: strings.TrimSuffix(c.Status.Word()+": "+c.note(), ": ")}
}

// mostlyReached reports whether at least half of all scenarios have been judged in their situations.
func (l *Scenarios) mostlyReached() bool {
	if l == nil {
		return false
	}
	reached := sets.Filter(l.Cells, func(c Cell) bool { return c.Proven > 0 })
	return 2*len(reached) >= len(scenarios.All())
}

// mostlyMissed gives the most frequent cause if most of the tried scenarios were not reached. Otherwise it is empty.
func (l *Scenarios) mostlyMissed() string {
	if l == nil {
		return ""
	}
	tried := len(l.Cells) - len(WithStatus(l.Cells, ledger.Untried))
	missed := WithStatus(l.Cells, ledger.NotReached)
	if 2*len(missed) <= tried {
		return ""
	}

	frequency := func(c Cell) int {
		return len(sets.Filter(missed, func(other Cell) bool { return alike(other.Evidence, c.Evidence) }))
	}
	usual := slices.MaxFunc(missed, func(a, b Cell) int { return frequency(a) - frequency(b) })
	return fmt.Sprintf("%d of %s inconclusive, such as %s: %s", len(missed), humanize.Count(tried, "tried scenario"), usual.Name(),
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
	return len(sets.Filter(l.Known, func(f KnownFinding) bool { return f.Runs > 0 }))
}

// Extent says how far the hunt has come, as in "17 of 20 scenarios passed, 1 inconclusive, 2 not covered". It is empty if no scenario fits.
func (l *Scenarios) Extent() string {
	if l == nil || len(l.Cells) == 0 {
		return ""
	}

	passed := fmt.Sprintf("%d of %s passed", len(WithStatus(l.Cells, ledger.Passed)), l.size("scenario"))
	return strings.Join(append([]string{passed}, countsBesidePassed(l.Cells)...), ", ")
}

// countsBesidePassed returns a text such as "2 not covered" for each other status that a cell has.
func countsBesidePassed(cells []Cell) (counts []string) {
	for _, status := range []ledger.Status{ledger.Failed, ledger.Suspected, ledger.Known, ledger.NoResult, ledger.Untried} {
		if n := len(shownAs(cells, status)); n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", n, status.Word()))
		}
	}
	return counts
}

// shownAs returns the cells whose status has the same word as this one.
func shownAs(cells []Cell, status ledger.Status) []Cell {
	return sets.Filter(cells, func(c Cell) bool { return c.Status.Word() == status.Word() })
}

// subject is "other" for a scenario of another release.
func (c Cell) subject() string {
	scenario, _ := scenarios.Named(c.Name())
	return cmp.Or(scenario.Subject, "other")
}

// subjects returns those of the list, in its order.
func (l *Scenarios) subjects() (subjects []string) {
	for _, c := range l.Cells {
		subjects = sets.Union(subjects, []string{c.subject()})
	}
	return subjects
}

// about returns the scenarios of a subject.
func (l *Scenarios) about(subject string) []Cell {
	return sets.Filter(l.Cells, func(c Cell) bool { return c.subject() == subject })
}

// scenarioRow is a row of the table on both pages.
type scenarioRow struct {
	Subject, Name, WithoutWrite, Note string
	Result                            gridCell
}

// scenarioRows groups the scenarios by their subjects.
func (s *Summary) scenarioRows() (rows []scenarioRow) {
	if s.Scenarios == nil {
		return nil
	}

	for _, subject := range s.Scenarios.subjects() {
		for _, c := range s.Scenarios.about(subject) {
			result := c.inGrid(s.Findings)
			result.Text = c.Status.Word()
			rows = append(rows, scenarioRow{Subject: subject, Name: c.Name(), WithoutWrite: c.withoutWrite(), Note: c.note(), Result: result})
		}
	}
	return rows
}

// notTried names the scenarios that have no verdict. The section on the scenarios has the reasons.
func (l *Scenarios) notTried() (lines []string) {
	if l == nil {
		return nil
	}

	for _, status := range []ledger.Status{ledger.Untried, ledger.NoResult} {
		var names []string
		for _, c := range shownAs(l.Cells, status) {
			names = append(names, c.Name())
		}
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

// scenariosSection returns the part of summary.md about the list of a cluster.
func (s *Summary) scenariosSection() string {
	var b strings.Builder
	if extent := s.Scenarios.Extent(); extent != "" {
		fmt.Fprintf(&b, "\n## Scenarios\n\n%s. `%s list NAME` explains one, and %s says all that happened in it.\n\n",
			markdown(extent), ownname.Command(), IndexFile)
		b.WriteString("| subject | scenario | result | longest outage | what happened |\n|---|---|---|--:|---|\n")
	}
	for _, row := range s.scenarioRows() {
		b.WriteString(markdownRow([]string{row.Subject, row.Name, row.Result.Text, row.WithoutWrite, humanize.Shorten(row.Note, LineMax/2)}))
	}

	return b.String() + markdownList("Scenarios that cannot run here", s.Scenarios.unfitLines())
}
