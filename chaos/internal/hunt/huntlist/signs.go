package huntlist

import (
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/internal/generate/ledger"
)

// sign is how a status appears.
type sign struct {
	status      ledger.Status
	text, means string
	class       string // in index.html
}

var signs = []sign{
	{ledger.Pending, "–", "not covered (not run to completion)", "untried"},
	{ledger.Passed, "ok", "the fault was verified and the application recovered", "recovered"},
	{ledger.Failed, "FAIL", "failed", "found"},
	{ledger.Suspected, "fail?", "inconclusive (a check failed, but this fault is not confirmed as the cause)", "doubtful"},
	{ledger.Known, "known", "failed with a known finding", "doubtful"},
	{ledger.NotObserved, "ok?", "not covered (no check failed, but the service shows no activity)", "doubtful"},
	{ledger.Undeclared, "ask", "inconclusive (the run had an undeclared exit or reply)", "doubtful"},
	{ledger.NotReached, "?", "inconclusive (the scenario's situation did not occur)", "doubtful"},
	{ledger.NoResult, "?", "inconclusive (for example, the connection was idle or the message was never sent)", "doubtful"},
}

func signOf(status ledger.Status) sign {
	return signs[max(0, slices.IndexFunc(signs, func(s sign) bool { return s.status == status }))]
}

// hasSeconds is false at a step, because several trials share the time of one recovery.
func (c Cell) hasSeconds() bool { return c.Status == ledger.Passed && !c.AtStep }

// Sign returns what a table shows of the cell.
func (c Cell) Sign() string {
	if c.hasSeconds() {
		return fmt.Sprintf("%.1f", c.Took.Seconds())
	}
	return signOf(c.Status).text
}

// Meaning explains its status.
func (c Cell) Meaning() string { return signOf(c.Status).means }

// Class returns the class of the cell in index.html.
func (c Cell) Class() string { return signOf(c.Status).class }

// LegendOf explains the signs that these cells have.
func LegendOf(cells []Cell) string {
	var sentences []string
	if slices.ContainsFunc(cells, Cell.hasSeconds) {
		sentences = append(sentences, "Numbers: recovery time in seconds after the heal.")
	}
	for _, s := range signs {
		if slices.ContainsFunc(cells, func(c Cell) bool { return c.Status == s.status && !c.hasSeconds() }) {
			sentences = append(sentences, s.text+": "+s.means+".")
		}
	}
	return strings.Join(sentences, " ")
}
