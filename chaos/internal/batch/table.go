package batch

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/internal/record/flat"
	"raftlab/internal/sets"
)

// Table has the rows of a batch.
type Table []Row

// Verdict returns the worst verdict.
func (t Table) Verdict() chaos.Verdict {
	var all []chaos.Verdict
	for _, row := range t {
		all = append(all, row.Verdict)
	}
	return verdict.Worst(all...)
}

// With returns the rows that have a verdict.
func (t Table) With(v chaos.Verdict) Table {
	return sets.Filter(t, func(row Row) bool { return row.Verdict == v })
}

// worst returns the first row with the worst verdict.
func (t Table) worst() Row {
	if rows := t.With(t.Verdict()); len(rows) > 0 {
		return rows[0]
	}
	return t[0] // all are NOTHING
}

// apart returns the rows of real nodes, and those of the simulator.
func (t Table) apart() (real, simulated Table) {
	real = sets.Filter(t, func(row Row) bool { return row.SimulatorSeeds == 0 })
	simulated = sets.Filter(t, func(row Row) bool { return row.SimulatorSeeds > 0 })
	return real, simulated
}

// groupedBy returns the rows with equal keys, in the order of their first rows.
func (t Table) groupedBy(key func(Row) string) (groups []Table) {
	positions := map[string]int{}
	for _, row := range t {
		i, known := positions[key(row)]
		if !known {
			i = len(groups)
			positions[key(row)] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], row)
	}
	return groups
}

// cases returns the tries of each line of the console's table.
func (t Table) cases() []Table {
	return t.groupedBy(func(row Row) string { return fmt.Sprintf("%q %q %q", row.Name, row.Plan.Workload, row.Where) })
}

func (t Table) systems() (names []string) {
	for _, row := range t {
		names = sets.With(names, row.Subject)
	}
	return names
}

// isOfOneCluster reports whether the table shows the figures of each run. Otherwise it has a column for each system.
func (t Table) isOfOneCluster() bool {
	return len(t.systems()) == 1 && !slices.ContainsFunc(t, func(row Row) bool { return row.Application != nil || row.IsBrief })
}

// verdictWord is the verdict as a table shows it.
func verdictWord(v chaos.Verdict) string {
	if v == chaos.Nothing {
		return "SKIPPED"
	}
	return string(v)
}

// figures are the totals of some rows.
type figures struct {
	faultKinds []string // of the verified faults
	faults     int
	operations int
	recovery   time.Duration // the longest
}

func (t Table) figures() (sum figures) {
	for _, row := range t {
		for _, f := range row.Timeline().Injections {
			if f.Evidence.Outcome == fault.Verified {
				sum.faultKinds = sets.With(sum.faultKinds, flat.Kind(f))
				sum.faults++
			}
		}
		if row.Simulated != nil {
			sum.faults += row.Simulated.Faults
		}
		sum.operations += row.Counts.Operations
		sum.recovery = max(sum.recovery, row.FirstWrite)
	}
	return sum
}

// faultText names the kinds of faults in at most `width` characters, and counts the kinds that don't fit. The simulator has too many
// kinds to name.
func (f figures) faultText(width int) string {
	if len(f.faultKinds) == 0 && f.faults > 0 {
		return humanize.Thousands(f.faults) + " simulated"
	}

	text := humanize.List(f.faultKinds)
	for named := len(f.faultKinds) - 1; len(text) > width && named > 0; named-- {
		text = fmt.Sprintf("%s +%d", humanize.List(f.faultKinds[:named]), len(f.faultKinds)-named)
	}
	return cmp.Or(text, none)
}

// none fills a cell without a value.
const none = "-"

func (f figures) operationText() string {
	if f.operations == 0 {
		return none
	}
	return humanize.Thousands(f.operations)
}

func (f figures) recoveryText() string {
	if f.recovery == 0 {
		return none
	}
	return max(f.recovery.Round(time.Millisecond), time.Millisecond).String()
}

// checkerNames has short names for raftlab's own checkers, by the names of their checks.
var checkerNames = map[string]string{
	"each reply fits its log index":    "log replay",
	"strictly serializable":            "txn cycles",
	"streams have all events in order": "event order",
	"keys expire on time":              "TTL expiry",
	"one holder at a time":             "lock safety",
	"counter":                          "sum bounds",
	"ids are unique":                   "uniqueness",
}

// checker names what checked the histories of the tries of one plan.
func (t Table) checker() string {
	switch {
	case t.porcupineSearchedAll():
		return "porcupine"
	case t.ranPorcupine():
		return "own search + porcupine"
	}

	for _, row := range t {
		checks := row.HistoryChecks()
		switch {
		case row.Simulated != nil && row.Simulated.Seeds > 0:
			return "invariants"
		case len(checks) > 0:
			return cmp.Or(checkerNames[checks[0].Name], "built-in")
		}
	}
	return none
}

// ranPorcupine reports whether porcupine reached a verdict for any key of any row.
func (t Table) ranPorcupine() bool {
	return t.hasCheck(func(c chaos.Check) bool { return c.ByPorcupine > 0 })
}

