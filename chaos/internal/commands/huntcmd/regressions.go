package huntcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/spf13/pflag"

	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/several"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/schedule"
)

// This file runs the schedules that a team keeps for its fixed bugs, as `raftlab run --schedule findings` does.

// noFindings is the value of --findings that skips them.
const noFindings = "none"

// regression is a saved schedule with its plan.
type regression struct {
	file  string
	saved map[string]string // the flags that put the schedule's own values back: see savedFlags
	plan  *launch.Plan
	unfit error // why there is no plan
}

// planRegressions plans each schedule in the directory of --findings, with the hunt's flags of `raftlab run`. `calm` is the plan of the
// hunt's first run.
func (h *options) planRegressions(run launch.Flags, calm *launch.Plan) (regressions []regression, _ error) {
	isOtherJobsDuty := h.Shard.Number > 1 || h.part.IsPart()
	if h.findings == noFindings || isOtherJobsDuty {
		return nil, nil
	}

	files, err := h.savedSchedules(calm)
	if err != nil {
		return nil, exit.Usage("--findings: %w; to hunt without regression tests, pass --findings %s", err, noFindings)
	}
	for _, file := range files {
		r := regression{file: file, saved: savedFlags(scheduleIn(file), run, calm)}
		r.plan, r.unfit = h.planRegression(r, run, calm)
		regressions = append(regressions, r)
	}
	return regressions, nil
}

// savedSchedules returns the files of the regression tests. Only the default directory may be absent or empty.
func (h *options) savedSchedules(calm *launch.Plan) ([]string, error) {
	if h.findings == "" && calm.ProjectDir() == "" {
		return nil, nil
	}

	path := cmp.Or(h.findings, filepath.Join(calm.ProjectDir(), summary.SavedDir))
	info, err := os.Stat(path)
	isNoDirectory := errors.Is(err, fs.ErrNotExist) || err == nil && !info.IsDir()
	switch {
	case h.findings == "" && isNoDirectory:
		return nil, nil
	case err != nil:
		return nil, err
	case !info.IsDir():
		return []string{path}, nil
	}

	files, err := several.SchedulesIn(path)
	if err == nil && len(files) == 0 && h.findings != "" {
		return nil, fmt.Errorf("%s has no *.txt files", path)
	}
	return files, err
}

// savedFlags returns the workload, the load and the cluster size of a schedule as flags, as far as a flag of the hunt or a field of
// x-raftlab would override them. The bug may show only with the saved values.
func savedFlags(s schedule.Schedule, run launch.Flags, calm *launch.Plan) map[string]string {
	flags := map[string]string{
		"workload": s.Workload, "clients": strconv.Itoa(s.Load.Clients), "keys": strconv.Itoa(s.Load.Keys),
		"rate": strconv.FormatFloat(s.Load.Rate, 'f', -1, 64),
	}
	if calm.Folder() == nil && calm.Nodes != 0 { // a project has its own nodes
		flags["nodes"] = strconv.Itoa(s.Nodes)
	}
	maps.DeleteFunc(flags, func(_, value string) bool { return value == "" || value == "0" })

	if s.Load != (schedule.Load{}) { // a load line leaves these out if they are zero
		flags["at-leader"] = strconv.Itoa(s.Load.AtLeader)
		flags["value-size"] = strconv.Itoa(s.Load.ValueSize)
	}

	var fields map[string]string
	if calm.Folder() != nil {
		fields = calm.Folder().Values()
	}
	maps.DeleteFunc(flags, func(name, _ string) bool { return !run.Set.Changed(name) && fields[name] == "" })
	return flags
}

func (h *options) planRegression(r regression, run launch.Flags, calm *launch.Plan) (*launch.Plan, error) {
	values := map[string]string{"out": h.out, "schedule": r.file} // a copy of the project leaves out the directory of --out
	run.Set.VisitAll(func(f *pflag.Flag) {
		if f.Changed {
			values[f.Name] = f.Value.String()
		}
	})
	maps.Copy(values, r.saved)

	flags := launch.NewFlags()
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if err := flags.Set.Set(name, values[name]); err != nil {
			return nil, err
		}
	}
	flags.KeepGoing = h.request.KeepGoing                      // a known failure must not hide another
	flags.Reused = calm.OldBinary != "" || calm.OldImage != "" // otherwise a schedule without an upgrade would be refused

	p, err := flags.Plan()
	if err != nil {
		return nil, err
	}
	p.Scenario = several.NameOf(r.file)
	return p, nil
}

// runRegressions keeps their runs in the hunt's directory.
func (h *options) runRegressions(ctx context.Context, stdout io.Writer) (results []summary.Regression) {
	if len(h.regressions) == 0 {
		return nil
	}

	fmt.Fprintf(stdout, "fixed   running %s before the search\n", humanize.Count(len(h.regressions), "regression test"))
	for _, r := range h.regressions {
		results = append(results, h.runRegression(ctx, stdout, r))
	}
	return results
}

// runRegression executes one schedule by itself, so that one that doesn't fit stops no other. That one has no verdict.
func (h *options) runRegression(ctx context.Context, stdout io.Writer, r regression) summary.Regression {
	result := summary.Regression{File: r.file, Repeat: h.commandWith(r.file, r.saved)}
	if r.unfit != nil {
		result.Verdict = verdict.Unknown
		result.Reason = "it doesn't fit this hunt: " + humanize.OneLine(r.unfit)
		fmt.Fprintf(stdout, "%-7s %s: %s\n", result.Verdict, humanize.Printable(r.file), humanize.Printable(result.Reason))
		return result
	}

	r.plan.Out = filepath.Join(h.Dir, summary.RegressionsDir)
	requests := several.Requests([]*launch.Plan{r.plan}, 1, batch.NewSeeds)
	row := several.Execute(ctx, stdout, requests, &launch.Flags{Parallel: 1})[0]

	result.Verdict = row.Verdict
	result.Reason = row.Reason
	result.Dir = row.Dir
	result.Known = h.AcceptsRegression(r.plan.Schedule, row.Result)
	return result.WithQuestionsOf(row.Result)
}
