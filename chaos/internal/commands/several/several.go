// Package several executes more than one run for a command, and prints one verdict for all.
//
//	plans, err := several.Plans(*flags, []string{"kill-leader", "partition-leader"})
//	err = several.Run(ctx, stdout, several.Requests(plans, flags.Count, batch.NewSeeds), flags)
//
// All plans are made before the first run starts, so a wrong flag costs no run. Package batch schedules the runs and formats their
// table; this package decides how each row is executed, shows the progress, and turns the worst verdict into the exit code.
// [Tries] is the simpler case of one plan that is repeated, with a line for each try.
//
// Each row has its own plan and result, which only the goroutine of that row changes.
package several

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/simcmd"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/observe/overload"
	"raftlab/chaos/mutants"
	"raftlab/harness"
)

// Run executes the requests, and prints and writes their table. Of the flags, it reads --parallel, --count and --until-fail.
// After an interrupt or a wrong option, no further run starts.
func Run(ctx context.Context, stdout io.Writer, requests []batch.Request, f *launch.Flags) error {
	batch.RemoveFiles(requests[0].Plan.Out)
	table := Execute(ctx, stdout, requests, f)

	wrong := slices.IndexFunc(table, isWrongOption)
	if wrong < 0 {
		return Conclude(ctx, stdout, table)
	}
	if !slices.ContainsFunc(table, func(row batch.Row) bool { return row.Tried && !isWrongOption(row) }) {
		return table[wrong].Err
	}
	if err := showTable(stdout, table); err != nil {
		return err
	}
	if table.Verdict() == chaos.Fail {
		return exit.With(verdict.ExitFail, table[wrong].Err)
	}
	return table[wrong].Err
}

// Execute is the part of Run that executes the requests and shows their progress.
func Execute(ctx context.Context, stdout io.Writer, requests []batch.Request, f *launch.Flags) batch.Table {
	first := requests[0].Plan
	b := batch.Batch{Requests: requests, Parallel: cmp.Or(f.Parallel, min(overload.Bears(), execute.UsualParallel(first)))}
	if first.Adopted() { // all runs use the same nodes
		b.Parallel = 1
	}
	b.Build = func(ctx context.Context, p *launch.Plan) { _ = p.BuildAhead(ctx) } // the rows of the plan report an error
	b.Execute = func(ctx context.Context, row *batch.Row) error { return executeRow(ctx, row, f.Count > 1) }
	b.Enough = func(row batch.Row) bool { return isWrongOption(row) || f.UntilFail && row.Verdict == chaos.Fail }
	return RunShowingProgress(ctx, stdout, b)
}

func isWrongOption(row batch.Row) bool { return exit.Of(row.Err).Code == verdict.ExitUsage }

// executeRow executes one run of a table, stores its result in the row, and saves its output in the run directory. It sets Listed in the
// row's plan. isCounted means that --count sets the number of tries, so the `seeds` line of a saved schedule is ignored.
func executeRow(ctx context.Context, row *batch.Row, isCounted bool) (err error) {
	var log bytes.Buffer
	out := humanize.Screen(&log)
	row.Plan.Listed = true
	switch {
	case row.SimulatorSeeds > 0:
		simcmd.FillRow(ctx, row)
	case row.OwnCore:
		row.Result, err = executeOnOwnCore(ctx, out, row.Plan.Asked)
	case isCounted:
		row.Result, err = execute.Run(ctx, out, row.Plan)
	default:
		row.Result, err = execute.Seeds(ctx, out, row.Plan)
	}

	if row.Dir == "" {
		row.Output = log.String()
		return err
	}
	if err != nil {
		console.New(out).Result(row.Verdict, row.Reason)
	}
	unsaved := harness.ReplaceFile(row.Dir, batch.LogFile, log.Bytes())
	if unsaved != nil {
		row.Warnings = append(row.Warnings, "the output of a run was not saved: "+humanize.OneLine(unsaved))
	}
	return err
}

// executeOnOwnCore executes a row in a child process. A run in virtual time leaves its process only one core, so rows can't share one.
func executeOnOwnCore(ctx context.Context, out io.Writer, request launch.Request) (chaos.Result, error) {
	core, release := child.LendCore()
	defer release()

	request.Listed = true
	return execute.InChild(child.Followed(ctx, out), request, execute.FreshChild(core))
}

// showTable prints the table, and writes its files.
func showTable(stdout io.Writer, table batch.Table) error {
	table.Print(stdout)
	for _, route := range newlyUnsent(table) {
		fmt.Fprintf(stdout, "not covered: no row has sent %s; send it from a workload, or list it in chaos/internal/commands/several/routes.go\n", route)
	}
	for _, row := range table {
		if row.Dir != "" && row.Verdict != chaos.Pass {
			execute.Annotate(stdout, row.Dir)
		}
	}
	return writeTable(stdout, table)
}

func writeTable(stdout io.Writer, table batch.Table) error {
	out := table[0].Plan.Out
	fmt.Fprintf(stdout, "summary %s (also %s and %s)\n", filepath.Join(out, batch.HTMLFile), batch.MarkdownFile, batch.JUnitFile)
	return table.Write(out)
}

// Conclude shows the table, the next command, and last the verdict of all runs.
func Conclude(ctx context.Context, stdout io.Writer, table batch.Table) error {
	if err := showTable(stdout, table); err != nil {
		return err
	}
	worst := table.Verdict()
	if ctx.Err() != nil {
		return exit.After(ctx, worst)
	}

	_, noSource := mutants.ModuleRoot(".")
	if worst == chaos.Pass && table[0].Subject == "raftd" && table[0].Plan.Mutant == "" && noSource == nil {
		fmt.Fprintf(stdout, "next    see a failure: %s\n", cli.Typed([]string{"run", "default", "--mutant", "deposed-leader-read"}))
	}

	io.WriteString(humanize.Raw(stdout), console.New(stdout).Verdict(worst))
	fmt.Fprintln(stdout, "", table.Shown()) // not wrapped, so that the last line begins with the verdict
	return exit.After(ctx, worst)
}
