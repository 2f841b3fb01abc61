package apptable

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/internal/sets"
)

// This file reads the table by its checks: which have held, and which were not judged.

// AcceptedUnder implements ledger.Ledger.KnownFailures.
func (t *Table) AcceptedUnder(entry string) (all []ledger.KnownFailure) {
	for _, f := range t.Known {
		if !f.Accepts(entry) {
			continue
		}

		isOfData := application.IsWorkCheck(f.Check) || slices.Contains(t.Invariants, f.Check)
		isCommon := isOfData && slices.Contains(f.Entries, known.All)
		for _, check := range application.CoveredBy(f.Check, t.Load) {
			all = append(all, ledger.KnownFailure{Check: check, InFlightOnly: f.OnlyHit(), UnderAllEntries: isCommon})
		}
	}
	return all
}

// AcceptsAnywhere reports whether the team knows that a check fails, under whichever entry. `isHit` is ledger.Failure.InFlightOnly.
func (t *Table) AcceptsAnywhere(check string, isHit bool) bool {
	return slices.ContainsFunc(t.Known, func(f huntlist.KnownFinding) bool { return !f.Expired && f.Check == check && (isHit || !f.OnlyHit()) })
}

// KnownChecks returns those that have failed as known.
func (t *Table) KnownChecks() (checks []string) {
	for _, c := range t.Cells {
		checks = sets.Union(checks, c.Known)
	}
	return checks
}

// Unanswered returns the cells that keep a hunt from passing, each with only those invariants that lack both a result and an excuse.
func (t *Table) Unanswered() (cells []huntlist.Cell) {
	for _, c := range t.Cells {
		c.NotJudged = sets.Filter(c.NotJudged, func(open ledger.InconclusiveCheck) bool {
			needsResult := open.Cause != ledger.Ignored && slices.Contains(t.Invariants, open.Check)
			excuses := func(a ledger.KnownFailure) bool { return a.Check == open.Check && !a.InFlightOnly }
			return needsResult && !slices.ContainsFunc(t.AcceptedUnder(c.Name()), excuses)
		})
		if len(c.NotJudged) > 0 {
			cells = append(cells, c)
		}
	}
	return cells
}

// AcceptingShadowed returns the known findings for the invariants that nobody can judge until a finding is mended.
func (t *Table) AcceptingShadowed(listed []known.Finding) (added []known.Finding) {
	cells := sets.Filter(t.Cells, func(c huntlist.Cell) bool { return c.Status == ledger.Failed || c.Status == ledger.Known })

	for _, name := range t.Invariants {
		f := known.Finding{Check: name, Reason: "it cannot be checked while another check fails"}
		isShadowed := func(open ledger.InconclusiveCheck) bool { return open.Check == name && open.Cause == ledger.Shadowed }
		for _, c := range cells {
			lists := func(other known.Finding) bool {
				return other.Check == name && !other.OnlyHit() && other.Lists(c.Name())
			}
			if slices.ContainsFunc(c.NotJudged, isShadowed) && !slices.ContainsFunc(listed, lists) {
				f.Entries = append(f.Entries, known.Pattern(c.Name()))
			}
		}
		if len(f.Entries) > 0 {
			added = append(added, f)
		}
	}
	return added
}

// NotJudgedLines returns a sentence for each check that one of the cells lacks.
func NotJudgedLines(cells []huntlist.Cell) (lines []string) {
	var first []ledger.InconclusiveCheck
	entries := map[string][]string{}
	for _, c := range cells {
		for _, open := range c.NotJudged {
			if entries[open.Check] == nil {
				first = append(first, open)
			}
			entries[open.Check] = slices.Compact(append(entries[open.Check], c.Name()))
		}
	}

	for _, open := range first {
		names := entries[open.Check]
		after := names[0]
		if len(names) > 1 {
			after += fmt.Sprintf(" (and %d more)", len(names)-1)
		}
		lines = append(lines, fmt.Sprintf("%q was not checked after %s: %s", open.Check, after, humanize.Printable(open.Why)))
	}
	return lines
}
