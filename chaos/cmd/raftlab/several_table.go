package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/chaos"
	"raftlab/chaos/fault"
	"raftlab/chaos/internal/diagnosis"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/mutants"
	"raftlab/internal/outdir"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file prints the end of several runs.

// printMatrix prints a table of the runs, and the reason for each that did not pass. It also writes both to table.md.
func printMatrix(stdout io.Writer, out string, all []outcome) error {
	rows := verdictRows(all)
	isApplication := func(o outcome) bool { return o.Application != nil }
	if len(systemsOf(all)) == 1 && !slices.ContainsFunc(all, isApplication) {
		rows = clusterRows(all)
	}

	var reasons strings.Builder
	for _, o := range all {
		if o.Verdict != chaos.Pass {
			line := fmt.Sprintf("%s on %s: %s  %s   %s", o.scenario, o.system, o.Verdict, o.Reason, o.Dir)
			fmt.Fprintln(&reasons, strings.TrimRight(line, " ")) // a run that could not start has no directory
		}
	}

	var md strings.Builder
	for i, row := range rows {
		md.WriteString("| " + strings.Join(row, " | ") + " |\n")
		if i == 0 {
			md.WriteString("|" + strings.Repeat("---|", len(row)) + "\n")
		}
	}
	md.WriteString("\n" + strings.ReplaceAll(reasons.String(), "\n", "\n\n"))

	path := filepath.Join(out, "table.md")
	fmt.Fprintf(stdout, "%s%stable   %s\n", humanize.Table(rows), reasons.String(), path)
	if err := outdir.Make(out); err != nil { // the directory does not exist if no run could start
		return err
	}
	return os.WriteFile(path, []byte(md.String()), 0o644)
}

func systemsOf(all []outcome) (systems []string) {
	for _, o := range all {
		systems = fault.Union(systems, []string{o.system})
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
	rows := [][]string{{"SCENARIO", "FAULTS", "OPERATIONS", "NO WRITE", "RESULT"}}
	for _, o := range all {
		var kinds []string
		for _, f := range o.Faults {
			names := diagnosis.FaultsOfSteps(diagnosis.ExecutedSteps(f, 0))
			if len(names) == 0 {
				names = []string{string(f.Fault.Kind)}
			}
			if f.Evidence.Outcome == fault.Verified {
				kinds = fault.Union(kinds, names)
			}
		}

		withoutWrite := "-"
		if o.WithoutWrite > 0 {
			withoutWrite = fmt.Sprintf("%.1f s", o.WithoutWrite.Seconds())
		}
		operations := humanize.Thousands(o.Counts.Operations)
		rows = append(rows, []string{o.scenario, cmp.Or(strings.Join(kinds, ", "), "-"), operations, withoutWrite, o.cell()})
	}
	return rows
}

// concludeMatrix prints the verdict of all runs, the remarks of any, and the next command.
func concludeMatrix(stdout io.Writer, worst chaos.Verdict, all []outcome) {
	newConsole(stdout).result(worst, shownBy(all))

	var remarks []string
	for _, o := range all {
		remarks = fault.Union(remarks, o.Remarks())
	}
	printRemarks(stdout, remarks)

	_, noSource := mutants.ModuleRoot(".")
	if worst == chaos.Pass && all[0].system == "raftd" && all[0].Mutant() == "" && noSource == nil {
		fmt.Fprintf(stdout, "next    see a failure: %s\n", labCommand([]string{"run", "default", "--mutant", "local-read"}))
	}
}

// shownBy claims linearizability only if each run has passed this check.
func shownBy(all []outcome) string {
	passed := sets.Filter(all, func(o outcome) bool { return o.Verdict == chaos.Pass })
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

	text := fmt.Sprintf("%s stayed linearizable in %s", all[0].system, humanize.Count(len(all), "scenario"))
	if len(keys) > 0 {
		text += fmt.Sprintf("; porcupine checked %s of %s", humanize.Thousands(len(checked)), humanize.Count(len(keys), "key"))
	}
	return text
}
