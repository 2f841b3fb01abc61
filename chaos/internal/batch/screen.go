package batch

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"raftlab/chaos"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/page/document"
	"raftlab/internal/sets"
)

// This file prints a table on the console. A passing `make chaos` must fit on one screen.

const (
	screenWidth = 120
	// remarkLinesMax limits the warnings and coverage notes on the console. The summary page has all of them.
	remarkLinesMax = 4
	// reasonMax limits the length of a reason, which quotes each failed check.
	reasonMax = 400
)

// Print prints a line for each scenario, the remarks, why rows did not pass, and the explanation of the first failure. It leaves out the
// lines that were printed when their runs ended: see Columns.
func (t Table) Print(stdout io.Writer) {
	for _, line := range slices.Concat(t.scenarioLines(), t.remarkLines(), t.reasonLines(), t.firstFailure()) {
		fmt.Fprintln(stdout, line)
	}
}

func (t Table) scenarioLines() []string {
	isPrinted := func(row Row) bool { return row.Tried && row.Columns != nil }

	switch {
	case slices.ContainsFunc(t, isPrinted):
		return sets.Map(Table(sets.Filter(t, func(row Row) bool { return !row.Tried })).cases(), t[0].Columns.Line)
	case t.isOfOneCluster():
		return t.clusterLines()
	}
	return aligned(t.verdictLines())
}

// aligned returns the rows with their cells in columns.
func aligned(rows [][]string) []string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		for i, cell := range row {
			row[i] = humanize.Printable(cell)
		}
		fmt.Fprintln(w, strings.Join(row, "\t"))
	}
	w.Flush()
	return strings.Split(strings.TrimSuffix(b.String(), "\n"), "\n")
}

// verdictLines has a line for each scenario, and a column for each system.
func (t Table) verdictLines() [][]string {
	lines := [][]string{append([]string{"SCENARIO"}, t.systems()...)}
	for _, tries := range t.cases() {
		line := []string{tries[0].Name}
		for _, system := range t.systems() {
			line = append(line, Table(sets.Filter(tries, func(row Row) bool { return row.Subject == system })).cell())
		}
		lines = append(lines, line)
	}
	return lines
}

// clusterLines has the figures of each scenario. The fault column shrinks until the table fits the screen.
func (t Table) clusterLines() (lines []string) {
	const faultWidthMin, faultWidthMax = 12, 40
	isTooWide := func(line string) bool { return utf8.RuneCountInString(line) > screenWidth }

	cases := t.cases()
	for width := faultWidthMax; width >= faultWidthMin; width-- {
		rows := [][]string{clusterHeads()}
		for _, tries := range cases {
			rows = append(rows, tries.clusterCells(width))
		}
		lines = aligned(rows)
		if !slices.ContainsFunc(lines, isTooWide) {
			break
		}
	}
	return lines
}

var figureHeads = []string{"WHERE", "WORKLOAD", "FAULTS", "OPS", "RECOVERY TIME", "CHECKER"}

func clusterHeads() []string {
	return slices.Concat([]string{"SCENARIO"}, figureHeads, []string{"RESULT"})
}

// clusterCells is the line of the tries of one plan, in the order of clusterHeads.
func (t Table) clusterCells(faultWidth int) []string {
	return slices.Concat([]string{t[0].scenario()}, t.figureCells(faultWidth), []string{t.cell()})
}

// figureCells sums up the tries of one plan, in the order of figureHeads.
func (t Table) figureCells(faultWidth int) []string {
	sum := t.figures()
	return []string{t[0].Where, t[0].workload(), sum.faultText(faultWidth), sum.operationText(), sum.recoveryText(), t.checker()}
}

