package summary

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/document"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sets"
)

func (s *Summary) whatWasTested() []document.Block {
	blocks := []document.Block{document.Section("What was tested")}
	runs := document.OnPages{document.Part("Runs"), s.outcomeTable(), document.Say("verified faults", s.faultCounts())}
	faults := document.OnConsole{document.Say("faults", s.faultCounts())}

	if s.Table != nil {
		blocks = append(blocks, s.Table.Blocks(s.anchorOf)...)
		blocks = append(blocks, runs, document.Say("list", s.Table.TestedText()), faults, document.Say("note", s.Table.DataText()))
	} else {
		blocks = append(blocks, s.scenarioTable(), s.subjectTable())
		blocks = append(blocks, runs, document.OnConsole{document.Say("runs", s.runCounts())}, faults)
	}

	if counts := s.regressionCounts(); counts != "" {
		blocks = append(blocks, document.Say("fixed", counts))
	}
	if s.Code != nil {
		blocks = append(blocks, document.Say("code", "reached "+s.Code.counts()))
	}
	return append(blocks, s.furtherCounts())
}

// scenarioTable groups the scenarios by their subjects.
func (s *Summary) scenarioTable() document.OnPages {
	extent := s.Scenarios.Extent()
	if extent == "" {
		return nil
	}

	table := document.Table{Head: []string{"subject", "scenario", "result", "longest outage", "what happened"}}
	for _, subject := range s.Scenarios.subjects() {
		for _, c := range s.Scenarios.about(subject) {
			row := document.Row(subject, c.Name())
			row = append(row, document.Cell{Text: c.Status.Word(), Class: c.Class(), Anchor: s.anchorOf(c)})
			table.Rows = append(table.Rows, append(row, document.Row(outageOf(c), noteOf(c))...))
		}
	}

	return document.OnPages{
		document.Part("Scenarios"),
		document.Say("", extent+".", "A scenario passes only if the lab verified that its situation occurred.",
			"`"+ownname.Command()+" list NAME` explains one."),
		table,
	}
}

// subjectTable sums up the scenarios. It is a single line after a FAIL, where a table would push the findings off the screen.
func (s *Summary) subjectTable() document.OnConsole {
	extent := s.Scenarios.Extent()
	if extent == "" || s.Verdict == verdict.Fail {
		return document.OnConsole{document.Say("list", extent)}
	}

	const outage = "LONGEST OUTAGE"
	table := document.Table{Head: []string{"SUBJECT", outage, "SCENARIOS"}}
	for _, subject := range s.Scenarios.subjects() {
		cells := s.Scenarios.about(subject)
		worst := slices.MaxFunc(cells, func(a, b huntlist.Cell) int { return cmp.Compare(a.WithoutWrite, b.WithoutWrite) })
		table.Rows = append(table.Rows, document.Row(subject, fmt.Sprintf("%*s", len(outage), outageOf(worst)), statusCounts(cells)))
	}
	return document.OnConsole{table}
}

// statusCounts returns a text such as "12 passed (1 with a warning), 1 inconclusive".
func statusCounts(cells []huntlist.Cell) string {
	var parts []string
	if passed := huntlist.WithStatus(cells, ledger.Passed); len(passed) > 0 {
		text := fmt.Sprintf("%d passed", len(passed))
		if warned := sets.Filter(passed, func(c huntlist.Cell) bool { return c.Warning != "" }); len(warned) > 0 {
			text += fmt.Sprintf(" (%d with a warning)", len(warned))
		}
		parts = append(parts, text)
	}
	return strings.Join(append(parts, countsBesidePassed(cells)...), ", ")
}

func (s *Summary) outcomeTable() document.Table {
	table := document.Table{Head: []string{"outcome", "runs", "meaning"}}
	for _, o := range outcomes {
		if s.Runs[o.word] > 0 {
			table.Rows = append(table.Rows, document.Row(OutcomeWord(o.word), strconv.Itoa(s.Runs[o.word]), o.means))
		}
	}
	return table
}

