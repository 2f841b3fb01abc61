package several

import (
	"context"
	"fmt"
	"io"
	"slices"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/sets"
)

// Tries executes a plan of `raftlab replay` several times, and prints a line for each try.
type Tries struct {
	Stdout    io.Writer
	Count     int
	UntilFail bool
	Execute   func(context.Context, *launch.Plan) (chaos.Result, error)
}

// Of returns the tries that have run, and the error of one that could not start. The label follows the number of each try.
func (t Tries) Of(ctx context.Context, p *launch.Plan, label string) (done batch.Table, notStarted error) {
	tried := 0
	b := batch.Batch{Requests: slices.Repeat([]batch.Request{batch.Of(p)}, t.Count)}
	b.Execute = func(ctx context.Context, row *batch.Row) (err error) {
		row.Result, err = t.Execute(ctx, row.Plan)
		return err
	}
	b.Enough = func(row batch.Row) bool {
		if row.CouldNotStart() {
			notStarted = row.Err
			return true
		}
		tried++
		fmt.Fprintf(t.Stdout, "try %d of %d%s: %s  %s   %s\n", tried, t.Count, label, row.Verdict, row.Reason, row.Dir)
		return t.UntilFail && row.Verdict == chaos.Fail
	}

	all := b.Run(ctx)
	return sets.Filter(all, func(row batch.Row) bool { return row.Tried }), notStarted
}

// CountFailures prints how many tries fail, and the story of the first that does.
func (t Tries) CountFailures(ctx context.Context, p *launch.Plan) error {
	if t.Count > 1 {
		batch.RemoveFiles(p.Out)
	}
	table, notStarted := t.Of(ctx, p, "")
	ran := len(table)
	if notStarted != nil {
		ran--
	}
	if notStarted != nil && ran == 0 {
		return notStarted
	}

	failed := table.With(chaos.Fail)
	if len(failed) > 0 {
		console.PrintStory(t.Stdout, failed[0].Result, failure.Of(failed[0].Result))
	}
	if t.Count > 1 && ran > 0 {
		if err := writeTable(t.Stdout, table); err != nil {
			return err
		}
	}

	fmt.Fprintf(t.Stdout, "failed %d of %s\n", len(failed), humanize.Count(ran, "try"))
	return exit.With(exit.Of(exit.After(ctx, table.Verdict())).Code, notStarted)
}
