package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"raftlab/chaos/internal/commands/campaign"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/page/report"
	"raftlab/internal/host/ownname"
)

// campaignOptions are the flags of `raftlab campaign`. The lab itself sets the hidden flags --part, --only and --result when it
// starts a process or pod for one part of the campaign.
type campaignOptions struct {
	campaign.Campaign
	seedText string
	runFlags []string // flags after --, for `raftlab run`
	part     int      // number of the part to run, or -1 for the whole campaign
	only     []int    // numbers of the parts that must run again; if not empty, `part` is an index in this list
	result   string   // path of the file to which a part writes its result
}

func campaignCommand(stdout io.Writer) *cobra.Command {
	c := &cobra.Command{
		Use:   "campaign",
		Short: "Run many seeds or tests on all cores, or on Kubernetes, and print one table",
		RunE: func(*cobra.Command, []string) error {
			return usage("give a command: %s campaign sim, or %s campaign run SCENARIO...", ownname.Command(), ownname.Command())
		},
	}

	var simulator, tests campaignOptions
	s := &cobra.Command{
		Use:   "sim",
		Short: "Simulate many clusters",
		Args:  noWords,
		RunE:  func(c *cobra.Command, _ []string) error { return simulator.do(stdout, c.ErrOrStderr()) },
	}
	simulator.register(s.Flags(), runtime.NumCPU())
	s.Flags().IntVar(&simulator.Runs, "seeds", 10_000, "number of seeds")

	r := &cobra.Command{
		Use:   "run SCENARIO... [-- FLAGS]",
		Short: "Run scenarios many times, each time with another seed; FLAGS are flags of `raftlab run`",
		RunE: func(c *cobra.Command, words []string) error {
			if n := c.ArgsLenAtDash(); n >= 0 {
				tests.runFlags = words[n:]
				words = words[:n]
			}
			tests.Scenarios = words
			if len(words) == 0 {
				return usage("name a scenario; `%s list` prints all scenarios", ownname.Command())
			}
			if c.Flags().Changed("count") && c.Flags().Changed("repeat") {
				return usage("give only one of --count and --repeat, which mean the same")
			}
			if c.Flags().Changed("count") {
				if err := within("count", tests.Runs, 1, seedsMax); err != nil {
					return err
				}
			}
			return tests.do(stdout, c.ErrOrStderr())
		},
		ValidArgsFunction: scenarioWords,
	}
	tests.register(r.Flags(), 1)
	r.Flags().IntVar(&tests.Runs, "count", 10, "number of runs of each scenario")
	r.Flags().IntVar(&tests.Runs, "repeat", 10, "the same as --count")

	c.AddCommand(s, r)
	return c
}

func (c *campaignOptions) register(f *pflag.FlagSet, parallel int) {
	f.StringVar(&c.seedText, "seed", "", "first seed (default: a random number, which is printed)")
	f.IntVar(&c.Parallel, "parallel", parallel, "number of processes or pods at a time")
	f.StringVar(&c.Image, "kubernetes", "",
		"run the campaign in Kubernetes pods with this `image`, in the current context and namespace of kubectl; "+
			"`make image-campaign` builds the image")
	f.IntVar(&c.part, "part", -1, "run only this part")
	f.IntSliceVar(&c.only, "only", nil, "numbers of some parts; --part is then an index in this list")
	f.StringVar(&c.result, "result", "", "file for the result of the part, as JSON")
	for _, hidden := range []string{"part", "only", "result"} {
		f.Lookup(hidden).Hidden = true
	}
}

