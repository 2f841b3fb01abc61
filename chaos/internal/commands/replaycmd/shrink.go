package replaycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"raftlab/chaos"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/saved"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/shrinking"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/harness/mixed"
	"raftlab/internal/host/scratch"
	"raftlab/internal/sets"
)

// shrinkOptions are the flags of the command.
type shrinkOptions struct {
	tries, runs int
	rate        float64
	cpu         time.Duration
	out         string
}

// ShrinkCommand returns `raftlab shrink`.
func ShrinkCommand(stdout io.Writer) *cobra.Command {
	var o shrinkOptions
	c := &cobra.Command{
		Use:   "shrink RUN",
		Short: "Shrink a failed run to a smaller schedule that still fails",
		Long: `Replays a failed run with fewer faults, nodes and clients, smaller values and shorter durations. Each candidate runs up to --tries
times, and is accepted if enough of those runs (--rate) show RUN's most serious violation. Random faults are also tried with other seeds.

The smallest accepted schedule is written to RUN/shrunk.txt. If none is accepted, that file is left unchanged.`,
		Example: `  raftlab shrink runs/latest-fail
  raftlab shrink runs/latest-fail --runs 30   # limit the search`,
		Args: cli.OneRun,
		RunE: func(c *cobra.Command, args []string) error {
			dir := args[0]
			if resolved, err := filepath.EvalSymlinks(dir); err == nil { // each try moves the links runs/latest and runs/latest-fail
				dir = resolved
			}
			f, err := saved.Read(dir)
			if err != nil {
				return err
			}
			if len(f.Failure) == 0 {
				return exit.Usage("cannot shrink %s: its verdict is %s, and none of its checks failed", f.Dir, f.Verdict)
			}
			nodeArgs, nodeEnv, err := f.TakeAgain(c.Flags())
			if err == nil && nodeArgs+nodeEnv != "" {
				err = exit.Usage("--node-args and --node-env can only resupply one of the run's secrets")
			}
			err = cmp.Or(err, launch.Within("tries", o.tries, 1, launch.CountMax), launch.Within("runs", o.runs, 0, launch.CountMax),
				launch.Within("rate", o.rate, 0.01, 1), launch.Within("cpu", o.cpu, 0, 30*24*time.Hour))
			if err == nil && o.cpu > 0 && !f.Settings.Virtual() {
				err = exit.Usage("--cpu needs a run with --backend virtual, the only backend whose CPU time the lab can measure")
			}
			if err != nil {
				return err
			}

			ctx, stop := cli.Interruptible()
			defer stop()
			if f.Settings.Virtual() { // each try would be the same
				o.tries = 1
			}
			return shrink(ctx, stdout, f, o)
		},
	}

	c.Flags().IntVar(&o.tries, "tries", 3, "maximum runs per candidate schedule")
	c.Flags().Float64Var(&o.rate, "rate", 0.6, "fraction of a candidate's runs that must fail, from 0.01 to 1")
	c.Flags().IntVar(&o.runs, "runs", 0, "stop after this many runs and keep the smallest schedule found so far (0: no limit)")
	c.Flags().DurationVar(&o.cpu, "cpu", 0, "in virtual time, stop when the runs have used this much CPU time (0: no limit)")
	c.Flags().StringVar(&o.out, "out", "runs", "output directory")
	saved.RegisterAgain(c.Flags())
	return c
}

// shrinkJob executes the candidates of a search.
type shrinkJob struct {
	shrinkOptions
	stdout io.Writer
	run    saved.Run
	search *shrinking.Search
	temp   string // the folder of the present candidate

	executed int
	spent    time.Duration // CPU time
	seen     []string      // the identities of all violations so far
}

func shrink(ctx context.Context, stdout io.Writer, f saved.Run, o shrinkOptions) error {
	temp, err := scratch.Make()
	if err != nil {
		return err
	}
	defer temp.Close()

	begin := schedule.Candidate{Schedule: f.Schedule, Nodes: f.Settings.Nodes, Clients: f.Settings.Clients}
	begin.Schedule.Load.ValueSize = f.Settings.ValueSize
	if record := f.Result.Application; record != nil && record.StepsChanged { // its schedule names the steps of another version
		begin.Schedule.Events = application.AtAllSteps(f.Schedule.Events)
	}

	search := shrinking.New(begin, f.Result, f.Failure)
	job := &shrinkJob{shrinkOptions: o, stdout: stdout, run: f, search: search, temp: temp.Path()}
	search.Execute = job.tryEnough
	search.Say = job.say
	search.Exact = f.Settings.Virtual()
	search.FixedClients = f.Settings.Workload == mixed.Name // each client has a role
	search.Application = f.Result.Application != nil
	job.seen = sets.Map(f.Failure, failure.Symptom.Identity)

	fmt.Fprintf(stdout, "shrink %s: %s; %s\n", f.Dir, f.Failure[0].Identity(), begin)
	err = search.Shrink(ctx)
	switch {
	case ctx.Err() != nil:
		err = exit.ErrInterrupted
	case errors.Is(err, schedule.ErrNotReproduced):
		return exit.With(verdict.ExitUnknown, fmt.Errorf("%w: less than %.0f%% of %s failed", err, 100*o.rate, humanize.Count(o.tries, "try")))
	case errors.Is(err, shrinking.ErrSpent):
		fmt.Fprintln(stdout, "stopped at the --runs or --cpu limit")
		err = nil
	}

	if search.Smallest.Equal(begin) { // keep the result of an earlier search
		if err == nil {
			fmt.Fprintln(stdout, "found no smaller schedule that fails the same check")
		}
		return err
	}
	return errors.Join(err, job.write(begin))
}

