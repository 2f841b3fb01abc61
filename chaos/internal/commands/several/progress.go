package several

import (
	"context"
	"fmt"
	"io"
	"time"

	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/internal/commands/simcmd"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sets"
)

// RunShowingProgress announces a batch, and shows its progress until it ends.
func RunShowingProgress(ctx context.Context, stdout io.Writer, b batch.Batch) batch.Table {
	announceBatch(ctx, stdout, b.Requests)
	toRun := sets.Filter(b.Requests, func(r batch.Request) bool { return r.Skipped == "" })
	progress := &console.Progress{Console: console.New(stdout), Requests: toRun, Began: time.Now(), Columns: batch.ColumnsOf(b.Requests)}
	stop := progress.Show()
	defer stop()

	watched := b
	watched.Execute = func(ctx context.Context, row *batch.Row) error {
		progress.Start(*row)
		return b.Execute(ctx, row)
	}
	watched.Postpone = progress.Postpone
	watched.Enough = func(row batch.Row) bool {
		progress.Finish(row)
		return b.Enough(row)
	}

	table := watched.Run(launch.WithNotices(ctx, progress.Notice))
	for i := range table {
		table[i].Columns = progress.Columns
	}
	return table
}

// announceBatch prints what is about to be tested, and what the runs will do to a running cluster of the user.
func announceBatch(ctx context.Context, stdout io.Writer, requests []batch.Request) {
	var systems, intent []string
	for _, r := range requests {
		systems = sets.With(systems, r.Tested())
		intent = sets.Union(intent, r.Plan.Intent())
	}

	first := requests[0]
	fmt.Fprintf(stdout, "run     %s, seed %d; details go to %s\n", humanize.List(systems), first.Plan.Schedule.Seed, first.Plan.Out)
	testsOwnRaftd := first.Plan.Compose == "" && simcmd.CheckPlans([]*launch.Plan{first.Plan}) == nil
	if testsOwnRaftd {
		fmt.Fprintf(stdout, "build   %s\n", launch.DescribeRaftd(ctx, "."))
	}
	if first.Plan.Asked.Backend == "auto" && first.Where == "processes" && first.Plan.Binary == "" {
		fmt.Fprintf(stdout, "note    the nodes run as local processes, not in Docker; `%s doctor` explains why\n", ownname.Command())
	}
	for _, text := range intent {
		console.PrintLabelled(stdout, "plan", text)
	}
}
