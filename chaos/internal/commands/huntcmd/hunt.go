// Package huntcmd is `raftlab hunt`. Package hunt decides which runs to try and what they have found; this package gives it
// a budget and a way to execute a run.
//
// The flags fill in one value, options, which contains the hunt.Hunt. options.plan checks them and completes that value. Then
// options.do takes one of three ways: it prints the plan (dry.go), hunts on this machine (local.go), or hunts in pods, each of which
// hunts locally (parts.go). A way sets its own fields of the Hunt before it starts, and commands.go only reads them.
//
// Every run of a hunt is the same launch.Request with another schedule, in a child process. Its flags are those of `raftlab run`,
// so each finding can be printed as such a command.
package huntcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/campaign"
	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/help"
	"raftlab/chaos/internal/commands/saved"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
)

// options are the flags of `raftlab hunt`.
type options struct {
	hunt.Hunt
	request  launch.Request // of each run, without its schedule
	given    []*pflag.Flag  // the user's flags of `raftlab run`, for the commands that the summary prints, and for those of pods
	fields   launch.HuntFields
	faults   string
	lasts    time.Duration
	seedText string
	out      string
	dryRun   bool

	findings    string // the directory of the regression tests
	regressions []regression

	until     string
	knownFile string
	image     string // of the pods; empty: the hunt runs on this machine
	part      campaign.PartFlags
}

// drawnFlags has the help of the flags of `raftlab run` whose values a hunt draws, or that mean something else in a hunt.
var drawnFlags = map[string]string{
	"system":     "system to test: a directory with a compose file, such as ., or a name from raftlab list systems",
	"workload":   "client workload: " + strings.Join(launch.WorkloadNames(), ", ") + " (default: any that the clients support)",
	"nodes":      "number of nodes (default: 1, 3 or 5 at random); in a compose project: the services that are nodes, such as db*",
	"clients":    "number of clients (default: random per run)",
	"keys":       "number of active keys (default: random per run)",
	"rate":       "total operations per second (default: random per run)",
	"at-leader":  "number of clients that send every operation to the leader, even while it is isolated (default: random per run)",
	"value-size": "pad register and feed values to this size, such as 4KiB (default: random per run)",
}

// Command returns `raftlab hunt`.
func Command(stdout io.Writer) *cobra.Command {
	var h options
	own := h.register()
	flags := launch.NewFlags()
	c := &cobra.Command{
		Use:   "hunt [FOLDER]",
		Short: "Search for bugs across many runs with different faults",
		Long: `Hunt for bugs in the compose project in FOLDER (default: raftd). FOLDER is short for --system FOLDER, and FOLDER:NAME selects a variant.

A cluster hunt starts with a list of scenarios, such as Figure 8 of the Raft paper. A scenario passes only if the lab verified that its
situation occurred. The hunt also injects random faults and faults at disk calls, and it reproduces and shrinks every failed run.
Flags such as --clients or --workload fix that value for all runs of the search.

An application hunt works through a list of faults, and retries each failure on its own in a fresh copy. It can pass only after the first
pass, which kills each service and resets each connection unless you exclude them. It stops when the list is done or after ten minutes, and
resumes from earlier hunts in --out.

Before the search, a hunt runs the schedules in the project's findings directory, and fails if one of these fixed bugs is back.

When it ends or is interrupted, a hunt writes summary.md, junit.xml and known.yml: what it found and how to reproduce it, what it tested,
and what it did not cover. The exit code is 1 if there is a finding.`,
		Example: `  raftlab hunt .                                  # an application
  raftlab hunt . --until list                     # a cluster, after raftlab init
  raftlab hunt --mutant local-read --until-fail   # raftd with a planted bug`,
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs),
		PreRunE:           func(c *cobra.Command, args []string) error { return cli.ChooseSystem(stdout, c.Flags(), args) },
	}

	c.Flags().AddFlagSet(own)
	sections := []launch.Section{{Title: "Search", Flags: own}}
	for _, s := range flags.Sections {
		kept := pflag.NewFlagSet(s.Title, pflag.ContinueOnError)
		kept.SortFlags = false
		s.Flags.VisitAll(func(f *pflag.Flag) {
			if own.Lookup(f.Name) == nil && f.Name != "schedule" {
				kept.AddFlag(f)
			}
			f.Usage = cmp.Or(drawnFlags[f.Name], f.Usage)
			if f.Name == "workload" || f.Name == "nodes" {
				f.DefValue = ""
			}
		})
		c.Flags().AddFlagSet(kept)
		sections = append(sections, launch.Section{Title: s.Title, Flags: kept})
	}

	c.RunE = func(c *cobra.Command, _ []string) error {
		c.Flags().Visit(func(f *pflag.Flag) {
			if own.Lookup(f.Name) == nil {
				h.given = append(h.given, f)
			}
		})
		p, err := h.plan(*flags, own)
		if err != nil {
			return err
		}
		cli.SayThatClusterIsUntested(stdout, p)
		cli.SayWhatIsPromisedAgain(stdout, p)
		return h.do(stdout, p)
	}

	c.SetHelpFunc(func(c *cobra.Command, _ []string) { help.Print(c, sections...) })
	cli.CompleteRunFlags(c)
	return c
}