func (j *shrinkJob) write(begin schedule.Candidate) error {
	small := j.search.Smallest
	p, err := j.plan(small)
	if err != nil {
		return err
	}

	small.Schedule = p.LoadedSchedule()
	p.ScheduleFile = filepath.Join(j.run.Dir, "shrunk.txt")
	text := fmt.Sprintf("# %s\n# from %s to %s, which fails the same check: %s\n%s",
		p.Invocation().Command(), begin, small, j.run.Failure[0].Identity(), small.Schedule)
	if err := harness.ReplaceFile(j.run.Dir, "shrunk.txt", []byte(text)); err != nil {
		return err
	}

	fmt.Fprintf(j.stdout, "from    %s\nto      %s\n%sfile    %s\n", begin, small, small.Schedule, p.ScheduleFile)
	if j.search.NeedsValues {
		fmt.Fprintf(j.stdout, "needs   values of %s; with plain values, it passes\n", humanize.Size(uint64(small.Schedule.Load.ValueSize)))
	}
	return nil
}

func (j *shrinkJob) plan(c schedule.Candidate) (*launch.Plan, error) {
	path := filepath.Join(j.temp, "candidate.txt")
	if err := os.WriteFile(path, []byte(c.Schedule.String()), 0o600); err != nil {
		return nil, err
	}

	request := j.run.Request(path, c.Nodes, c.Clients, j.out)
	request.ValueSize = c.Schedule.Load.ValueSize
	return launch.Resolve(request)
}

func (j *shrinkJob) say(c schedule.Candidate, fails bool) {
	outcome := "does not reproduce the failure"
	if fails {
		outcome = "still fails"
	}
	fmt.Fprintf(j.stdout, "%4d  %s: %s\n", j.executed, c, outcome)
}

// tryEnough repeats a candidate until it's certain whether the share --rate of its tries fails. It returns the last try, which decided
// this.
func (j *shrinkJob) tryEnough(ctx context.Context, c schedule.Candidate) (shrinking.Run, error) {
	needed := max(int(math.Ceil(j.rate*float64(j.tries))), 1)
	for failed, passed := 0, 0; ; {
		run, err := j.try(ctx, c)
		if len(run.Shown) > 0 {
			failed++
		} else {
			passed++
		}

		switch {
		case err != nil:
			return shrinking.Run{}, err
		case failed == needed:
			return run, nil
		case j.tries-passed < needed:
			run.Passed = run.Passed && failed == 0
			return run, nil
		}
	}
}

func (j *shrinkJob) try(ctx context.Context, c schedule.Candidate) (shrinking.Run, error) {
	if j.runs > 0 && j.executed >= j.runs || j.cpu > 0 && j.spent >= j.cpu {
		return shrinking.Run{}, shrinking.ErrSpent
	}
	p, err := j.plan(c)
	if err != nil {
		return shrinking.Run{}, err
	}

	j.executed++
	result, err := execute.Run(ctx, io.Discard, p)
	if result.ExitCode == verdict.ExitInterrupted {
		err = exit.ErrInterrupted
	} else if result.Dir != "" {
		err = nil // the run has a directory, so the cluster did not start; then this schedule counts as not failed
	}
	if result.Speed != nil {
		j.spent += result.Speed.CPU
	}

	symptoms := failure.Of(result)
	j.tellOthers(symptoms, result.Dir)
	return shrinking.Run{Result: result, Shown: j.search.Kept(symptoms), Passed: result.Verdict == chaos.Pass}, err
}

// tellOthers prints each further violation at its first appearance.
func (j *shrinkJob) tellOthers(symptoms failure.Failure, dir string) {
	others := symptoms.Without(symptoms.Accepted(failure.AnyOf(j.seen)).Names())
	if len(others) == 0 {
		return
	}

	for _, s := range others {
		j.seen = append(j.seen, s.Identity())
	}
	fmt.Fprintf(j.stdout, "%4d  another violation: %s   %s\n", j.executed, others[0].Reason, dir)
}
