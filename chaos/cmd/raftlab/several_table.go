package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/chaos"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record/flat"
	"raftlab/chaos/mutants"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file prints the end of several runs.

// printMatrix prints a table of the runs, and the reason for each that did not pass. It also writes the pages that link the reports.
func printMatrix(stdout io.Writer, out string, all []outcome) error {
	var page matrixPage
	rows := verdictRows(all)
	isApplication := func(o outcome) bool { return o.Application != nil }
	if len(systemsOf(all)) == 1 && !slices.ContainsFunc(all, isApplication) {
		rows = clusterRows(all)
		for _, head := range figuresOf(rows[0]) {
			page.Figures = append(page.Figures, strings.ToLower(head))
		}
	}
	fmt.Fprint(stdout, humanize.Table(rows))

	for i, o := range all {
		run := o.linked()
		if page.Figures != nil {
			run.Figures = figuresOf(rows[i+1])
		}
		page.Runs = append(page.Runs, run)
		page.Verdict = verdict.Worst(cmp.Or(page.Verdict, chaos.Nothing), o.Verdict)
		if o.Verdict != chaos.Pass {
			line := fmt.Sprintf("%s: %s  %s   %s", run.Name, o.Verdict, run.Title, o.Dir)
			fmt.Fprintln(stdout, strings.TrimRight(line, " ")) // a run that could not start has no directory
		}
	}

	page.Lead = shownBy(all)
	fmt.Fprintf(stdout, "table   %s\n", filepath.Join(out, matrixMarkdown))
	fmt.Fprintf(stdout, "junit   %s\n", filepath.Join(out, matrixJUnit))
	fmt.Fprintf(stdout, "reports %s\n", filepath.Join(out, matrixHTML))
	return errors.Join(page.write(out), saveSimulated(out, all))
}

// figuresOf returns a row of clusterRows without its scenario and its result.
func figuresOf(row []string) []string { return row[1 : len(row)-1] }

func systemsOf(all []outcome) (systems []string) {
	for _, o := range all {
		systems = sets.Union(systems, []string{o.system})
	}
	return systems
}

// cell returns the verdict, with the first check that has failed.
func (o outcome) cell() string {
	failed := slices.IndexFunc(o.Checks, func(c chaos.Check) bool { return c.Verdict == chaos.Fail })
	if failed < 0 {
		return string(o.Verdict)
	}
	return string(o.Verdict) + ": " + o.Checks[failed].Name
}

// verdictRows has a row for each scenario, and a column for each system.
func verdictRows(all []outcome) [][]string {
	rows := [][]string{append([]string{"SCENARIO"}, systemsOf(all)...)}
	for _, o := range all {
		i := slices.IndexFunc(rows, func(row []string) bool { return row[0] == o.scenario })
		if i < 0 {
			i = len(rows)
			rows = append(rows, slices.Repeat([]string{"not run"}, len(rows[0])))
			rows[i][0] = o.scenario
		}
		rows[i][slices.Index(rows[0], o.system)] = o.cell()
	}
	return rows
}

// clusterRows says what each run of one cluster has shown. It names only the faults with evidence.
func clusterRows(all []outcome) [][]string {
	rows := [][]string{{"SCENARIO", "FAULTS", "OPERATIONS", "LONGEST OUTAGE", "RESULT"}}
	for _, o := range all {
		var kinds []string
		if o.simulated != nil && o.simulated.Faults > 0 {
			kinds = []string{humanize.Count(o.simulated.Faults, "simulated fault")}
		}
		for _, f := range fault.Injections(o.Faults...) {
			if f.Evidence.Outcome == fault.Verified {
				kinds = sets.Union(kinds, []string{flat.Kind(f)})
			}
		}

		withoutWrite := "-"
		if o.WithoutWrite > 0 {
			withoutWrite = humanize.Duration(o.WithoutWrite).String()
		}
		operations := humanize.Thousands(o.Counts.Operations)
		rows = append(rows, []string{o.scenario, cmp.Or(strings.Join(kinds, ", "), "-"), operations, withoutWrite, o.cell()})
	}
	return rows
}

// concludeMatrix prints the remarks of any run, the next command, and last the verdict of all runs.
func concludeMatrix(stdout io.Writer, worst chaos.Verdict, all []outcome) {
	var remarks []string
	for _, o := range all {
		remarks = sets.Union(remarks, o.Remarks())
	}
	printRemarks(stdout, remarks)

	_, noSource := mutants.ModuleRoot(".")
	if worst == chaos.Pass && all[0].system == "raftd" && all[0].Mutant() == "" && noSource == nil {
		fmt.Fprintf(stdout, "next    see a failure: %s\n", labCommand([]string{"run", "default", "--mutant", "local-read"}))
	}

	io.WriteString(humanize.Raw(stdout), newConsole(stdout).verdict(worst))
	fmt.Fprintln(stdout, "", shownBy(all)) // not wrapped, so that the last line begins with the verdict
}

// shownBy claims linearizability only if each run has passed this check.
func shownBy(all []outcome) string {
	last := all[len(all)-1]
	if last.simulated != nil && last.Verdict == chaos.Nothing && len(all) > 1 {
		return shownBy(all[:len(all)-1]) + "; the simulator has not tested the bug"
	}

	failed := sets.Filter(all, func(o outcome) bool { return o.Verdict == chaos.Fail })
	if len(failed) > 0 {
		return fmt.Sprintf("%d of %s failed", len(failed), humanize.Count(len(all), "run"))
	}

	passed := sets.Filter(all, func(o outcome) bool { return o.Verdict == chaos.Pass })
	if last.simulated != nil && len(all) > 1 && len(passed) == len(all) {
		return shownBy(all[:len(all)-1]) + "; the simulator passed"
	}

	linearizable := sets.Filter(passed, func(o outcome) bool {
		return slices.ContainsFunc(o.Checks, func(c chaos.Check) bool { return c.Name == "linearizable" && c.Verdict == chaos.Pass })
	})
	if len(linearizable) < len(all) || len(systemsOf(all)) > 1 {
		return fmt.Sprintf("%d of %s passed", len(passed), humanize.Count(len(all), "run"))
	}

	var keys []linearizability.KeyReport
	for _, o := range all {
		keys = append(keys, o.Linearizable.Keys...)
	}
	checked := sets.Filter(keys, func(k linearizability.KeyReport) bool { return k.Porcupine == linearizability.Pass })

	text := fmt.Sprintf("%s stayed linearizable in %s", all[0].tested(), humanize.Count(len(all), "scenario"))
	if len(keys) > 0 {
		text += fmt.Sprintf("; porcupine checked %s of %s", humanize.Thousands(len(checked)), humanize.Count(len(keys), "key"))
	}
	return text
}
