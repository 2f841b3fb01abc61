package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"raftlab/chaos"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/schedule"
	"raftlab/harness"
)

// former describes an earlier run, with data from its run directory.
type former struct {
	dir      string
	verdict  string
	failure  failure.Failure
	schedule schedule.Schedule
	settings launch.Settings
	texts    map[string]string // see launch.Request.Texts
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
		ScheduleFile: schedule, StopAt: f.stopAt, Out: out, Reused: true, Texts: f.texts}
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
	var out string
	var stopAt, converge time.Duration
	c := &cobra.Command{
		Use:   "replay RUN",
		Short: "Replay a run with the same faults, or test a fix against it",
		Long: `Replays the schedule that RUN executed (executed.txt) with the same backend, nodes and clients, and reports how many tries failed.
The faults, targets and operations are the same each time, but their exact timing isn't, so a failure may take several tries to
reproduce. A run with --backend virtual replays exactly, so one try is enough.

With --system, --binary or --image, replay tests a fix. If you changed RUN's project in place, pass that directory to --system. For a failed
cluster run, it reruns the original and shrunk schedules with more seeds, and accepts the fix only after enough passes to rule out chance.
For other runs, it tries the new system and then the original, and exits with the new system's code, or with 2 if the original never failed.`,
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

				nodeArgs, nodeEnv, err := f.takeAgain(c.Flags())
				if err != nil {
					return f, err
				}

				err = cmp.Or(within("count", count, 1, launch.CountMax), f.vary(ordinary, nodeArgs, nodeEnv), f.stop(stopAt, len(changes) > 0))
				if c.Flags().Changed("converge-within") {
					err = cmp.Or(err, within("converge-within", converge, time.Millisecond, launch.ConvergeMax))
					f.settings.Bounds.Converge = converge
					f.settings.NoteTyped("converge-within")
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

			plain := tries{stdout: stdout, count: count, untilFail: untilFail}
			plain.execute = func(ctx context.Context, p *launch.Plan) (chaos.Result, error) {
				return execute(ctx, report, p, withStepsOf(f.judged.Application))
			}

			switch {
			case len(changes) > 0 && f.testsFix() && !ordinary: // the rates of virtual time do not hold for ordinary builds
				return fix.judge(ctx, p)
			case len(changes) > 0:
				return plain.compare(ctx, p, changes)
			case f.settings.Virtual():
				return fix.replayVirtual(ctx, p, count > 1)
			}
			return plain.countFailures(ctx, p)
		},
	}

	c.Flags().IntVar(&count, "count", 1,
		fmt.Sprintf("number of tries; testing a cluster fix uses as many as it needs, up to %d", fixTriesMax))
	c.Flags().BoolVar(&ordinary, "ordinary", false, "replay a virtual-time run in real time, in containers or local processes")
	c.Flags().String("node-args", "", "in virtual time, add these `arguments` to each node, such as '--log-level debug'")
	c.Flags().String("node-env", "", "in virtual time, set these environment `variables` on each node, such as LOG=debug")
	c.Flags().DurationVar(&stopAt, "stop-at", 0,
		"in virtual time, stop this long after the cluster starts and dump each running node's stacks to its log")
	c.Flags().DurationVar(&converge, "converge-within", 0, "recovery deadline (default: the run's)")
	c.Flags().String("system", "", "compare with this system: a directory, a variant such as .:fixed, or a name from raftlab list systems")
	c.Flags().String("binary", "", "compare with this node binary")
	c.Flags().String("image", "", "compare with this node image")
	c.Flags().BoolVar(&untilFail, "until-fail", false, "stop at the first failure")
	c.Flags().StringVar(&out, "out", "runs", "output directory")
	registerAgain(c.Flags())
	return c
}
