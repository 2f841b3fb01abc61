package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"raftlab/chaos"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/records"
	"raftlab/harness"
	"raftlab/internal/history/advice"
	"raftlab/internal/history/memory"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

// directory returns the argument of the command, or runs/latest if there is none. If the argument is the file history.jsonl of a run,
// directory returns the run directory.
func directory(args []string) string {
	if len(args) != 1 {
		return filepath.Join("runs", "latest")
	}
	dir, name := filepath.Split(args[0])
	if _, err := os.Stat(filepath.Join(dir, "run.json")); name == harness.HistoryFile && err == nil {
		return filepath.Clean(dir)
	}
	return args[0]
}

func recorded(args []string) (report.Run, error) {
	at := directory(args)
	info, err := os.Stat(at)
	if errors.Is(err, fs.ErrNotExist) {
		return report.Run{}, usage("%s does not exist; specify a run directory or %s", at, linearizability.Formats)
	}

	if err == nil && !info.IsDir() {
		history, err := linearizability.ReadAny(at)
		if err != nil {
			return report.Run{}, usage("%w", err)
		}
		return report.Run{History: history}, nil
	}

	r, err := report.Read(at)
	if errors.Is(err, report.ErrNoRun) || err == nil && len(r.History.Operations) == 0 {
		for _, missing := range r.Missing {
			if why, told := strings.CutPrefix(missing, "history.jsonl: "); told {
				return report.Run{}, usage("%s has no readable history: %s", at, why)
			}
		}
		return report.Run{}, usage("%s has no history: specify a run directory or %s", at, linearizability.Formats)
	}
	return r, err
}

// recordsOf returns what a run directory knows about its history. The file run.json is missing after a killed run.
func recordsOf(run report.Run) records.File {
	return records.File{History: run.History, Summed: run.Digest != "", Changed: run.Changed, Damaged: run.Damaged}
}

func atMostOne(c *cobra.Command, args []string) error {
	if len(args) > 1 {
		return oneRun(c, args)
	}
	return refuseHunt(directory(args))
}

// huntName matches the name that harness.CreateRunDir gives to the directory of a hunt.
var huntName = regexp.MustCompile(`^\d{8}-\d{6}-hunt-\d+(\.\d+)?$`)

// refuseHunt returns an error if dir is the directory of a hunt, for the commands that take a run.
func refuseHunt(dir string) error {
	_, err := os.Stat(filepath.Join(dir, summary.DataFile))
	if err == nil {
		return usage("%s is a hunt, not a run; its summary, %s, links to each finding's run",
			dir, filepath.Join(dir, summary.PageFile))
	}

	target, err := filepath.EvalSymlinks(dir)
	if err == nil && huntName.MatchString(filepath.Base(target)) {
		return usage("%s is a hunt, not a run; it is still running or stopped early, so its summary %s is missing",
			dir, filepath.Join(dir, summary.PageFile))
	}
	return nil
}

// checkFlags are the flags of `raftlab check`.
type checkFlags struct {
	model, initial, memory, level string
	assume, ignore                string
	mapping                       []string
	timeout                       time.Duration
	json                          bool
}

func checkCommand(stdout io.Writer) *cobra.Command {
	var flags checkFlags
	c := &cobra.Command{
		Use:   "check HISTORY...",
		Short: "Check a history recorded by raftlab, Jepsen or another tool",
		Long: `HISTORY is a run directory, a Jepsen store directory, an etcd robustness report, a file, or - for standard input.
A file can be ` + linearizability.Formats + `.

Several runs, or a directory of runs or etcd reports, get one verdict each. Several files are treated as the clients of one test that
share a clock, unless they turn out to be separate tests; --assume one-test or separate-tests overrides this.

For a run directory, check repeats all of the run's checks, even with --level. With --model or --initial, or without a record.json, the
verdict covers only the history, not the faults, logs or node state. It is UNKNOWN if the history is truncated, has changed since the run,
or is too short to show a violation.

raftlab help histories lists the models and the --map rules.`,
		Example: `  raftlab check runs/latest             # recheck a run
  raftlab check store/latest            # the latest Jepsen test
  raftlab check client-*.jsonl          # one file per client
  raftlab check h.csv --map bucket=key  # map a column to a field`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usage("check needs one history: a run directory, such as runs/latest, or %s", linearizability.Formats)
			}
			if len(args) > 1 {
				return nil
			}
			return refuseHunt(args[0])
		},
		RunE: func(c *cobra.Command, args []string) error {
			o, err := flags.options(c.Flags().Changed("initial"))
			if err != nil {
				return err
			}
			defer memory.Limit(o.Limits.MemoryBytes)()

			ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
			defer stop()
			if os.Getenv("GOGC") == "" { // the operations stay to the end, so by default their garbage would double the memory
				defer debug.SetGCPercent(debug.SetGCPercent(50))
			}

			return flags.check(ctx, stdout, withRunsOfFolders(args), o)
		},
	}

	flags.add(c)
	c.Flags().BoolVar(&flags.json, "json", false, "print the result as JSON")
	return c
}

