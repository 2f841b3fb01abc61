package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"raftlab/chaos"
	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/search/failure"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
	"raftlab/harness"
	"raftlab/harness/scratch"
)

// former describes an earlier run, with data from its run directory.
type former struct {
	dir      string
	verdict  string
	failure  failure.Failure
	schedule schedule.Schedule
	settings launch.Settings
	judged   chaos.Result
	varied   bool          // the nodes get further arguments or variables, or another time limit
	stopAt   time.Duration // zero: never
}

func readFormer(dir string) (former, error) {
	f := former{dir: dir}
	judged, err := verdict.ReadResult(dir)
	if err == nil {
		err = f.settings.Read(judged.Options)
	}
	if errors.Is(err, harness.ErrNotFile) {
		return f, usage("%w", err)
	}
	if err != nil {
		return f, cmp.Or(refuseHunt(dir), usage("%s is not the directory of a finished run: %w", dir, err))
	}

	f.verdict = string(judged.Verdict)
	f.judged = judged
	f.failure = failure.Of(judged)
	if f.settings.Baseline != "" { // the run has kept a copy
		f.settings.Baseline = filepath.Join(dir, application.BaselineFile)
	}

	if f.settings.Virtual() { // see plannedFile
		if f.schedule, err = schedule.ParseSchedule(strings.NewReader(strings.Join(judged.Schedule, "\n"))); err != nil {
			return f, usage("the schedule of %s: %w", dir, launch.WithoutPrefix(err))
		}
		return f, nil
	}

	file, err := harness.OpenFile(dir, chaos.ExecutedFile)
	if errors.Is(err, harness.ErrNotFile) {
		return f, usage("%w", err)
	}
	if err != nil {
		return f, usage("cannot read the executed schedule of %s: %w", dir, err)
	}
	defer file.Close()
	if f.schedule, err = schedule.ParseSchedule(file); err != nil {
		return f, usage("%s: %w", file.Name(), launch.WithoutPrefix(err))
	}
	return f, nil
}

// request asks for a run with the settings of `f`, but with the schedule in the file `schedule`.
func (f former) request(schedule string, nodes, clients int, out string) launch.Request {
	r := launch.Request{Settings: f.settings, ExactAtLeader: true, ExactNodes: true,
		ScheduleFile: schedule, StopAt: f.stopAt, Out: out, Reused: true}
	r.Nodes = nodes
	r.Clients = clients
	r.AtLeader = min(r.AtLeader, clients)
	if r.Mutant != "" { // build raftd with the bug again, because the binary or image of the earlier run may be deleted
		r.Binary, r.Image = "", ""
	}
	return r
}

