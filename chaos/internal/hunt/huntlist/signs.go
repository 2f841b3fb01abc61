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
		sentences = append(sentences, "A number: seconds from the heal until all worked again.")
	}
	for _, s := range signs {
		if slices.ContainsFunc(cells, func(c Cell) bool { return c.Sign() == s.text }) {
			sentences = append(sentences, s.text+": "+s.means+".")
		}
	}
	return strings.Join(sentences, " ")
}