// cell returns the worst verdict of the tries, with the first check that has failed.
func (t Table) cell() string {
	if len(t) == 0 {
		return "not run"
	}

	row := t.worst()
	text := verdictWord(row.Verdict)
	failed := slices.IndexFunc(row.Checks, func(c chaos.Check) bool { return c.Verdict == chaos.Fail })
	if failed >= 0 {
		text += ": " + row.Checks[failed].Name
	}
	if len(t) > 1 {
		text += fmt.Sprintf(" (%d of %d)", len(t.With(row.Verdict)), len(t))
	}
	return text
}

// remarkLines returns the first remarks, each cut to one line, and counts the others. A remark of a single scenario names it.
func (t Table) remarkLines() (lines []string) {
	remarks := t.remarks(Row.news)
	shown := len(remarks)
	if shown > remarkLinesMax {
		shown = remarkLinesMax - 1
	}

	for _, remark := range remarks[:shown] {
		var source string
		rows := t.withRemark(remark)
		if len(rows.cases()) == 1 {
			source = humanize.Printable(" (" + t.nameOf(rows[0]) + ")")
		}
		width := max(screenWidth-len(" …")-len(source), screenWidth/2)
		lines = append(lines, humanize.ShortenWords(humanize.Printable(remark), width)+source)
	}
	if shown < len(remarks) {
		lines = append(lines, fmt.Sprintf("note    %s has %d more warnings and coverage notes", HTMLFile, len(remarks)-shown))
	}
	return lines
}

// reasonLines says why rows did not pass. Rows with the same reason share a paragraph. A single failure is left to firstFailure.
func (t Table) reasonLines() (lines []string) {
	isOnlyFailure := func(row Row) bool { return row.Verdict == chaos.Fail && len(t.With(chaos.Fail)) == 1 }
	needsReason := func(row Row) bool {
		return row.Skipped != "" || row.Tried && row.Verdict != chaos.Pass && !isOnlyFailure(row)
	}

	for _, rows := range Table(sets.Filter(t, needsReason)).byReason() {
		var names []string
		for _, row := range rows {
			names = sets.With(names, t.nameOf(row))
		}
		first := rows[0]
		text := humanize.List(names) + ": " + humanize.ShortenWords(first.title(), reasonMax)
		lines = append(lines, document.ConsoleLines(document.Say(verdictWord(first.Verdict), text))...)
		if first.Verdict != chaos.Fail {
			lines = append(lines, first.pointers()...)
		}
	}
	return lines
}

// byReason groups the rows that have the same verdict for the same reason.
func (t Table) byReason() []Table {
	return t.groupedBy(func(row Row) string { return string(row.Verdict) + " " + row.title() })
}

// nameOf names a row, with its system only if the table has several.
func (t Table) nameOf(row Row) string {
	if len(t.systems()) > 1 {
		return row.heading()
	}
	return row.Name
}

// firstFailure explains the first failed row, and ends with the command that reproduces it.
func (t Table) firstFailure() []string {
	failed := t.With(chaos.Fail)
	if len(failed) == 0 {
		return nil
	}
	row := failed[0]

	heading := "First failure: " + humanize.Printable(t.nameOf(row))
	explanation := row.storyLines()
	if row.Application != nil { // it has no story, but its lines say what broke
		explanation = row.Lines()
	}
	reason := document.ConsoleLines(document.Say("reason", humanize.ShortenWords(row.Reason, reasonMax)))
	return slices.Concat([]string{"", heading}, explanation, reason, row.pointers(), []string{""})
}

// pointers returns where the details of a run are, and the command that reproduces it.
func (r Row) pointers() []string {
	var blocks []document.Block
	if r.page() != "" {
		blocks = append(blocks, document.Command{Label: "report", Text: filepath.Join(r.Plan.Out, r.page())})
	}
	if r.Dir != "" {
		blocks = append(blocks, document.Command{Label: "log", Text: filepath.Join(r.Dir, LogFile)})
	}
	if r.Again != "" {
		blocks = append(blocks, document.Command{Label: "repeat", Text: r.Again})
	}
	return document.ConsoleLines(blocks...)
}