func replayCommand(stdout io.Writer) *cobra.Command {
	var count int
	var untilFail, ordinary bool
	var out, nodeArgs, nodeEnv string
	var stopAt, converge time.Duration
	c := &cobra.Command{
		Use:   "replay RUN",
		Short: "Repeat a run with the same faults, and count how often it fails",
		Long: `Repeats RUN with the schedule that it executed (executed.txt), and the same backend, nodes and clients. It prints how many tries
failed. The faults, their targets and the operations are the same each time, but not their exact times. A failure may therefore
need several tries. A run with --backend virtual repeats exactly, so one try is enough.

With --system, --binary or --image, it tests a fix; if you have changed the folder of RUN itself, give this folder. For the failed run
of a cluster, it tries the schedules before and after shrinking with further seeds, and passes only if luck does not explain the result.
For other runs, it tries the other system and then the original, and exits with the code of the other, or 2 if the original never failed.`,
		Example: `  raftlab replay runs/latest-fail --count 10
  raftlab replay runs/latest-fail --system .    # is the bug gone?`,
		Args: oneRun,
		RunE: func(c *cobra.Command, args []string) error {
			changes := otherSystem(c.Flags())
			read := func(dir string) (former, error) {
				f, err := readFormer(dir)
				if err != nil {
					return f, err
				}

				err = cmp.Or(within("count", count, 1, launch.CountMax), f.vary(ordinary, nodeArgs, nodeEnv), f.stop(stopAt, len(changes) > 0))
				if c.Flags().Changed("converge-within") {
					err = cmp.Or(err, within("converge-within", converge, time.Millisecond, 24*time.Hour))
					f.settings.Bounds.Converge = converge
					f.varied = true
				}
				return f, err
			}
			f, err := read(args[0])
			if err != nil {
				return err
			}

			ctx, stop := interruptible()
			defer stop()
			p, err := f.again(out)
			if err != nil {
				return err
			}

			// In virtual time, each try would be the same. A try of an application takes minutes, and most of its failures repeat.
			if len(changes) > 0 && !c.Flags().Changed("count") && !f.settings.Virtual() && !p.Application() {
				count = comparedTries
			}

			fmt.Fprintln(stdout, f.announcement())
			report, done := showWaits(stdout, waitsGap)
			defer done()

			fix := fixTest{stdout: stdout, report: report, run: f, read: read, changes: changes, out: out, untilFail: untilFail}
			fix.count = fixTriesMax
			if c.Flags().Changed("count") {
				fix.count = count
			}
			fix.run.dir, err = filepath.EvalSymlinks(f.dir) // each try moves the link runs/latest
			if err != nil {
				return err
			}

			switch {
			case len(changes) > 0 && f.testsFix() && !ordinary: // the rates of virtual time do not hold for ordinary builds
				return fix.judge(ctx, p)
			case len(changes) > 0:
				return compare(ctx, stdout, report, p, f.judged.Application, changes, count, untilFail)
			case f.settings.Virtual():
				return fix.replayVirtual(ctx, p, count > 1)
			}
			return repeat(ctx, stdout, report, p, count, untilFail, withStepsOf(f.judged.Application))
		},
	}

	c.Flags().IntVar(&count, "count", 1,
		fmt.Sprintf("number of tries; the test of a cluster's fix takes as many as it needs, up to %d", fixTriesMax))
	c.Flags().BoolVar(&ordinary, "ordinary", false, "try a run from virtual time with ordinary builds, in containers or as local processes")
	c.Flags().StringVar(&nodeArgs, "node-args", "", "in virtual time, add these `arguments` to each node, such as '--log-level debug'")
	c.Flags().StringVar(&nodeEnv, "node-env", "", "in virtual time, add these `variables` to each node, such as LOG=debug")
	c.Flags().DurationVar(&stopAt, "stop-at", 0,
		"in virtual time, end the run at this time after the start of the cluster, and write the stacks of the running nodes to their logs")
	c.Flags().DurationVar(&converge, "converge-within", 0, "time limit for a recovery (default: that of the run)")
	c.Flags().String("system", "", "compare with this system: a folder, a variant such as .:fixed, or a name from raftlab list systems")
	c.Flags().String("binary", "", "compare with this program of a node")
	c.Flags().String("image", "", "compare with this image of a node")
	c.Flags().BoolVar(&untilFail, "until-fail", false, "stop at the first try that fails")
	c.Flags().StringVar(&out, "out", "runs", "directory in which the run directories are made")
	return c
}

func shrinkCommand(stdout io.Writer) *cobra.Command {
	var tries, runs int
	var rate float64
	var out string
	c := &cobra.Command{
		Use:   "shrink RUN",
		Short: "Find a smaller schedule that makes a failed run fail again",
		Long: `Repeats a failed run with fewer faults, nodes and clients, and in less time. Each smaller schedule runs up to --tries times. It
is accepted if enough of these runs (--rate) show the gravest violation of RUN. The smallest accepted schedule is written to
RUN/shrunk.txt. If no smaller schedule is accepted, this file does not change. A storm also gets other seeds.`,
		Args: oneRun,
		RunE: func(_ *cobra.Command, args []string) error {
			f, err := readFormer(args[0])
			if err != nil {
				return err
			}
			if len(f.failure) == 0 {
				return usage("cannot shrink %s: its verdict is %s, and none of its checks failed", f.dir, f.verdict)
			}
			err = cmp.Or(within("tries", tries, 1, launch.CountMax), within("runs", runs, 0, launch.CountMax),
				within("rate", rate, 0.01, 1))
			if err != nil {
				return err
			}

			ctx, stop := interruptible()
			defer stop()
			if f.settings.Virtual() { // each try would be the same
				tries = 1
			}
			return shrink(ctx, stdout, f, schedule.Shrinker{Tries: tries, Rate: rate, Runs: runs}, out)
		},
	}

	c.Flags().IntVar(&tries, "tries", 3, "largest number of runs of each smaller schedule")
	c.Flags().Float64Var(&rate, "rate", 0.6, "accept a smaller schedule if at least this share of its runs fails, from 0.01 to 1")
	c.Flags().IntVar(&runs, "runs", 0, "stop after this many runs, and keep the smallest schedule found so far (0: no limit)")
	c.Flags().StringVar(&out, "out", "runs", "directory in which the run directories are made")
	return c
}

