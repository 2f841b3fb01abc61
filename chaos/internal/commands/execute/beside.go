package execute

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"raftlab/chaos"
	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/host/scratch"
)

// This file executes a row of a table in another process. A run in virtual time leaves its process only one processor, which would delay
// the clients of the other rows.

const (
	rowChildName = "execute-row"
	rowFile      = "row.json"
)

// endedRow is what a child reports to its parent beside the run directory: where that is, the recovery time, and any error.
type endedRow struct {
	Dir        string
	FirstWrite time.Duration
	refusal    // empty without an error
}

// Beside executes a plan like [Run], but in a child process, which resolves the plan's request again.
func Beside(ctx context.Context, out io.Writer, p *launch.Plan) (result chaos.Result, err error) {
	temp, err := scratch.Make()
	if err != nil {
		return result, err
	}
	defer temp.Close()
	if err := writeJSON(filepath.Join(temp.Path(), requestFile), p.Asked); err != nil {
		return result, err
	}

	core, release := child.LendCore()
	defer release()
	last, failed := child.Run(child.Followed(ctx, out), []string{rowChildName, temp.Path()}, core)
	var ended endedRow
	if readJSON(filepath.Join(temp.Path(), rowFile), &ended) != nil {
		return result, fmt.Errorf("the run ended without a verdict (%v): %s", failed, last)
	}

	if ended.Dir != "" {
		result, err = verdict.ReadResult(ended.Dir)
		result.FirstWrite = ended.FirstWrite
	}
	if ended.Error != "" {
		err = exit.With(ended.ExitCode, errors.New(ended.Error))
	}
	return result, err
}

// RowCommand returns the hidden command that executes one row: the other side of Beside.
func RowCommand(stdout io.Writer) *cobra.Command {
	return &cobra.Command{
		Use:    rowChildName + " DIRECTORY",
		Short:  "Execute one run of a table",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			var r launch.Request
			if err := readJSON(filepath.Join(args[0], requestFile), &r); err != nil {
				return exit.Usage("%w", err)
			}
			ctx, stop := cli.Interruptible()
			defer stop()

			var result chaos.Result
			p, err := launch.Resolve(r)
			if err == nil {
				p.Listed = true
				result, err = Run(ctx, stdout, p)
			}

			ended := endedRow{Dir: result.Dir, FirstWrite: result.FirstWrite}
			if err != nil {
				ended.refusal = refusal{humanize.OneLine(err), exit.Of(err).Code}
			}
			return writeJSON(filepath.Join(args[0], rowFile), ended)
		},
	}
}
