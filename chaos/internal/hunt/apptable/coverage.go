package apptable

import (
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/internal/sets"
)

// This file says what the passed entries show, and what they do not.

// TestedText counts the entries that have passed, and says what an entry is.
func (t *Table) TestedText() string {
	passed := huntlist.WithStatus(t.Listed(), ledger.Passed)
	return fmt.Sprintf("%d of %s passed; an entry is one fault at one service, connection or message", len(passed), t.Size("entry"))
}

// DataText says what a PASS shows about the data. Without an invariant, UncoveredLines has that with its advice.
func (t *Table) DataText() string {
	if t.NoInvariant {
		return ""
	}
	return t.Data
}

// UncoveredLines returns a sentence for each thing that the table does not show.
func (t *Table) UncoveredLines() []string {
	var rest []string
	others := []ledger.Status{ledger.Failed, ledger.Known, ledger.Suspected, ledger.Undeclared, ledger.NoResult, ledger.NotObserved, ledger.Pending}
	for _, status := range others {
		if cells := huntlist.WithStatus(t.Listed(), status); len(cells) > 0 {
			rest = append(rest, fmt.Sprintf("%d %s", len(cells), cells[0].Meaning()))
		}
	}

	var lines []string
	if len(rest) > 0 {
		lines = append(lines, "other entries: "+humanize.List(rest))
	}
	if t.Alike > 0 {
		lines = append(lines, "not in the list: "+humanize.Count(t.Alike, "similar fault"))
	}

	if t.Data != "" {
		lines = slices.Concat(lines, NotJudgedLines(t.Cells), []string{t.Steps.UncheckedText()})
	}
	if t.NoInvariant && t.Data != "" {
		advice := application.Advice
		if t.Steps.HasEffects() {
			advice = application.AdviceWithWork
		}
		lines = append(lines, advice, strings.Join(t.Reservations, "; "))
	}
	return sets.Without(append(lines, t.unlisted()), "")
}
