package campaign

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/several"
	"raftlab/chaos/internal/commands/simcmd"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/host/ownname"
)

// options are the flags of `raftlab campaign`.
type options struct {
	Campaign
	seedText  string
	scenarios []string // empty for the simulator
	runFlags  []string // flags after --, for `raftlab run`
	part      PartFlags
}

// Command returns `raftlab campaign`.
func Command(stdout io.Writer) *cobra.Command {
	c := &cobra.Command{
		Use:   "campaign",
		Short: "Run many seeds in parallel, locally or on Kubernetes",
		Example: `  raftlab campaign sim --seeds 100000
  raftlab campaign run kill-leader --count 20`,
		RunE: func(*cobra.Command, []string) error {
			return exit.Usage("specify a command: %s campaign sim, or %s campaign run SCENARIO...", ownname.Command(), ownname.Command())
		},
	}

	var simulator, tests options
	s := &cobra.Command{
		Use:   "sim",
		Short: "Run many simulator seeds",
		Example: `  raftlab campaign sim --seeds 100000
  raftlab campaign sim --kubernetes raftlab/campaign:dev --parallel 8`,
		Args: cli.NoArguments,
		RunE: func(c *cobra.Command, _ []string) error {
			here := func() error { return simulator.do(stdout, c.ErrOrStderr()) }
			if simulator.Image != "" || simulator.part.IsPart() {
				return here()
			}
			return simcmd.InWorkingTree(c, stdout, here)
		},
	}
	simulator.register(s.Flags(), runtime.NumCPU())
	s.Flags().IntVar(&simulator.Runs, "seeds", 10_000, "number of seeds")

	r := &cobra.Command{
		Use:     "run SCENARIO... [-- FLAGS]",
		Short:   "Run scenarios with consecutive seeds",
		Long:    "Works like raftlab run --count, but can also run in Kubernetes pods. FLAGS are passed to raftlab run.",
		Example: `  raftlab campaign run kill-leader --count 20 -- --nodes 3`,
		RunE: func(c *cobra.Command, words []string) error {
			if n := c.ArgsLenAtDash(); n >= 0 {
				tests.runFlags = words[n:]
				words = words[:n]
			}
			tests.scenarios = words
			if len(words) == 0 {
				return exit.Usage("name a scenario; `%s list scenarios` prints them all", ownname.Command())
			}
			return tests.do(stdout, c.ErrOrStderr())
		},
		ValidArgsFunction: cli.Scenarios,
	}
	tests.register(r.Flags(), 1)
	r.Flags().IntVar(&tests.Runs, "count", 10, "runs per scenario")

	c.AddCommand(s, r)
	return c
}

func (c *options) register(f *pflag.FlagSet, parallel int) {
	f.StringVar(&c.seedText, "seed", "", "first seed (default: random)")
	f.IntVar(&c.Parallel, "parallel", parallel, "number of concurrent runs, processes or pods")
	f.StringVar(&c.Image, "kubernetes", "",
		"run in pods with this `image` (see make image-campaign), in kubectl's current context and namespace")
	c.part.Register(f)
}

func (c *options) do(stdout, progress io.Writer) error {
	size := launch.Within("seeds", c.Runs, 1, batch.SeedsMax)
	if len(c.scenarios) > 0 {
		size = launch.Within("count", c.Runs, 1, launch.CountMax)
	}
	if err := cmp.Or(size, launch.Within("parallel", c.Parallel, 1, launch.CountMax)); err != nil {
		return err
	}

	c.First = rand.Uint64N(1 << 40)
	if c.seedText != "" {
		var err error
		if c.First, err = strconv.ParseUint(c.seedText, 0, 63); err != nil {
			return exit.Usage("--seed %q is not a whole number from 0 to 2^63-1", c.seedText)
		}
	}
	if c.part.IsPart() {
		return c.runPart()
	}

	ctx, stop := cli.Interruptible()
	defer stop()
	c.Lab = ownname.Command()
	c.Progress = progress
	c.Arguments = c.arguments
	if len(c.scenarios) == 0 {
		return exit.After(ctx, c.Run(ctx, stdout))
	}

	requests, f, err := c.requests()
	switch {
	case err != nil:
		return err
	case c.Image == "":
		return several.Run(ctx, stdout, requests, f)
	case requests[0].Plan.Adopted():
		return exit.Usage("--kubernetes starts new nodes in the campaign's pods; " +
			"to test running nodes, use --in-cluster after -- instead")
	}
	batch.RemoveFiles(f.Out)
	return several.Conclude(ctx, stdout, c.inPods(ctx, requests))
}