// register returns the hunt's own flags, which write to h.
func (h *options) register() *pflag.FlagSet {
	s := pflag.NewFlagSet("raftlab hunt", pflag.ContinueOnError)
	s.SortFlags = false
	s.DurationVar(&h.lasts, "for", 10*time.Minute, "time limit for the hunt, including builds and reruns")
	s.StringVar(&h.until, "until", "",
		"stop after the list, or after an application's first-pass; the hunt cannot pass if a budget runs out first "+
			"(default for an application: list, unless --for is given)")
	s.StringVar(&h.knownFile, "known", "", "`file` of accepted findings that don't fail the hunt, such as an earlier hunt's known.yml")
	s.StringVar(&h.findings, "findings", "",
		"`directory` with the schedules of fixed bugs, which run before the search and outside --for, or none (default: the project's findings)")
	s.StringVar(&h.faults, "faults", "",
		"inject only these faults or fault types, such as 'kill,partition,pause leader' (default: all that apply)")
	s.BoolVar(&h.UntilFail, "until-fail", false, "stop once the first finding is confirmed and shrunk, or a regression test has failed")
	s.IntVar(&h.Runs, "count", 0, "stop after this many runs with faults (default: no limit)")
	s.DurationVar(&h.CPU, "cpu", 0,
		"virtual time only: stop after this much CPU time, not counting the first run and its builds")
	s.IntVar(&h.Parallel, "parallel", 0,
		"number of concurrent runs, or of pods with --kubernetes (default: based on CPUs and memory)")
	s.Var(&h.Shard, "shard", "run only this part of the list, such as 2/4 for the second of four CI jobs")
	s.StringVar(&h.seedText, "seed", "", "seed of the first run (default: random, and printed)")
	s.StringVar(&h.out, "out", "runs", "parent directory for the hunt's results")
	s.BoolVar(&h.dryRun, "dry-run", false,
		"print the plan and the first --count schedules, without building or running anything")
	s.StringVar(&h.image, "kubernetes", "",
		"hunt in the pods of a Kubernetes Job with this `image`, in kubectl's current context and namespace; "+
			"`make image-campaign` builds the image")
	h.part.Register(s)
	return s
}

