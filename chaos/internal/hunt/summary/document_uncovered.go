package summary

import (
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/document"
)

// whatWasNotCovered gives the console no scenarios after a FAIL, where they would push the findings off the screen.
func (s *Summary) whatWasNotCovered() []document.Block {
	notes := func(lines ...string) document.List { return document.List{Label: "note", Items: lines} }
	blocks := []document.Block{document.Section("What was not covered")}

	if s.Table != nil {
		blocks = append(blocks, notes(s.Table.UncoveredLines()...))
	} else if s.Verdict != verdict.Fail {
		blocks = append(blocks, document.OnConsole{notes(s.Scenarios.uncoveredLines()...)})
	}
	if len(s.NotPromised) > 0 {
		blocks = append(blocks, notes("not guaranteed by the system (not-promised): "+humanize.Faults(s.NotPromised)))
	}
	blocks = append(blocks, document.OnConsole{notes(s.Caveats()...)}, notes(s.Limits...), document.OnPages{notes(s.notTried()...)})

	for _, e := range s.Excuses {
		blocks = append(blocks, document.OnPages{document.Say("expected", e.String())})
	}
	if len(s.Excuses) > 0 {
		count := humanize.Count(len(s.Excuses), "kind") + " of delay or error that a correct system can also show; see the page"
		blocks = append(blocks, document.OnConsole{document.Say("note", "expected: "+count)})
	}

	unfit := document.OnPages{document.Part("Scenarios that cannot run here"), notes(s.Scenarios.unfitLines()...)}
	return append(blocks, unfit, s.Code.section(), document.OnConsole{notes("the page lists everything this hunt did not cover")})
}

// notTried returns a sentence for each further thing that a PASS of this hunt does not cover.
func (s *Summary) notTried() (lines []string) {
	list := func(title string, items []string, rest string) {
		if len(items) > 0 {
			lines = append(lines, title+": "+humanize.Faults(items)+rest)
		}
	}

	list("Not verified in any run with a verdict", s.Untried(), "; a longer hunt covers more")
	list("Injected only as background noise, never as a targeted fault",
		s.kinds(func(n Injections) bool { return n.Proven == 0 && n.Background > 0 }), "")

	for _, gap := range s.Gaps {
		lines = append(lines, humanize.Fault(gap.What)+": "+gap.Why)
	}
	if s.Table == nil {
		lines = slices.Concat(lines, s.Scenarios.notTried(), s.roundsNotTried(), s.diskNotTried(), s.Extremes.notTried())
	}
	for _, check := range s.NotChecked {
		lines = append(lines, "Not checked: "+check)
	}

	list("Assertions that no run reached", s.Unreached, "")
	return append(lines, "A hunt is not exhaustive. It can miss bugs that need more time, more data, or requests that no client sends.")
}

// The room of the scenarios on the console. The pages have the row of each.
const (
	namesMax  = 3 // of the scenarios that share a reason; more are only counted
	missedMax = 3 // reasons for which tried scenarios have no result
	unfitMax  = 3 // reasons for which scenarios do not fit
)

// uncoveredLines returns the scenarios without a verdict, and why they have none.
func (l *Scenarios) uncoveredLines() (lines []string) {
	if l == nil {
		return nil
	}
	if untried := huntlist.WithStatus(l.Cells, ledger.Pending); len(untried) > 0 {
		lines = append(lines, humanize.Count(len(untried), "scenario")+" not covered: the hunt ended first")
	}
	return slices.Concat(lines, atMost(l.missedLines(), missedMax), atMost(l.shortUnfitLines(), unfitMax))
}

func atMost(lines []string, most int) []string {
	if len(lines) <= most {
		return lines
	}
	return append(lines[:most], PageFile+" has "+humanize.Count(len(lines)-most, "more reason"))
}

// missedLines returns a sentence for each reason for which scenarios were tried in vain, the most frequent first.
func (l *Scenarios) missedLines() (lines []string) {
	var groups [][]huntlist.Cell
	for _, c := range slices.Concat(huntlist.WithStatus(l.Cells, ledger.NotReached), huntlist.WithStatus(l.Cells, ledger.NoResult)) {
		i := slices.IndexFunc(groups, func(group []huntlist.Cell) bool {
			return group[0].Status == c.Status && alike(group[0].Evidence, c.Evidence)
		})
		if i < 0 {
			groups = append(groups, []huntlist.Cell{c})
		} else {
			groups[i] = append(groups[i], c)
		}
	}
	slices.SortStableFunc(groups, func(a, b []huntlist.Cell) int { return len(b) - len(a) })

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
			what = fmt.Sprintf("%s and %d more scenarios", names[0], len(names)-1)
		}
		lines = append(lines, what+" cannot run here: "+gap.Why)
	}
	return lines
}