// arguments returns the command line of one part. It implements Campaign.Arguments.
func (c *options) arguments(only []int, part, result string) []string {
	words := []string{"campaign", "sim", "--seeds", fmt.Sprint(c.Runs)}
	if len(c.scenarios) > 0 {
		words = append([]string{"campaign", "run", "--count", fmt.Sprint(c.Runs)}, c.scenarios...)
	}
	words = append(words, "--seed", fmt.Sprint(c.First), "--parallel", fmt.Sprint(c.Parallel), "--part", part, "--result", result)
	words = append(words, OnlyWords(only)...)

	if len(c.runFlags) > 0 {
		words = slices.Concat(words, []string{"--"}, c.runFlags)
	}
	return words
}

func (c *options) runPart() error {

	run := c.Simulate
	if len(c.scenarios) > 0 {
		run = c.runTest
	}
	r, err := run(c.part.Number())
	if err == nil {
		err = r.Write(c.part.ResultFile)
	}
	return err
}

// campaignSets lists the flags of `raftlab run` that are not possible after --. The campaign itself selects the scenario and the seed
// of each run, and how often it runs.
var campaignSets = []string{"seed", "schedule", "faults", "for", "count", "until-fail", "parallel", "dry-run"}

// requests returns the runs of the campaign, and the flags of `raftlab run` that it stands for. In pods, each run is a part.
func (c *options) requests() ([]batch.Request, *launch.Flags, error) {
	f := launch.NewFlags()
	flags := f.Set
	if err := flags.Parse(c.runFlags); err != nil {
		return nil, nil, exit.Usage("invalid run flags after --: %w", err)
	}
	if c.Image != "" && strings.Contains(f.System, ",") {
		return nil, nil, exit.Usage("--kubernetes needs one --system")
	}
	if flags.NArg() > 0 {
		return nil, nil, exit.Usage("%q is not allowed after --; name all scenarios before --", flags.Arg(0))
	}
	for _, name := range campaignSets {
		if flags.Changed(name) {
			return nil, nil, exit.Usage("--%s is not allowed after --, "+
				"because the campaign selects the scenario, the seed and the number of runs", name)
		}
	}

	f.Seed = fmt.Sprint(c.First)
	f.Count = c.Runs
	f.Parallel = c.Parallel
	plans, err := several.Plans(*f, c.scenarios)
	if err != nil {
		return nil, nil, err
	}
	return several.Requests(plans, c.Runs, batch.NewSeeds), f, nil
}

// inPods executes each request in a pod. A run that leaves no result is UNKNOWN.
func (c *options) inPods(ctx context.Context, requests []batch.Request) (table batch.Table) {
	c.Parts = len(requests)
	results, err := c.Results(ctx)

	for _, request := range requests {
		request.Where = "pods"
		row := batch.NotRun(request)
		row.IsBrief = true
		row.Tried = ctx.Err() == nil
		row.Reason = "no pod returned a result"
		if err != nil {
			row.Reason += ": " + humanize.OneLine(err)
		}
		row.Again = cli.Typed(slices.Concat([]string{"run", row.Name, "--seed", fmt.Sprint(row.Seed)}, c.runFlags))
		table = append(table, row)
	}

	for _, r := range results {
		row := &table[r.Part]
		row.Tried = true
		row.Elapsed = time.Duration(r.Seconds * float64(time.Second))
		row.Verdict, row.Reason = r.OfRun()
	}
	return table
}

// runTest executes the run of a pod.
func (c *options) runTest(part int) (r Result, err error) {
	requests, _, err := c.requests()
	if err != nil {
		return r, err
	}
	request := requests[part]
	if err := request.TakePlan(); err != nil {
		return r, err
	}

	ctx, stop := cli.Interruptible()
	defer stop()
	began := time.Now()
	end, err := execute.Run(ctx, console.Stderr, request.Plan)
	if err != nil {
		return r, err
	}
	if end.ExitCode == verdict.ExitInterrupted {
		return r, exit.With(verdict.ExitInterrupted, errors.New("interrupted"))
	}

	r.Seconds = time.Since(began).Seconds()
	r.Add(end.Verdict, end.Reason, "")
	return r, nil
}
