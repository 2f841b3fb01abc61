package summary

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
)

// This file shows the table of an application in a terminal and in summary.md.

// sign is how a status appears.
type sign struct {
	status      ledger.Status
	text, means string
	class       string // in index.html
}

var signs = []sign{
	{ledger.Untried, "–", "not covered", "untried"},
	{ledger.Passed, "ok", "the fault is verified, and all worked again", "recovered"},
	{ledger.Failed, "FAIL", "a finding", "found"},
	{ledger.Suspected, "fail?", "a check has failed, and no fresh copy has decided whether this fault is the cause", "doubtful"},
	{ledger.Known, "known", "a known finding", "doubtful"},
	{ledger.NotObserved, "not observed", "no check has failed, but the service shows no sign of work", "doubtful"},
	{ledger.NotReached, "inconclusive", "the situation of the scenario did not arise", "doubtful"},
	{ledger.NoResult, "?", "inconclusive, for example because the connection was not used, or the message did not come", "doubtful"},
}

func signOf(status ledger.Status) sign {
	return signs[max(0, slices.IndexFunc(signs, func(s sign) bool { return s.status == status }))]
}

// hasSeconds is false at a step, because several trials share the time of one recovery.
func (c Cell) hasSeconds() bool { return c.Status == ledger.Passed && !c.AtStep }

func (c Cell) text() string {
	if c.hasSeconds() {
		return fmt.Sprintf("%.1f", c.Took.Seconds())
	}
	return signOf(c.Status).text
}

// legendOf explains the signs that these cells have.
func legendOf(cells []Cell) string {
	var sentences []string
	if slices.ContainsFunc(cells, Cell.hasSeconds) {
		sentences = append(sentences, "A number: seconds from the heal until all worked again.")
	}
	for _, s := range signs {
		if slices.ContainsFunc(cells, func(c Cell) bool { return c.text() == s.text }) {
			sentences = append(sentences, s.text+": "+s.means+".")
		}
	}
	return strings.Join(sentences, " ")
}

// rowsOf returns a table with its head.
func rowsOf(cells []Cell) [][]string {
	g := gridOf(cells, nil, nil)
	rows := [][]string{append([]string{""}, g.Faults...)}
	for _, row := range g.Rows {
		texts := []string{row.Target}
		for _, c := range row.Cells {
			texts = append(texts, c.Text)
		}
		rows = append(rows, texts)
	}
	return rows
}

func markdownRow(texts []string) string {
	var b strings.Builder
	for _, text := range texts {
		b.WriteString("| " + humanize.Markdown(text) + " ")
	}
	return b.String() + "|\n"
}

// markdownList returns a section, or nothing without lines.
func markdownList(title string, lines []string) string {
	var b strings.Builder
	if len(lines) > 0 {
		b.WriteString("\n## " + title + "\n\n")
	}
	for _, line := range lines {
		b.WriteString("- " + markdown(line) + "\n")
	}
	return b.String()
}

func markdownTable(rows [][]string) string {
	var b strings.Builder
	for i, row := range rows {
		b.WriteString(markdownRow(row))
		if i == 0 {
			b.WriteString("|---|" + strings.Repeat("--:|", len(row)-1) + "\n")
		}
	}
	return b.String()
}

// byClock returns the cells of the services and of the links, which share no column.
func (t *Table) byClock() [][]Cell {
	return sets.Filter([][]Cell{t.at(ledger.AtService), t.at(ledger.AtLink)}, func(cells []Cell) bool { return len(cells) > 0 })
}

// section returns the part of the page about an application.
func (t *Table) section() string {
	var b strings.Builder

	if tables := t.byClock(); len(tables) > 0 {
		b.WriteString("\n## Recovery\n\n")
		for _, cells := range tables {
			b.WriteString(markdownTable(rowsOf(cells)) + "\n")
		}
		b.WriteString(legendOf(slices.Concat(tables...)) + "\n")
	}
	b.WriteString(t.stepsSection())

	var suspicions []string
	for _, suspicion := range t.Suspicions {
		suspicions = append(suspicions, suspicion.String())
	}
	b.WriteString(markdownList("Suspicions, which do not change the verdict", suspicions))
	b.WriteString(markdownList("Notes", t.Coverage()))
	return b.String()
}

// Text returns the tables for a terminal, and their legend.
func (t *Table) Text() string {
	tables := t.byClock()
	isTried := func(c Cell) bool { return c.Status != ledger.Untried }
	if !slices.ContainsFunc(slices.Concat(tables...), isTried) {
		return ""
	}

	var b strings.Builder
	for _, cells := range tables {
		w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
		for _, row := range rowsOf(cells) {
			fmt.Fprintln(w, strings.Join(row, "\t"))
		}
		w.Flush()
		b.WriteString("\n")
	}
	return b.String() + strings.Join(humanize.Wrap(legendOf(slices.Concat(tables...)), humanize.LineMax), "\n") + "\n"
}