// porcupineSearchedAll reports whether porcupine decided every key of every row without an order from raftlab's search.
func (t Table) porcupineSearchedAll() bool {
	return t.ranPorcupine() && !t.hasCheck(func(c chaos.Check) bool { return c.ByOwnSearch > 0 })
}

func (t Table) hasCheck(is func(chaos.Check) bool) bool {
	return slices.ContainsFunc(t, func(row Row) bool { return slices.ContainsFunc(row.Checks, is) })
}

// scenarios returns the cases that have real nodes and that this machine can run.
func (t Table) scenarios() []Table {
	return Table(sets.Filter(t, func(row Row) bool { return row.SimulatorSeeds == 0 && row.Skipped == "" })).cases()
}

// remarks returns the warnings and the coverage limits of a run.
func (r Row) remarks() []string {
	lines := r.Remarks()
	for _, what := range r.Plan.Unsupported {
		lines = append(lines, "not covered: "+what)
	}
	return lines
}

// news returns the remarks on which the reader of the console can act.
func (r Row) news() []string {
	if r.InSuite {
		return r.remarks()[:len(r.Warnings)]
	}
	return r.remarks()
}

// remarks returns some remarks of all runs, each once, with the warnings first.
func (t Table) remarks(of func(Row) []string) (lines []string) {
	for _, row := range t {
		lines = sets.Union(lines, row.remarks()[:len(row.Warnings)])
	}
	for _, row := range t {
		lines = sets.Union(lines, of(row))
	}
	return lines
}

func (t Table) withRemark(text string) Table {
	return sets.Filter(t, func(row Row) bool { return slices.Contains(row.remarks(), text) })
}

// Shown sums up the runs in one line: the outcome, how much of it porcupine confirmed, and what was skipped.
func (t Table) Shown() string {
	parts := []string{t.outcome()}

	hasHistory := slices.ContainsFunc(t, func(row Row) bool { return len(row.HistoryChecks()) > 0 })
	if hasHistory {
		ran := sets.Filter(t.scenarios(), Table.ranPorcupine)
		parts = append(parts, fmt.Sprintf("porcupine ran in %d of %s", len(ran), humanize.Count(len(t.scenarios()), "scenario")))
	}

	skipped := len(t.With(chaos.Nothing))
	if skipped > 0 {
		parts = append(parts, humanize.Count(skipped, "row")+" skipped")
	}
	return strings.Join(parts, "; ")
}

// outcome says what passed or how many runs failed. Skipped rows don't count.
func (t Table) outcome() string {
	ran := Table(sets.Filter(t, func(row Row) bool { return row.Verdict != chaos.Nothing }))
	failed := len(ran.With(chaos.Fail))
	passed := len(ran.With(chaos.Pass))
	switch {
	case len(ran) == 0:
		return "nothing was tested"
	case failed > 0:
		return fmt.Sprintf("%d of %s failed", failed, humanize.Count(len(ran), "run"))
	case passed < len(ran) || len(ran.systems()) > 1:
		return fmt.Sprintf("%d of %s passed", passed, humanize.Count(len(ran), "run"))
	}

	var extent []string
	real, simulated := ran.apart()
	scenarios := len(real.cases())
	if scenarios < len(real) {
		extent = append(extent, humanize.Count(len(real), "run")+" of "+humanize.Count(scenarios, "scenario"))
	} else if scenarios > 0 {
		extent = append(extent, humanize.Count(scenarios, "scenario"))
	}
	for _, row := range simulated {
		extent = append(extent, humanize.Count(row.SimulatorSeeds, "simulator seed"))
	}
	return ran[0].Tested() + " passed " + strings.Join(extent, " and ")
}

// Tested names the system. A page outlasts the command that has planted a bug, so it must not blame the system itself.
func (r Request) Tested() string {
	if r.Plan.Mutant == "" {
		return r.Subject
	}
	return r.Subject + " with the planted bug " + r.Plan.Mutant
}

// scenario is the name of the row without its workload, which has its own column.
func (r Row) scenario() string { return strings.TrimSuffix(r.Name, "/"+r.Plan.Workload) }

func (r Row) workload() string {
	switch {
	case r.SimulatorSeeds > 0:
		return humanize.Count(r.SimulatorSeeds, "seed")
	case r.Skipped != "" || r.Plan.Application():
		return none
	}
	return r.Plan.Workload
}

func (r Row) heading() string { return r.Name + " on " + r.Tested() }

func (r Row) title() string { return cmp.Or(r.story.Headline, r.Reason) }

// storyLines returns the title, the sequence of events and the likely causes of a failed run, if it has them.
func (r Row) storyLines() []string {
	switch {
	case r.Simulated != nil && r.Simulated.Title != "":
		return r.Simulated.Lines()
	case r.story.Headline != "":
		return report.ConsoleLines(r.story.Headline, r.story.Diagnosis)
	}
	return nil
}
