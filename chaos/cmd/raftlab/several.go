package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/observe/overload"
	"raftlab/chaos/mutants"
	"raftlab/harness"
)

// planMatrix returns a plan for each scenario on each system. All have the seed of the first.
func planMatrix(f launch.Flags, scenarios []string) ([]*launch.Plan, error) {
	systems := strings.Split(f.System, ",")
	if len(systems) > 1 && cmp.Or(f.Image, f.Binary, f.OldImage, f.OldBinary, f.Mutant, f.Compose, f.Project) != "" {
		return nil, usage("--system %s lists several systems, "+
			"so --image, --binary, --image-old, --binary-old, --mutant and --compose cannot be used", f.System)
	}
	if isFolder(f.ScheduleFile) {
		return planFolder(f)
	}
	if len(scenarios) == 0 {
		scenarios = []string{""} // see Flags.Plan
	}

	f.Reused = len(scenarios) > 1
	var plans []*launch.Plan
	for _, f.Scenario = range scenarios {
		for _, f.System = range systems {
			p, err := f.Plan()
			if err != nil {
				return nil, err
			}
			plans = append(plans, p)
			if p.Schedule.Seeds == 0 { // --seed would select a single run of a saved schedule
				f.Seed = fmt.Sprint(p.Schedule.Seed)
			}
		}
	}
	return plans, nil
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// planFolder returns the plans for each schedule in the folder that --schedule names. Each keeps its seed, and has the name of its file.
func planFolder(f launch.Flags) (plans []*launch.Plan, _ error) {
	dir := f.ScheduleFile
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, usage("--schedule: %w", err)
	}

	for _, file := range files {
		extension := filepath.Ext(file.Name())
		f.ScheduleFile = filepath.Join(dir, file.Name())
		if !strings.EqualFold(extension, ".txt") || strings.HasPrefix(file.Name(), ".") || isFolder(f.ScheduleFile) {
			continue
		}

		ofFile, err := planMatrix(f, nil)
		if err != nil {
			return nil, err
		}
		for _, p := range ofFile {
			p.Scenario = strings.TrimSuffix(file.Name(), extension)
		}
		plans = append(plans, ofFile...)
	}

	if len(plans) == 0 {
		return nil, usage("--schedule: %s has no *.txt files; a hunt writes one per finding to its findings directory", dir)
	}
	return plans, nil
}

// requestsOf returns `count` tries of each plan.
func requestsOf(plans []*launch.Plan, count int, seeding batch.Seeding) []batch.Request {
	var requests []batch.Request
	for _, p := range plans {
		requests = append(requests, batch.Of(p))
	}
	return batch.Repeated(requests, count, seeding)
}

// seedingOf returns the seeding of --count, which depends on the value of --seed.
func seedingOf(seed string) batch.Seeding {
	if seed != "" {
		return batch.SameSeed
	}
	return batch.NewSeeds
}

// runBatch executes the requests, and prints and writes their table. Of the flags, it reads --parallel, --count and --until-fail.
// After an interrupt or a wrong option, no further run starts.
func runBatch(ctx context.Context, stdout io.Writer, requests []batch.Request, f *launch.Flags) error {
	first := requests[0].Plan
	batch.RemoveFiles(first.Out)

	b := batch.Batch{Requests: requests, Parallel: cmp.Or(f.Parallel, min(overload.Bears(), usualParallel(first)))}
	if first.Adopted() { // all runs use the same nodes
		b.Parallel = 1
	}
	b.Execute = func(ctx context.Context, row *batch.Row) error { return executeRow(ctx, row, f.Count > 1) }
	b.Enough = func(row batch.Row) bool { return isWrongOption(row) || f.UntilFail && row.Verdict == chaos.Fail }
	table := runShowingProgress(ctx, stdout, b)

	wrong := slices.IndexFunc(table, isWrongOption)
	if wrong < 0 {
		return concludeBatch(ctx, stdout, table)
	}
	if !slices.ContainsFunc(table, func(row batch.Row) bool { return row.Tried && !isWrongOption(row) }) {
		return table[wrong].Err
	}
	if err := showTable(stdout, table); err != nil {
		return err
	}
	if table.Verdict() == chaos.Fail {
		return exit{verdict.ExitFail, table[wrong].Err}
	}
	return table[wrong].Err
}

func isWrongOption(row batch.Row) bool { return exitFor(row.Err).code == verdict.ExitUsage }

// executeRow executes one run of a table, and saves its output in the run directory. With --count, the user chooses the number of tries,
// and not a saved schedule.
func executeRow(ctx context.Context, row *batch.Row, isCounted bool) (err error) {
	var log bytes.Buffer
	out := humanize.Screen(&log)
	row.Plan.Listed = true
	switch {
	case row.SimulatorSeeds > 0:
		simulate(ctx, row)
	case row.Beside:
		row.Result, err = executeBeside(ctx, out, row.Plan)
	case isCounted:
		row.Result, err = execute(ctx, out, row.Plan)
	default:
		row.Result, err = executeSeeds(ctx, out, row.Plan)
	}

	if row.Dir == "" {
		row.Output = log.String()
		return err
	}
	if err != nil {
		newConsole(out).result(row.Verdict, row.Reason)
	}
	unsaved := harness.ReplaceFile(row.Dir, batch.LogFile, log.Bytes())
	if unsaved != nil {
		row.Warnings = append(row.Warnings, "the output of a run was not saved: "+oneLine(unsaved))
	}
	return err
}

// showTable prints the table, and writes its files.
func showTable(stdout io.Writer, table batch.Table) error {
	table.Print(stdout)
	for _, route := range newlyUnsent(table) {
		fmt.Fprintf(stdout, "not covered: no row has sent %s; send it from a workload, or list it in chaos/cmd/raftlab/suite.go\n", route)
	}
	for _, row := range table {
		if row.Dir != "" && row.Verdict != chaos.Pass {
			annotate(stdout, row.Dir)
		}
	}
	return writeTable(stdout, table)
}

func writeTable(stdout io.Writer, table batch.Table) error {
	out := table[0].Plan.Out
	fmt.Fprintf(stdout, "summary %s (also %s and %s)\n", filepath.Join(out, batch.HTMLFile), batch.MarkdownFile, batch.JUnitFile)
	return table.Write(out)
}

// concludeBatch shows the table, the next command, and last the verdict of all runs.
func concludeBatch(ctx context.Context, stdout io.Writer, table batch.Table) error {
	if err := showTable(stdout, table); err != nil {
		return err
	}
	worst := table.Verdict()
	if ctx.Err() != nil {
		return ended(ctx, worst)
	}

	_, noSource := mutants.ModuleRoot(".")
	if worst == chaos.Pass && table[0].Subject == "raftd" && table[0].Plan.Mutant == "" && noSource == nil {
		fmt.Fprintf(stdout, "next    see a failure: %s\n", labCommand([]string{"run", "default", "--mutant", "local-read"}))
	}

	io.WriteString(humanize.Raw(stdout), newConsole(stdout).verdict(worst))
	fmt.Fprintln(stdout, "", table.Shown()) // not wrapped, so that the last line begins with the verdict
	return ended(ctx, worst)
}

// ended returns the exit code of several runs. The parameter `worst` is their worst verdict. After an interrupt, the exit code is
// verdict.ExitInterrupted, unless a run failed.
func ended(ctx context.Context, worst chaos.Verdict) error {
	if ctx.Err() != nil && worst != chaos.Fail {
		return exit{code: verdict.ExitInterrupted}
	}
	return exit{code: verdict.ExitCode(worst)}
}
