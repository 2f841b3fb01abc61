// Package replaycmd is `raftlab replay` and `raftlab shrink`, which execute a saved.Run again.
//
// What replay does depends on the run and on the flags:
//
//	a run in real time                  counts how many tries fail (several.Tries)
//	a run in virtual time               repeats it once, and compares the fingerprints (virtual.go)
//	a failed cluster and another build  tests the fix, with enough tries to rule out chance (fix.go)
//	another run and another build       compares the verdicts of both systems (compare.go)
//
// The code uses these terms:
//
//   - A try is one new run that repeats the saved one.
//   - The original system is the one that the saved run tested, and the changed system is the one with the fix.
//   - A replay is varied if the user has added node arguments or environment variables, or has changed --converge-within. It isn't expected
//     to be identical to the saved run.
//   - A try has partly passed (swarm.Partly) if the system passed all its checks, and the verdict is UNKNOWN only because a fault wasn't
//     verified or affected no client.
//   - A situation is one failed run of a finding, which a fix test repeats with new seeds.
//   - A shift moves a fault from the nth call of a node to other values of n.
//   - An ordinary build is one that runs in real time, as opposed to one compiled for virtual time.
//
// Package retest has the statistics of a fix, and package shrinking the search for a smaller schedule; this package executes their
// tries. Each try is a new run in --out. The original directory only gains schedules and rates, and keeps its history and verdict.
package replaycmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"raftlab/chaos"
	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/commands/saved"
	"raftlab/chaos/internal/commands/several"
	"raftlab/chaos/internal/launch"
)

// Command returns `raftlab replay`.
func Command(stdout io.Writer) *cobra.Command {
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
		Args: cli.OneRun,
		RunE: func(c *cobra.Command, args []string) error {
			changes := otherSystem(c.Flags())
			read := func(dir string) (saved.Run, error) {
				f, err := saved.Read(dir)
				if err != nil {
					return f, err
				}

				nodeArgs, nodeEnv, err := f.TakeAgain(c.Flags())
				if err != nil {
					return f, err
				}

				err = cmp.Or(launch.Within("count", count, 1, launch.CountMax), f.Vary(ordinary, nodeArgs, nodeEnv), f.StopAt(stopAt, len(changes) > 0))
				if c.Flags().Changed("converge-within") {
					err = cmp.Or(err, launch.Within("converge-within", converge, time.Millisecond, launch.ConvergeMax))
					f.Settings.Bounds.Converge = converge
					f.Settings.NoteTyped("converge-within")
					f.Varied = true
				}
				return f, err
			}
			f, err := read(args[0])
			if err != nil {
				return err
			}

			ctx, stop := cli.Interruptible()
			defer stop()
			p, err := f.Plan(out)
			if err != nil {
				return err
			}

			// In virtual time, each try would be the same. A try of an application takes minutes, and most of its failures repeat.
			if len(changes) > 0 && !c.Flags().Changed("count") && !f.Settings.Virtual() && !p.Application() {
				count = comparedTries
			}

			fmt.Fprintln(stdout, announcement(f))
			report, done := showWaits(stdout, waitsGap)
			defer done()

			fix := fixTest{stdout: stdout, report: report, run: f, read: read, changes: changes, out: out, untilFail: untilFail}
			fix.count = fixTriesMax
			if c.Flags().Changed("count") {
				fix.count = count
			}
			fix.run.Dir, err = filepath.EvalSymlinks(f.Dir) // each try moves the link runs/latest
			if err != nil {
				return err
			}

			plain := several.Tries{Stdout: stdout, Count: count, UntilFail: untilFail}
			plain.Execute = func(ctx context.Context, p *launch.Plan) (chaos.Result, error) {
				return execute.Run(ctx, report, p, withStepsOf(f.Result.Application))
			}

			switch {
			case len(changes) > 0 && testsFix(f) && !ordinary: // the rates of virtual time do not hold for ordinary builds
				return fix.judge(ctx, p)
			case len(changes) > 0:
				return compare(ctx, plain, p, changes)
			case f.Settings.Virtual():
				return fix.replayVirtual(ctx, p, count > 1)
			}
			return plain.CountFailures(ctx, p)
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
	saved.RegisterAgain(c.Flags())
	return c
}