func (s *Summary) furtherCounts() (blocks document.OnPages) {
	add := func(label, text string) { blocks = append(blocks, document.Say(label, text)) }

	if len(s.Workloads) > 0 {
		add("runs per workload", counted(s.Workloads))
	}
	if s.HasRounds() {
		add("random faults, one after another", s.Rounds.String())
	}
	if s.HasDisk() {
		add("faults at disk calls", s.Disk.String())
	}
	if s.Storms.Executed > 0 {
		add("random faults, overlapping", s.Storms.String())
	}
	add("random faults, in extreme conditions", s.Extremes.String())
	add("speed", s.Pace.String())
	if s.Examining > 0 {
		add("extra runs", s.examiningText())
	}

	for _, u := range s.Undecided {
		label := OutcomeWord(u.Outcome) + ", " + humanize.Count(u.Runs, "run")
		blocks = append(blocks, document.Say(label, strings.TrimSuffix(u.Reason, ".")).Seeing(s.runLink(u.Dir)))
	}
	if s.Table != nil {
		blocks = append(blocks, reportLine(s.runLink(s.Table.FirstRun), "first run, without faults"))
	}
	return blocks
}

// outcomes explains the keys of Summary.Runs, in the order of the page.
var outcomes = []struct{ word, onConsole, means string }{
	{string(verdict.Pass), "passed", "every check passed"},
	{Partly, "inconclusive", "no check failed, but a fault was unverified or affected no client; on its own, the run would be UNKNOWN"},
	{Slow, "had an expected stall", "the cluster or a follower stalled, but the system does not guarantee availability"},
	{Accepted, "showed only known findings", "all violations are covered by known findings"},
	{Asks, "had an undeclared exit or reply", "an exit or a reply is undeclared; the hunt goes on, and ends with the line to add"},
	{string(verdict.Fail), "failed", "a violation"},
	{string(verdict.Unknown), "had no verdict", "a check was inconclusive, or a stall may not be the system's fault"},
	{string(verdict.Environment), "failed to execute", "the lab could not execute the run"},
	{Stopped, "ended early", "the hunt ended before the run had a verdict"},
}

// OutcomeWord returns a key of Summary.Runs as the console and the pages show it.
func OutcomeWord(key string) string {
	switch key {
	case Partly:
		return "INCONCLUSIVE"
	case Slow:
		return "EXPECTED"
	case Asks:
		return string(verdict.Unknown)
	case Stopped:
		return "NOT COVERED"
	}
	return key
}

// OutcomeReason explains an OutcomeWord that does not speak for itself. It is empty for a verdict and for a known finding.
func OutcomeReason(key string) string {
	for _, o := range outcomes {
		if o.word == key && OutcomeWord(key) != key {
			return o.means
		}
	}
	return ""
}

// faultCounts returns a text such as "kill 57, pause 4", which begins with the most frequent type.
func (s *Summary) faultCounts() string {
	verified := func(n Injections) int { return n.Proven + n.Unrecovered }
	kinds := s.kinds(func(n Injections) bool { return verified(n) > 0 })
	slices.SortStableFunc(kinds, func(a, b string) int { return verified(s.Faults[b]) - verified(s.Faults[a]) })

	var parts []string
	for _, kind := range kinds {
		parts = append(parts, humanize.Fault(kind)+" "+humanize.Thousands(verified(s.Faults[kind])))
	}
	text := cmp.Or(strings.Join(parts, ", "), "none")

	var all Injections
	for _, n := range s.Faults {
		all = all.Plus(n)
	}
	if unverified := all.Unproven - all.Unrecovered; unverified > 0 {
		text += "; " + humanize.Thousands(unverified) + " more had no verified effect"
	}
	return text
}

// runCounts returns a text such as "47 passed, 1 failed".
func (s *Summary) runCounts() string {
	var parts []string
	for _, o := range outcomes {
		if s.Runs[o.word] > 0 {
			parts = append(parts, humanize.Thousands(s.Runs[o.word])+" "+o.onConsole)
		}
	}
	return cmp.Or(strings.Join(parts, ", "), "none")
}

func counted(counts map[string]int) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		if counts[name] > 0 {
			parts = append(parts, fmt.Sprintf("%s %d", name, counts[name]))
		}
	}
	return cmp.Or(strings.Join(parts, ", "), "none")
}
