// Package runcmd is `raftlab run`, which tests a system with scenarios, schedules or random faults.
//
//	raftlab run . partition-leader
//	raftlab run --suite all
//
// The command turns its flags into plans (package launch), and hands one plan to package execute, or more to package several.
// All plans are checked before the first run starts, and --dry-run stops there. suite.go has the rows of `make chaos`.
package runcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/help"
	"raftlab/chaos/internal/commands/huntcmd"
	"raftlab/chaos/internal/commands/several"
	"raftlab/chaos/internal/commands/simcmd"
	"raftlab/chaos/internal/hunt/retest"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/host/ownname"
)

// Command returns `raftlab run`.
func Command(stdout io.Writer) *cobra.Command {
	flags := launch.NewFlags()
	simulator := launch.Section{Title: "Tests of raftd", Flags: pflag.NewFlagSet("", pflag.ContinueOnError)}
	simSeeds := simulator.Flags.Int("sim-seeds", 0,
		"also run this many simulator seeds, as an extra row after raftd's scenarios; --seed selects which")

	suite := simulator.Flags.String("suite", "",
		"run the make chaos suite, or one `part` of it, instead of scenarios: "+strings.Join(suiteParts, ", "))

	c := &cobra.Command{
		Use:   "run [FOLDER] [SCENARIO...]",
		Short: "Run a scenario, a schedule or random faults against a system",
		Long: `Starts a system, injects a scenario's faults while clients use it, and prints a verdict. The run directory holds the report, the
operation history and the node logs. raftlab list shows the scenarios; without one, run uses the scenario named default. For --schedule,
see raftlab help schedule.

Multiple scenarios or systems run with the same seed, --count times each, and the worst verdict sets the exit code. The results go to
table.html and junit.xml (one test case per run) in --out.

To test pods in Kubernetes:

  raftlab run kill-leader --selector app=mydb --client ./client.py`,
		Example: `  raftlab run . --faults 'kill db'     # an application in this directory
  raftlab run . partition-leader       # your cluster, after init
  raftlab run partition-leader         # try it on raftd`,
		ValidArgsFunction: cli.Scenarios,
		RunE: func(c *cobra.Command, args []string) error {
			if *suite != "" && len(args) > 0 {
				return exit.Usage("specify either --suite or scenarios, not both")
			}
			if *suite != "" {
				return runSuite(stdout, flags, *suite, *simSeeds)
			}
			if len(args) > 0 && cli.NamesFolder(args[0]) {
				if err := cli.UseFolder(c.Flags(), args[0]); err != nil {
					return err
				}
				args = args[1:]
			}
			return runScenarios(stdout, flags, args, *simSeeds)
		},
	}

	c.Flags().AddFlagSet(flags.Set)
	c.Flags().AddFlagSet(simulator.Flags)
	c.SetHelpFunc(func(c *cobra.Command, _ []string) { help.Print(c, append(flags.Sections, simulator)...) })
	cli.CompleteRunFlags(c)
	return c
}

// runScenarios executes `raftlab run`. It first makes the plans of all runs, and starts no run if it finds an error.
func runScenarios(stdout io.Writer, f *launch.Flags, scenarios []string, simSeeds int) error {
	hasFile := f.ScheduleFile != ""
	hasFaults := f.Faults != ""
	besideScenarios := (hasFile || hasFaults) && len(scenarios) > 0
	if besideScenarios || hasFile && hasFaults {
		return exit.Usage("specify only one of scenarios, --schedule and --faults")
	}
	for _, name := range scenarios {
		if launch.IsPath(name) {
			return exit.Usage("%q is a path, not a scenario; put one project directory before the scenarios, or pass a schedule with --schedule", name)
		}
	}

	if !slices.ContainsFunc(cli.SystemFlags, f.Set.Changed) {
		cli.SayThatRaftdIsTested(stdout, "run")
	}

	plans, err := several.Plans(*f, scenarios)
	if err == nil && simSeeds != 0 {
		err = cmp.Or(launch.Within("sim-seeds", simSeeds, 0, batch.SeedsMax), simcmd.CheckPlans(plans))
	}
	if err != nil {
		return err
	}
	if f.UntilFail && f.Count == 1 && len(plans) == 1 && simSeeds == 0 {
		return exit.Usage("--until-fail needs --count, or several scenarios or systems")
	}
	cli.SayThatClusterIsUntested(stdout, plans[0])
	if f.DryRun {
		return printPlans(stdout, f.Out, plans)
	}

	if hasFile && slices.ContainsFunc(plans, func(p *launch.Plan) bool { return retest.HasNumbers(p.Schedule) }) {
		fmt.Fprintln(stdout, "note    a schedule hits only the numbered calls; "+ownname.Command()+" replay also tests a fix at the other calls")
	}
	for _, p := range plans {
		p.KeepsFailure = p.Folder() != nil || p.Go != "" // the system is the user's
	}

	ctx, stop := cli.Interruptible()
	defer stop()
	requests := several.Requests(plans, f.Count, several.Seeding(f.Seed))
	if simSeeds > 0 {
		requests = append(requests, batch.Simulator(plans[0], simSeeds))
	}
	if len(requests) > 1 {
		return several.Run(ctx, stdout, requests, f)
	}

	result, err := execute.Seeds(ctx, stdout, plans[0])
	if err != nil {
		return err
	}
	if result.Verdict == chaos.Pass && plans[0].Folder() != nil {
		fmt.Fprintf(stdout, "next    %s\n", huntAfter(f))
	}
	return exit.Code(result.ExitCode)
}

// printPlans is the dry run. It refuses what the runs would refuse.
func printPlans(stdout io.Writer, out string, plans []*launch.Plan) error {
	if err := launch.CheckOut(out); err != nil {
		return err
	}

	for _, p := range plans {
		if err := p.DryRun(context.Background()); err != nil {
			return err
		}
		if err := execute.PrintCopy(context.Background(), stdout, "# ", p); err != nil {
			return err
		}
		p.Print(stdout)
	}
	return nil
}

// huntAfter returns the command that hunts in the system of a run, with the flags that say how it starts and what it promises.
func huntAfter(f *launch.Flags) string {
	ofHunt := huntcmd.OwnFlags() // these mean something else in a run
	words := []string{"hunt"}
	f.Set.VisitAll(func(flag *pflag.Flag) {
		if flag.Changed && ofHunt.Lookup(flag.Name) == nil && flag.Name != "schedule" && flag.Name != "baseline" {
			words = append(words, launch.FlagWords(flag)...)
		}
	})
	return cli.Typed(words)
}
