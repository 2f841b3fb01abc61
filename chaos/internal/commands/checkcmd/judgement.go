package checkcmd

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/chaos"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/saved"
	runjudge "raftlab/chaos/internal/judge"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/records"
	"raftlab/harness"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

// judgement is what `raftlab check` says about one history or run.
type judgement struct {
	judge.Result
	Warnings []string        `json:"warnings,omitempty"` // of a run
	Excuses  []record.Excuse `json:"excuses,omitempty"`  // likewise
}

// judged judges a run, or only a history. For a history of raftlab, it also checks that the records are complete, and the log positions.
func judged(ctx context.Context, args []string, o judge.Options) (judgement, error) {
	asRecorded := o.Model == "" && o.Initial == nil && o.Assume+o.Ignore+o.Map == ""
	if asRecorded && len(args) == 1 && args[0] != standardInput {
		measured, err := record.Read(saved.Directory(args))
		if err == nil && len(measured.History.Operations) > 0 {
			return judgedRun(ctx, measured, saved.Directory(args), o)
		} else if err != nil && !errors.Is(err, record.ErrNoRecord) {
			return judgement{}, exit.Usage("%w", err)
		}
	}

	result, err := judgedHistory(ctx, args, o)
	return judgement{Result: result}, err
}

// judgedHistory checks only the history, also if it is that of a run.
func judgedHistory(ctx context.Context, args []string, o judge.Options) (judge.Result, error) {
	if len(args) > 1 || foreign(args) {
		history, err := o.Scan(args...)
		if err != nil {
			return judge.Result{}, exit.Usage("check: %w", err)
		}
		result, err := history.Judge(ctx, o)
		if err != nil {
			return result, exit.Usage("check: %w", err)
		}
		if history.Own != nil {
			result.Include(logOrder(result.Model, *history.Own))
		}
		return result, nil
	}

	run, err := recorded(args)
	if err != nil {
		return judge.Result{}, err
	}
	result, err := judge.History(ctx, run.History, o)
	if err != nil {
		return result, exit.Usage("check: %w", err)
	}

	switch doubt, compared := recordsOf(run).Check(); {
	case doubt != "":
		result.Include(judge.Check{Name: "records", Verdict: chaos.Unknown, Reason: doubt})
	case compared != "":
		result.Include(judge.Check{Name: "records", Verdict: chaos.Pass, Reason: compared})
	default:
		result.Include(judge.Check{Name: "records", Verdict: chaos.Nothing, Reason: "there is no run.json to compare the history with"})
	}
	result.Include(logOrder(result.Model, run.History))
	return result, nil
}

// judgedRun repeats all checks of a run: of the history, the faults, and the states and logs of the nodes.
func judgedRun(ctx context.Context, record record.Record, dir string, o judge.Options) (judgement, error) {
	run, err := runjudge.Again(ctx, record, dir, o)
	if err != nil {
		return judgement{}, exit.Usage("check: %w", err)
	}

	r := run.Evidence
	r.Verdict = run.Verdict
	r.Reason = run.Reason
	r.Model = cmp.Or(record.Model, record.WorkloadName)
	r.Counts = run.Counts
	r.Checks = nil
	if r.Verdict == verdict.Pass {
		r.Reason = ""
	}
	if r.Verdict != verdict.Fail { // a failure of the lab excuses them
		r.Violation, r.Violations, r.Sentences = nil, nil, nil
	}

	for _, c := range run.Checks {
		r.Checks = append(r.Checks, judge.Check{Name: c.Name, Verdict: c.Verdict, Reason: cmp.Or(c.Reason, c.Looked), CheckedBy: c.CheckedBy})
	}
	return judgement{Result: r, Warnings: run.Warnings, Excuses: run.Excuses}, nil
}

func logOrder(model string, history linearizability.History) judge.Check {
	order := records.LogOrder(model, history.Operations, nil)
	if order.Nothing {
		order.Verdict = chaos.Nothing
	}
	return judge.Check{Name: "log order", Verdict: order.Verdict, Reason: order.Message}
}

func recorded(args []string) (report.Run, error) {
	at := saved.Directory(args)
	info, err := os.Stat(at)
	if errors.Is(err, fs.ErrNotExist) {
		return report.Run{}, exit.Usage("%s does not exist; specify a run directory or %s", at, linearizability.Formats)
	}

	if err == nil && !info.IsDir() {
		history, err := linearizability.ReadAny(at)
		if err != nil {
			return report.Run{}, exit.Usage("%w", err)
		}
		return report.Run{History: history}, nil
	}

	r, err := report.Read(at)
	if errors.Is(err, report.ErrNoRun) || err == nil && len(r.History.Operations) == 0 {
		for _, missing := range r.Missing {
			if why, told := strings.CutPrefix(missing, "history.jsonl: "); told {
				return report.Run{}, exit.Usage("%s has no readable history: %s", at, why)
			}
		}
		return report.Run{}, exit.Usage("%s has no history: specify a run directory or %s", at, linearizability.Formats)
	}
	return r, err
}

// recordsOf returns what a run directory knows about its history. The file run.json is missing after a killed run.
func recordsOf(run report.Run) records.File {
	return records.File{History: run.History, Summed: run.Digest != "", Changed: run.Changed, Damaged: run.Damaged}
}

// standardInput is the argument that stands for a history from a pipe.
const standardInput = "-"

// foreign reports whether another tool recorded the history. A history from a pipe can only be read once, so it counts as foreign.
func foreign(args []string) bool {
	if args[0] == standardInput {
		return true
	}
	info, err := os.Stat(args[0])
	if err != nil {
		return false
	}
	if !info.IsDir() {
		return !linearizability.RecordedFile(args[0])
	}
	return !slices.ContainsFunc([]string{"run.json", harness.HistoryFile}, func(name string) bool {
		_, err := os.Stat(filepath.Join(args[0], name))
		return !errors.Is(err, fs.ErrNotExist)
	})
}
