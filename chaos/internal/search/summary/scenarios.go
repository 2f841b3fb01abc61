package summary

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/scenarios"
	"raftlab/chaos/internal/search/ledger"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/verdict"
	"raftlab/internal/sets"
)

// Scenarios is the list of a cluster.
type Scenarios struct {
	List
	Unfit []swarm.Gap `json:"unfit,omitempty"` // the scenarios that are not in the list, grouped by the reason
}

func (c Cell) isScenario() bool { return c.Target == "" }

// findingBySymptom prefers the finding that is named after a symptom of the scenario to one that has it as a consequence.
func (c Cell) findingBySymptom(findings []*Finding) (found *Finding) {
	shares := func(v *Finding) bool { return len(sets.Intersect(v.AllSymptoms(), c.Failed)) > 0 }
	for _, f := range sets.Filter(findings, (*Finding).Confirmed) {
		if slices.Contains(c.Failed, f.Symptom) {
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
		return "warning: " + c.Warning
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
	return verdict.Check{Name: c.Name(), Verdict: verdict.Nothing, Reason: strings.TrimSuffix(string(c.Status)+": "+c.note(), ": ")}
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
	return fmt.Sprintf("%d of %s not reached, such as %s: %s", len(missed), humanize.Count(tried, "tried scenario"), usual.Name(),
		humanize.Shorten(usual.Evidence, LineMax/2))
}

// unfitClause ends the last line: it counts the scenarios that do not fit, and says what the largest group of them lacks.
func (l *Scenarios) unfitClause() string {
	if l == nil || len(l.Unfit) == 0 {
		return ""
	}

	size := func(gap swarm.Gap) int { return len(strings.Split(gap.What, ", ")) }
	all := 0
	for _, gap := range l.Unfit {
		all += size(gap)
	}

	largest := slices.MaxFunc(l.Unfit, func(a, b swarm.Gap) int { return size(a) - size(b) })
	if size(largest) == all {
		return fmt.Sprintf("; %d unfit (%s)", all, largest.Why)
	}
	return fmt.Sprintf("; %d unfit (%d of them: %s)", all, size(largest), largest.Why)
}

// occurred returns the number of known findings that have accepted a run.
func (l *Scenarios) occurred() int {
	if l == nil {
		return 0
	}
	return len(sets.Filter(l.Known, func(f KnownFinding) bool { return f.Runs > 0 }))
}

// Extent says how far the hunt has come, as in "17 of 20 scenarios passed, 1 not reached, 2 untried". It is empty if no scenario fits.
func (l *Scenarios) Extent() string {
	if l == nil || len(l.Cells) == 0 {
		return ""
	}

	text := fmt.Sprintf("%d of %s passed", len(WithStatus(l.Cells, ledger.Passed)), l.size("scenario"))
	for _, status := range []ledger.Status{ledger.Failed, ledger.Suspected, ledger.Known, ledger.NotReached, ledger.NoResult, ledger.Untried} {
		if n := len(WithStatus(l.Cells, status)); n > 0 {
			text += fmt.Sprintf(", %d %s", n, status)
		}
	}
	return text
}

// scenarioRow is a row of the table, in a terminal and on both pages.
type scenarioRow struct {
	Subject, Name, WithoutWrite, Note string
	Result                            gridCell
}

// scenarioRows groups the scenarios by their subjects.
func (s *Summary) scenarioRows() (rows []scenarioRow) {
	if s.Scenarios == nil {
		return nil
	}

	var subjects []string
	for _, c := range s.Scenarios.Cells {
		result := c.inGrid(s.Findings)
		result.Text = string(c.Status)
		scenario, _ := scenarios.Named(c.Name()) // one of another release has no subject
		rows = append(rows, scenarioRow{Subject: scenario.Subject, Name: c.Name(), WithoutWrite: c.withoutWrite(), Note: c.note(), Result: result})
		subjects = fault.Union(subjects, []string{scenario.Subject})
	}
	slices.SortStableFunc(rows, func(a, b scenarioRow) int {
		return slices.Index(subjects, a.Subject) - slices.Index(subjects, b.Subject)
	})
	return rows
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
		fmt.Fprintf(&b, "\n## Scenarios\n\n%s. `raftlab list NAME` explains one.\n\n", markdown(extent))
		b.WriteString("| subject | scenario | result | longest outage | evidence |\n|---|---|---|--:|---|\n")
	}
	for _, row := range s.scenarioRows() {
		b.WriteString(markdownRow([]string{row.Subject, row.Name, row.Result.Text, row.WithoutWrite, humanize.Shorten(row.Note, LineMax/2)}))
	}

	return b.String() + markdownList("Scenarios that do not fit", s.Scenarios.unfitLines())
}

// printScenarios leaves out the table after a FAIL, where it would push the findings off the screen.
func (s *Summary) printScenarios(stdout io.Writer) {
	if s.Verdict == verdict.Fail {
		if extent := s.Scenarios.Extent(); extent != "" {
			paragraph(stdout, "list", extent)
		}
		return
	}

	var table strings.Builder
	w := tabwriter.NewWriter(&table, 0, 0, 2, ' ', 0)
	for i, row := range s.scenarioRows() {
		if i == 0 {
			fmt.Fprintln(w, "SUBJECT\tSCENARIO\tRESULT\t  OUTAGE\tEVIDENCE")
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%8s\t%s\n", row.Subject, row.Name, row.Result.Text, row.WithoutWrite, humanize.Printable(row.Note))
	}
	w.Flush()

	for line := range strings.Lines(table.String()) {
		fmt.Fprintln(stdout, humanize.Shorten(humanize.Printable(strings.TrimSpace(line)), humanize.LineMax))
	}
	if table.Len() > 0 {
		fmt.Fprintln(stdout)
	}
	for _, line := range s.Scenarios.unfitLines() {
		paragraph(stdout, "unfit", line)
	}
}
