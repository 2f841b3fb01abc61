package summary

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/sets"
)

// This file shows the list of a cluster on the console: a line for each subject, and what the hunt has left out.
// The pages have the row of each scenario.

const (
	namesMax  = 3 // of the scenarios that share a reason; more are only counted
	missedMax = 3 // reasons for which tried scenarios have no result
	unfitMax  = 3 // reasons for which scenarios do not fit
)

// printScenarios prints a single line after a FAIL, where the table would push the findings off the screen.
func (s *Summary) printScenarios(stdout io.Writer) {
	extent := s.Scenarios.Extent()
	if extent == "" {
		return
	}
	if s.Verdict == verdict.Fail {
		paragraph(stdout, "list", extent)
		return
	}

	table := tabwriter.NewWriter(stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "SUBJECT\tLONGEST OUTAGE\tSCENARIOS")
	for _, subject := range s.Scenarios.subjects() {
		cells := s.Scenarios.about(subject)
		worst := slices.MaxFunc(cells, func(a, b Cell) int { return cmp.Compare(a.WithoutWrite, b.WithoutWrite) })
		fmt.Fprintf(table, "%s\t%14s\t%s\n", subject, worst.withoutWrite(), statusCounts(cells))
	}
	table.Flush()
}

// statusCounts returns a text such as "12 passed (1 with a warning), 1 inconclusive".
func statusCounts(cells []Cell) string {
	var parts []string
	if passed := WithStatus(cells, ledger.Passed); len(passed) > 0 {
		text := fmt.Sprintf("%d passed", len(passed))
		if warned := sets.Filter(passed, func(c Cell) bool { return c.Warning != "" }); len(warned) > 0 {
			text += fmt.Sprintf(" (%d with a warning)", len(warned))
		}
		parts = append(parts, text)
	}
	return strings.Join(append(parts, countsBesidePassed(cells)...), ", ")
}

// uncoveredLines returns the scenarios without a verdict, and why they have none.
func (l *Scenarios) uncoveredLines() (lines []string) {
	if l == nil {
		return nil
	}
	if untried := WithStatus(l.Cells, ledger.Untried); len(untried) > 0 {
		lines = append(lines, "the hunt ended before it had run "+humanize.Count(len(untried), "scenario"))
	}
	return slices.Concat(lines, atMost(l.missedLines(), missedMax), atMost(l.shortUnfitLines(), unfitMax))
}

func atMost(lines []string, most int) []string {
	if len(lines) <= most {
		return lines
	}
	return append(lines[:most], PageFile+" has "+humanize.Count(len(lines)-most, "further reason"))
}

// missedLines returns a sentence for each reason for which scenarios were tried in vain, the most frequent first.
func (l *Scenarios) missedLines() (lines []string) {
	var groups [][]Cell
	for _, c := range slices.Concat(WithStatus(l.Cells, ledger.NotReached), WithStatus(l.Cells, ledger.NoResult)) {
		i := slices.IndexFunc(groups, func(group []Cell) bool { return group[0].Status == c.Status && alike(group[0].Evidence, c.Evidence) })
		if i < 0 {
			groups = append(groups, []Cell{c})
		} else {
			groups[i] = append(groups[i], c)
		}
	}
	slices.SortStableFunc(groups, func(a, b []Cell) int { return len(b) - len(a) })

	for _, group := range groups {
		first := group[0]
		line := first.Name()
		if len(group) > 1 {
			line += " (and " + humanize.Count(len(group)-1, "similar scenario") + ")"
		}
		lines = append(lines, strings.TrimSuffix(fmt.Sprintf("%s: %s: %s", line, first.Status.Word(), first.Evidence), ": "))
	}
	return lines
}

// shortUnfitLines is like unfitLines, but begins with the largest group, and does not name all its scenarios.
func (l *Scenarios) shortUnfitLines() (lines []string) {
	for _, gap := range l.unfitBySize() {
		what := gap.What
		if names := namesOf(gap); len(names) > namesMax {
			what = fmt.Sprintf("%s and %d further scenarios", names[0], len(names)-1)
		}
		lines = append(lines, what+" cannot run here: "+gap.Why)
	}
	return lines
}