// historiesHelp is the text of `raftlab help histories`.
func historiesHelp() string {
	return rewrap(`MODELS

The model, and with it the checks, is inferred from a history's operations and results. --model selects another one:
` + judge.Models() + `
FIELD MAPPING

The first lines of output show how each field and word in a file was interpreted. To correct them, pass --map rules of the same form:
  FIELD=MEANING        bucket=key, or Output.Term=ignore
  FIELD:WORD=MEANING   status:stored=ok, or op:3=cas
  OPERATION/...        put/output=previous, for one kind of operation
  TEXT=skip            skips lines that contain TEXT and aren't operations, such as test notes

In a file with one record per operation, a field can mean:
` + advice.Fields.String() + `

A word in its status, error or output can mean:
` + advice.Outcomes.String() + `

An operation name can mean:
` + advice.Functions.String() + `

In a file with separate call and completion events, a field can mean:
` + advice.EventFields.String() + `

A word in an event's status can mean:
` + advice.Types.String() + "\n")
}

// check judges the paths as one history, or each by itself.
func (f *checkFlags) check(ctx context.Context, stdout io.Writer, paths []string, o judge.Options) error {
	if len(paths) > 1 && slices.ContainsFunc(paths, isWhole) {
		return f.checkEach(ctx, stdout, paths, o)
	}

	result, err := judged(ctx, paths, o)
	if errors.Is(err, judge.ErrSeparateTests) {
		if !f.json {
			fmt.Fprintln(stdout, humanize.OneLine(err))
		}
		return f.checkEach(ctx, stdout, paths, o)
	}
	if err != nil {
		return err
	}
	return f.print(stdout, result, paths)
}

// addMapFlag defines --map.
func addMapFlag(c *cobra.Command, rules *[]string) {
	c.Flags().StringArrayVar(rules, "map", nil, "map the file's fields and words to their meanings, such as bucket=key,status:stored=ok")
}

// add defines the flags that decide the verdict. The command report has them too, so that it can follow the advice of check.
func (f *checkFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&f.model, "model", "", "consistency model (default: the run's, or inferred from the operations)")
	c.Flags().StringVar(&f.initial, "initial", "", "initial value of each register or counter (nil if absent), or a bank's total "+
		"(default: empty or 0; a verdict that depends on another value is UNKNOWN)")
	c.Flags().StringVar(&f.level, "level", "",
		"isolation level required of transactions, such as snapshot-isolation (default: the run's, or strict-serializable)")
	c.Flags().StringVar(&f.assume, "assume", "",
		"how to read an ambiguous file, such as time-order; if the verdict depends on it, the output lists the choices")
	c.Flags().StringVar(&f.ignore, "ignore", "", "no-op operations to skip, such as refresh")
	addMapFlag(c, &f.mapping)
	c.Flags().StringVar(&f.memory, "memory", "",
		"memory limit for reading and searching, capped at what is available (default: all available memory, 1GiB for the search)")
	c.Flags().DurationVar(&f.timeout, "timeout", time.Minute, "time limit for the search")
}

// memoryBytes returns 0 without --memory.
func (f *checkFlags) memoryBytes() (int64, error) {
	if f.memory == "" {
		return 0, nil
	}
	bytes, err := units.RAMInBytes(f.memory)
	if err != nil || bytes <= 0 {
		return 0, usage("--memory %q is not a size such as 4GiB", f.memory)
	}
	if bytes < units.MiB {
		return 0, usage("--memory %q is less than 1MiB; include a unit, such as 4GiB", f.memory)
	}
	return bytes, nil
}

func (f *checkFlags) options(initial bool) (judge.Options, error) {
	memoryBytes, err := f.memoryBytes()
	if err != nil {
		return judge.Options{}, err
	}
	if err := within("timeout", f.timeout, time.Millisecond, 24*time.Hour); err != nil {
		return judge.Options{}, err
	}

	o := judge.Options{
		Model: f.model, Level: f.level, Assume: f.assume, Ignore: f.ignore, Map: strings.Join(f.mapping, ","),
		Limits: linearizability.Options{MemoryBytes: memoryBytes, Timeout: f.timeout, KeyTimeout: f.timeout},
	}
	if initial {
		o.Initial = &f.initial
	}
	return o, nil
}

// judged judges a run, or only a history. For a history of raftlab, it also checks that the records are complete, and the log positions.
func judged(ctx context.Context, args []string, o judge.Options) (judgement, error) {
	asRecorded := o.Model == "" && o.Initial == nil && o.Assume+o.Ignore+o.Map == ""
	if asRecorded && len(args) == 1 && args[0] != standardInput {
		measured, err := record.Read(directory(args))
		if err == nil && len(measured.History.Operations) > 0 {
			return judgedRun(ctx, measured, directory(args), o)
		} else if err != nil && !errors.Is(err, record.ErrNoRecord) {
			return judgement{}, usage("%w", err)
		}
	}

	result, err := judgedHistory(ctx, args, o)
	return judgement{Result: result}, err
}

// judgement is what `raftlab check` says about one history or run.
type judgement struct {
	judge.Result
	Warnings []string        `json:"warnings,omitempty"` // of a run
	Excuses  []record.Excuse `json:"excuses,omitempty"`  // likewise
}

// judgedHistory checks only the history, also if it is that of a run.
func judgedHistory(ctx context.Context, args []string, o judge.Options) (judge.Result, error) {
	if len(args) > 1 || foreign(args) {
		history, err := o.Scan(args...)
		if err != nil {
			return judge.Result{}, usage("check: %w", err)
		}
		result, err := history.Judge(ctx, o)
		if err != nil {
			return result, usage("check: %w", err)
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
		return result, usage("check: %w", err)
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
	run, err := verdict.JudgeAgain(ctx, record, dir, o)
	if err != nil {
		return judgement{}, usage("check: %w", err)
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
