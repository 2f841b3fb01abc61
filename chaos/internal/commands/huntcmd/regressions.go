package huntcmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/several"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/launch"
)

// This file runs the schedules that a team keeps for its fixed bugs, as `raftlab run --schedule findings` does.

// noFindings is the value of --findings that skips them.
const noFindings = "none"

// planRegressions returns a plan for each schedule in the directory of --findings, with the hunt's flags of `raftlab run`.
func (h *options) planRegressions(run launch.Flags, p *launch.Plan) ([]*launch.Plan, error) {
	isOtherJobsDuty := h.Shard.Number > 1 || h.part.IsPart()
	if h.findings == noFindings || isOtherJobsDuty {
		return nil, nil
	}

	if err := checkFindings(h.findings); err != nil {
		return nil, err
	}

	run.Reused = p.OldBinary != "" || p.OldImage != "" // otherwise a schedule without an upgrade would be refused
	run.ScheduleFile = h.findings
	if h.findings == "" && p.ProjectDir() != "" {
		run.ScheduleFile = filepath.Join(p.ProjectDir(), summary.SavedDir)
	}
	if h.findings == "" && !several.HasSchedules(run.ScheduleFile) {
		return nil, nil
	}

	if err := run.Set.Set("out", h.out); err != nil { // a copy of the project leaves this directory out
		return nil, err
	}
	run.Out = h.out

	plans, err := several.Plans(run, nil)
	if err != nil {
		return nil, fmt.Errorf("%w; a hunt runs the schedules in %s as regression tests, unless you pass --findings %s",
			err, run.ScheduleFile, noFindings)
	}
	return plans, nil
}

// checkFindings refuses a value of --findings that leads to no schedule.
func checkFindings(path string) error {
	if path == "" {
		return nil
	}

	const advice = "to hunt without regression tests, pass --findings " + noFindings
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return exit.Usage("--findings: %w; %s", err, advice)
	case info.IsDir() && !several.HasSchedules(path):
		return exit.Usage("--findings: %s has no *.txt files; %s", path, advice)
	}
	return nil
}

// runRegressions keeps their runs in the hunt's directory.
func (h *options) runRegressions(ctx context.Context, stdout io.Writer) (results []summary.Regression) {
	if len(h.regressions) == 0 {
		return nil
	}

	fmt.Fprintf(stdout, "fixed   running %s before the search\n", humanize.Count(len(h.regressions), "regression test"))
	for _, p := range h.regressions {
		p.Out = filepath.Join(h.Dir, summary.RegressionsDir)
	}
	for _, row := range several.Execute(ctx, stdout, several.Requests(h.regressions, 1, batch.NewSeeds), &launch.Flags{Parallel: 1}) {
		results = append(results, summary.Regression{
			File: row.Plan.ScheduleFile, Verdict: row.Verdict, Reason: row.Reason, Dir: row.Dir, Repeat: h.command(row.Plan.ScheduleFile),
			Known: h.AcceptsRegression(row.Plan.Schedule, row.Result),
		}.WithQuestionsOf(row.Result))
	}
	return results
}