func (c *campaignOptions) do(stdout, progress io.Writer) error {
	runs := "seeds"
	if len(c.Scenarios) > 0 {
		runs = "repeat"
	}
	if err := cmp.Or(within(runs, c.Runs, 1, seedsMax), within("parallel", c.Parallel, 1, launch.CountMax)); err != nil {
		return err
	}

	c.First = rand.Uint64N(1 << 40)
	if c.seedText != "" {
		var err error
		if c.First, err = strconv.ParseUint(c.seedText, 0, 63); err != nil {
			return usage("--seed %q is not a whole number from 0 to 2^63-1", c.seedText)
		}
	}
	if c.part >= 0 {
		return c.runPart()
	}

	for i := range c.Scenarios {
		p, err := c.plan(i * c.Runs)
		if err != nil {
			return err
		}
		switch {
		case p.Adopted() && c.Image != "":
			return usage("--kubernetes starts new nodes in the pods of the campaign; " +
				"to test nodes that run already, use --in-cluster after -- instead")
		case p.Adopted() && c.Parallel > 1:
			return usage("--parallel %d is not possible, because all runs use the same nodes; use --parallel 1", c.Parallel)
		}
	}

	ctx, stop := interruptible()
	defer stop()

	c.Lab = ownname.Command()
	c.Progress = progress
	c.Arguments = c.arguments
	return ended(ctx, c.Run(ctx, stdout))
}

// arguments implements campaign.Campaign.Arguments.
func (c *campaignOptions) arguments(only []int, part, result string) []string {
	words := []string{"campaign", "sim", "--seeds", fmt.Sprint(c.Runs)}
	if len(c.Scenarios) > 0 {
		words = append([]string{"campaign", "run", "--repeat", fmt.Sprint(c.Runs)}, c.Scenarios...)
	}
	words = append(words, "--seed", fmt.Sprint(c.First), "--parallel", fmt.Sprint(c.Parallel), "--part", part, "--result", result)
	if only != nil {
		words = append(words, "--only", strings.Trim(strings.ReplaceAll(fmt.Sprint(only), " ", ","), "[]"))
	}

	if len(c.runFlags) > 0 {
		words = slices.Concat(words, []string{"--"}, c.runFlags)
	}
	return words
}

func (c *campaignOptions) runPart() error {
	if len(c.only) > 0 {
		c.part = c.only[c.part]
	}

	run := c.Simulate
	if len(c.Scenarios) > 0 {
		run = c.runTest
	}
	r, err := run(c.part)
	if err == nil {
		err = r.Write(c.result)
	}
	return err
}

// campaignSets lists the flags of `raftlab run` that are not possible after --. The campaign itself selects the scenario and the seed
// of each run, and how often it runs.
var campaignSets = []string{"seed", "schedule", "faults", "for", "count", "until-fail", "parallel", "dry-run"}

// plan returns the run of one part of the campaign.
func (c *campaignOptions) plan(part int) (*launch.Plan, error) {
	f := launch.NewFlags()
	flags := f.Set
	if err := flags.Parse(c.runFlags); err != nil {
		return nil, usage("the flags after -- are not valid for the command run: %w", err)
	}
	if flags.NArg() > 0 {
		return nil, usage("%q is not possible after --; name all scenarios before --", flags.Arg(0))
	}
	for _, name := range campaignSets {
		if flags.Changed(name) {
			return nil, usage("--%s is not possible after --, "+
				"because the campaign selects the scenario, the seed and the number of runs", name)
		}
	}

	if err := flags.Set("seed", fmt.Sprint(c.First+uint64(part%c.Runs))); err != nil {
		return nil, err
	}
	f.Scenario = c.Scenarios[part/c.Runs]
	if strings.Contains(f.System, ",") {
		return nil, usage("give one --system")
	}
	return f.Plan()
}

func (c *campaignOptions) runTest(part int) (campaign.Result, error) {
	r := campaign.Result{Scenario: c.Scenarios[part/c.Runs]}
	p, err := c.plan(part)
	if err != nil {
		return r, err
	}

	ctx, stop := interruptible()
	defer stop()
	began := time.Now()
	end, err := execute(ctx, standardError, p)
	if err != nil {
		return r, err
	}

	r.Seconds = time.Since(began).Seconds()
	if end.Backend != "process" { // only the backend `process` measures the CPU time of the nodes
		r.Uncounted = end.Backend
	}
	if end.ExitCode == verdict.ExitInterrupted {
		return r, exit{verdict.ExitInterrupted, errors.New("interrupted")}
	}

	_, repeat, _ := strings.Cut(p.Command(), " run ")
	r.AddReported(end.Verdict, end.Reason, "run "+repeat, filepath.Join(end.Dir, report.FileName))
	return r, nil
}