func shrink(ctx context.Context, stdout io.Writer, f former, s schedule.Shrinker, out string) error {
	temp, err := scratch.Make()
	if err != nil {
		return err
	}
	defer temp.Close()

	plan := func(c schedule.Candidate) (*launch.Plan, error) {
		path := filepath.Join(temp.Path(), "candidate.txt")
		if err := os.WriteFile(path, []byte(c.Schedule.String()), 0o600); err != nil {
			return nil, err
		}
		return launch.Resolve(f.request(path, c.Nodes, c.Clients, out))
	}

	n := 0
	seen := f.failure.Names()
	gravest := f.failure[0].Name()
	known := map[string]bool{}
	var latest schedule.Candidate
	var executed []fault.Record
	s.Cut = func() (schedule.Candidate, []fault.Record) { return latest, executed }
	s.Say = func(line string) { fmt.Fprintf(stdout, "%4d  %s\n", n, line) }
	s.Try = func(ctx context.Context, c schedule.Candidate) (bool, error) {
		if ctx.Err() != nil {
			return false, exit{code: chaos.ExitInterrupted}
		}
		text := c.String() + c.Schedule.String()
		if failed, tried := known[text]; tried && f.settings.Virtual() { // it would be the same run
			return failed, nil
		}

		n++
		p, err := plan(c)
		if err != nil {
			return false, err
		}
		result, err := execute(ctx, io.Discard, p)
		if result.ExitCode == chaos.ExitInterrupted {
			err = exit{code: chaos.ExitInterrupted}
		} else if result.Dir != "" {
			err = nil // the run has a directory, so the cluster did not start; then this schedule counts as not failed
		}

		shown := failure.Of(result)
		if other := shown.Without(seen); len(other) > 0 {
			seen = append(seen, other.Names()...)
			fmt.Fprintf(stdout, "%4d  another violation: %s   %s\n", n, other[0].Reason, result.Dir)
		}
		known[text] = f.failure.Recurs(shown)
		if known[text] {
			latest = untilViolation(c, result, shown.Only([]string{gravest}))
			executed = result.Faults
		}
		return known[text], err
	}

	begin := schedule.Candidate{Schedule: f.schedule, Nodes: f.settings.Nodes, Clients: f.settings.Clients}
	if record := f.judged.Application; record != nil && record.StepsChanged { // its schedule names the steps of another version
		begin.Schedule.Events = application.AtAllSteps(f.schedule.Events)
	}
	fmt.Fprintf(stdout, "shrink %s: %s; %s\n", f.dir, gravest, begin)
	at := f.failure.CutAt(f.judged.Faults)
	s.Commands = failure.Commands(f.judged.Faults, at)
	small, err := s.Shrink(ctx, f.cut(ctx, s, begin))
	if errors.Is(err, schedule.ErrNotReproduced) {
		return exit{chaos.ExitUnknown, err}
	}

	if small.Equal(begin) { // keep the result of an earlier search
		if err == nil {
			fmt.Fprintln(stdout, "found no smaller schedule that fails the same check")
		}
		return err
	}

	path := filepath.Join(f.dir, "shrunk.txt")
	p, unplanned := plan(small)
	if unplanned != nil {
		return errors.Join(err, unplanned)
	}
	small.Schedule = p.LoadedSchedule()
	p.ScheduleFile = path
	text := fmt.Sprintf("# %s\n# from %s to %s, which fails the same check: %s\n%s", p.Command(), begin, small, gravest, small.Schedule)
	if written := harness.ReplaceFile(f.dir, "shrunk.txt", []byte(text)); written != nil {
		return errors.Join(err, fmt.Errorf("%w", written))
	}

	fmt.Fprintf(stdout, "from    %s\nto      %s\n%sfile    %s\n", begin, small, small.Schedule, path)
	return err
}

// cut returns a run in virtual time without what follows its violation, if it then still fails.
func (f former) cut(ctx context.Context, s schedule.Shrinker, whole schedule.Candidate) schedule.Candidate {
	part := untilViolation(whole, f.judged, f.failure)
	if part.Equal(whole) || !f.settings.Virtual() {
		return whole
	}
	failed, _ := s.Try(ctx, part) // the next try has the same error
	if !failed {
		return whole
	}
	s.Say(fmt.Sprintf("%s: still fails", part))
	return part
}

// untilViolation returns the whole candidate if the symptoms of its run have no time.
func untilViolation(c schedule.Candidate, run chaos.Result, symptoms failure.Failure) schedule.Candidate {
	if at := symptoms.EndIn(run); at > 0 {
		c.Schedule = c.Schedule.Cut(run.Faults, run.ScheduleFrom, at)
	}
	return c
}