// plan checks the flags of the runs and the hunt's own flags, and completes h from them and from x-raftlab. It returns the plan of a run
// without faults.
func (h *options) plan(run launch.Flags, own *pflag.FlagSet) (*launch.Plan, error) {
	if strings.Contains(run.System, ",") {
		return nil, exit.Usage("hunt takes a single --system")
	}

	calm := run
	calm.Scenario = "no-faults"
	calm.Reused = true
	p, err := calm.Plan()
	if err != nil {
		return nil, err
	}
	if h.fields, err = p.SetHuntFields(own); err != nil {
		return nil, err
	}

	h.request = p.Asked
	h.Seed = rand.Uint64N(1_000_000)
	if h.seedText != "" {
		if h.Seed, err = strconv.ParseUint(h.seedText, 10, 62); err != nil {
			return nil, exit.Usage("--seed %q is not an integer from 0 to 2^62-1", h.seedText)
		}
	}

	err = launch.Within("for", h.lasts, 10*time.Second, 30*24*time.Hour)
	if own.Changed("count") {
		err = cmp.Or(err, launch.Within("count", h.Runs, 1, batch.SeedsMax))
	}
	if own.Changed("cpu") {
		err = cmp.Or(err, launch.Within("cpu", h.CPU, time.Second, 30*24*time.Hour))
	}
	if own.Changed("cpu") && !p.Virtual() {
		return nil, exit.Usage("--cpu needs --backend virtual, because the lab cannot measure the nodes' CPU time on other backends")
	}
	if own.Changed("parallel") {
		err = cmp.Or(err, launch.Within("parallel", h.Parallel, 1, launch.CountMax))
	}
	err = cmp.Or(err, h.planList(p, own))

	if h.toleratesFailures(p) {
		h.request.KeepGoing = true
	}
	if err != nil {
		return nil, h.fields.Blame(err)
	}

	h.regressions, err = h.planRegressions(run, p)
	return p, err
}

// do executes the hunt that options.plan has checked, and prints its summary.
func (h *options) do(stdout io.Writer, p *launch.Plan) error {
	began := time.Now()
	space, err := p.Space(nil, h.faults) // finds mistakes before anything is built
	if err != nil {
		return h.fields.Blame(err)
	}

	ctx, stop := cli.Interruptible()
	defer stop()
	if h.dryRun {
		return h.print(ctx, stdout, p, space)
	}

	h.Command = h.command
	if h.part.IsPart() {
		return h.runPart(ctx)
	}

	if h.Dir, err = saved.CreateHunt(h.out, h.Seed, began); err != nil {
		return err
	}
	fmt.Fprintf(stdout, "hunt    %s  seed=%d  %s  in %s\n", p.Subject(), h.Seed, h.length(), h.Dir)
	h.Unseen = space.List
	if p.Application() {
		for _, line := range p.Outline(ctx) {
			fmt.Fprintf(stdout, "plan    %s\n", line)
		}
	}

	h.Regressions = h.runRegressions(ctx, stdout)
	h.Deadline = time.Now().Add(h.lasts)

	var hunted summary.Summary
	switch {
	case h.UntilFail && slices.ContainsFunc(h.Regressions, summary.Regression.IsFailed):
		hunted, err = h.SkipSearch(p.Subject())
	case h.image != "":
		hunted, err = h.inParts(ctx, stdout, p)
	default:
		hunted, err = h.here(ctx, stdout, p)
	}
	if hunted.Verdict == "" && ctx.Err() != nil {
		return exit.With(verdict.ExitInterrupted, errors.New("interrupted before the first result"))
	} else if hunted.Verdict == "" {
		return err
	}

	hunted.Again = h.again()
	return Conclude(stdout, hunted, h.Dir, err)
}

// Conclude prints the end of a hunt, and returns its exit code. `err` says what is missing in its folder.
func Conclude(stdout io.Writer, hunted summary.Summary, dir string, err error) error {
	if os.Getenv("GITHUB_ACTIONS") == "true" {
		humanize.Annotate(stdout, hunted.Annotations())
	}
	hunted.Print(stdout, dir)
	return exit.With(hunted.ExitCode(), err)
}

// OwnFlags returns the flags of a hunt that `raftlab run` lacks, or in which they mean something else.
func OwnFlags() *pflag.FlagSet { return new(options).register() }
