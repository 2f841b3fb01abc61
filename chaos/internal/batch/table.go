package batch

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record/flat"
	"raftlab/internal/sets"
	"raftlab/linearizability"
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
		names = sets.Union(names, []string{row.Subject})
	}
	return names
}

// isOfOneCluster reports whether the table has the columns of figureHeads. Otherwise it has a column for each system.
func (t Table) isOfOneCluster() bool {
	return len(t.systems()) == 1 && !slices.ContainsFunc(t, func(row Row) bool { return row.Application != nil || row.IsBrief })
}

// Print prints the table, and the reason for each run that did not pass. The tries of a plan share a line.
func (t Table) Print(stdout io.Writer) {
	if t.isOfOneCluster() {
		fmt.Fprint(stdout, humanize.Table(t.clusterLines()))
	} else {
		fmt.Fprint(stdout, humanize.Table(t.verdictLines()))
	}

	for _, row := range t {
		if row.Tried && row.Verdict != chaos.Pass || row.Skipped != "" {
			line := fmt.Sprintf("%s: %s  %s   %s", row.heading(), row.Verdict, row.title(), row.Dir)
			fmt.Fprintln(stdout, strings.TrimRight(line, " ")) // a run that could not start has no directory
		}
	}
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

// clusterLines says what the runs of one cluster have shown.
func (t Table) clusterLines() [][]string {
	lines := [][]string{slices.Concat([]string{"SCENARIO"}, figureHeads, []string{"RESULT"})}
	for _, tries := range t.cases() {
		lines = append(lines, slices.Concat([]string{tries[0].Name}, tries.figures(), []string{tries.cell()}))
	}
	return lines
}

// cell returns the worst verdict of the tries, with the first check that has failed.
func (t Table) cell() string {
	if len(t) == 0 {
		return "not run"
	}

	row := t.worst()
	text := string(row.Verdict)
	if failed := slices.IndexFunc(row.Checks, func(c chaos.Check) bool { return c.Verdict == chaos.Fail }); failed >= 0 {
		text += ": " + row.Checks[failed].Name
	}
	if len(t) > 1 {
		text += fmt.Sprintf(" (%d of %d)", len(t.With(row.Verdict)), len(t))
	}
	return text
}

var figureHeads = []string{"WHERE", "FAULTS", "OPERATIONS", "FIRST WRITE"}

// figures adds up the tries of one plan, in the order of figureHeads. It names only the faults with evidence.
func (t Table) figures() []string {
	var kinds []string
	var operations int
	var firstWrite time.Duration
	for _, row := range t {
		if row.Simulated != nil && row.Simulated.Faults > 0 {
			kinds = append(kinds, humanize.Count(row.Simulated.Faults, "simulated fault"))
		}
		for _, f := range row.Timeline().Injections {
			if f.Evidence.Outcome == fault.Verified {
				kinds = sets.Union(kinds, []string{flat.Kind(f)})
			}
		}
		operations += row.Counts.Operations
		firstWrite = max(firstWrite, row.FirstWrite)
	}

	longest := "-"
	if firstWrite > 0 {
		longest = humanize.Duration(firstWrite).String()
	}
	return []string{t[0].Where, cmp.Or(strings.Join(kinds, ", "), "-"), humanize.Thousands(operations), longest}
}

// Remarks returns the warnings and the limits of all runs, each once.
func (t Table) Remarks() (lines []string) {
	for _, row := range t {
		lines = sets.Union(lines, row.Remarks())
	}
	return lines
}

// Shown says in a sentence what the runs have shown. It claims linearizability only if each run has passed this check.
func (t Table) Shown() string {
	if ran := sets.Filter(t, func(row Row) bool { return row.Skipped == "" }); 0 < len(ran) && len(ran) < len(t) {
		return Table(ran).Shown() + "; this machine cannot run all rows"
	}

	real, simulated := t.apart()
	hasBoth := len(real) > 0 && len(simulated) > 0
	failed := t.With(chaos.Fail)
	passed := t.With(chaos.Pass)
	switch {
	case hasBoth && len(simulated.With(chaos.Nothing)) == len(simulated):
		return real.Shown() + "; the simulator has not tested the bug"
	case len(failed) > 0:
		return fmt.Sprintf("%d of %s failed", len(failed), humanize.Count(len(t), "run"))
	case hasBoth && len(passed) == len(t):
		return real.Shown() + "; the simulator passed"
	}

	linearizable := sets.Filter(passed, func(row Row) bool {
		return slices.ContainsFunc(row.Checks, func(c chaos.Check) bool { return c.Name == "linearizable" && c.Verdict == chaos.Pass })
	})
	if len(linearizable) == 0 || len(passed) < len(t) || len(t.systems()) != 1 {
		return fmt.Sprintf("%d of %s passed", len(passed), humanize.Count(len(t), "run"))
	}

	var keys []linearizability.KeyReport
	for _, row := range t {
		keys = append(keys, row.Linearizable.Keys...)
	}
	checked := sets.Filter(keys, func(k linearizability.KeyReport) bool { return k.Porcupine == linearizability.Pass })

	extent := humanize.Count(len(t.cases()), "scenario")
	if len(t.cases()) < len(t) {
		extent = humanize.Count(len(t), "run") + " of " + extent
	}
	text := fmt.Sprintf("%s stayed linearizable in %s", t[0].tested(), extent)
	if len(linearizable) < len(t) {
		text = fmt.Sprintf("%s passed %s", t[0].tested(), extent)
	}
	if len(keys) > 0 {
		text += fmt.Sprintf("; porcupine checked %s of %s", humanize.Thousands(len(checked)), humanize.Count(len(keys), "key"))
	}
	return text
}

// tested names the system. A page outlasts the command that has planted a bug, so it must not blame the system itself.
func (r Row) tested() string {
	if r.Plan.Mutant == "" {
		return r.Subject
	}
	return r.Subject + " with the planted bug " + r.Plan.Mutant
}

func (r Row) heading() string { return r.Name + " on " + r.tested() }

func (r Row) title() string { return cmp.Or(r.story.Headline, r.Reason) }
