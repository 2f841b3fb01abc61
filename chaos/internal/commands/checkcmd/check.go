// Package checkcmd has the commands that read a history and start no nodes: `raftlab check` judges it, `raftlab report` draws it,
// and `raftlab export` converts it.
//
//	raftlab check runs/latest
//	raftlab check history.edn --model cas-register
//
// An argument is a run of raftlab or a history of another tool, and judgement.go tells them apart. A run is judged again by the
// checks that judged it live, so both verdicts agree. Of a foreign history, only the operations can be judged.
//
// The flags are read-only after parsing. Only report writes files, and it replaces nothing but its own pages.
package checkcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/saved"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/history/memory"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

func atMostOne(c *cobra.Command, args []string) error {
	if len(args) > 1 {
		return cli.OneRun(c, args)
	}
	return saved.RefuseHunt(saved.Directory(args))
}

// checkFlags are the flags of `raftlab check`.
type checkFlags struct {
	model, initial, memory, level string
	assume, ignore                string
	mapping                       []string
	timeout                       time.Duration
	json                          bool
}

// Command returns `raftlab check`.
func Command(stdout io.Writer) *cobra.Command {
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
				return exit.Usage("check needs one history: a run directory, such as runs/latest, or %s", linearizability.Formats)
			}
			if len(args) > 1 {
				return nil
			}
			return saved.RefuseHunt(args[0])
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

			return flags.check(ctx, stdout, args, o)
		},
	}

	flags.add(c)
	c.Flags().BoolVar(&flags.json, "json", false, "print the result as JSON")
	return c
}

// check judges the paths as one history, or each by itself.
func (f *checkFlags) check(ctx context.Context, stdout io.Writer, paths []string, o judge.Options) error {
	paths, noReports := withRunsOfFolders(paths)
	if len(paths) > 1 && slices.ContainsFunc(paths, isWhole) {
		return f.checkEach(ctx, stdout, paths, noReports, o)
	}

	result, err := judged(ctx, paths, o)
	if errors.Is(err, judge.ErrSeparateTests) {
		if !f.json {
			fmt.Fprintln(stdout, humanize.OneLine(err))
		}
		return f.checkEach(ctx, stdout, paths, noReports, o)
	}
	if err != nil {
		return err
	}

	if len(noReports) > 0 {
		result.Include(judge.Check{Name: leftOutCheck, Verdict: linearizability.Pass, Reason: strings.Join(noReports, ", ") + ": " + noReport})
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

// memoryBytes returns the value of --memory in bytes, or 0 without that flag.
func (f *checkFlags) memoryBytes() (int64, error) {
	if f.memory == "" {
		return 0, nil
	}
	bytes, err := units.RAMInBytes(f.memory)
	if err != nil || bytes <= 0 {
		return 0, exit.Usage("--memory %q is not a size such as 4GiB", f.memory)
	}
	if bytes < units.MiB {
		return 0, exit.Usage("--memory %q is less than 1MiB; include a unit, such as 4GiB", f.memory)
	}
	return bytes, nil
}

func (f *checkFlags) options(initial bool) (judge.Options, error) {
	memoryBytes, err := f.memoryBytes()
	if err != nil {
		return judge.Options{}, err
	}
	if err := launch.Within("timeout", f.timeout, time.Millisecond, 24*time.Hour); err != nil {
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
