// Package simcmd is `raftlab sim`, which runs seeds of raftd's deterministic simulator (package sim) and prints the first failure.
//
//	raftlab sim --for 1m
//	raftlab sim --seed 7 --trace
//
// The simulated nodes are compiled into raftlab. So to simulate an edited clone (source.go) or a planted bug (mutant.go), raftlab
// builds another raftlab and passes its flags on. Seeds run on all cores but are reported in order (seeds.go), so the first failure is
// the same on every machine. row.go runs the command as a row in the table of `raftlab run`.
//
// The only state of a command is options.result, which grows with each seed, and which --result writes for a parent process.
package simcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"os/signal"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/text/plaintext"
	"raftlab/node/sim"
)

type options struct {
	seeds  int
	within time.Duration
	seed   string
	plan   string
	trace  bool
	shrink bool
	marks  bool
	last   int
	html   string
	mutant string
	brief  bool

	resultFile string
	result     batch.Simulation
}

// Command returns `raftlab sim`.
func Command(stdout io.Writer) *cobra.Command {
	var o options
	c := &cobra.Command{
		Use:   "sim",
		Short: "Run raftd in a deterministic simulator with network, disk and clock faults",
		Long: `Runs raftd's real node code against a simulated clock, network and disks. The seed determines everything in a run, so it gives the
same result on every machine.

By default, sim runs 1000 seeds. It stops at the first failure, prints the command that reproduces it, and exits with 1. A seed that
hasn't finished after a minute is UNKNOWN (exit code 2).

Seeds that pass with --mutant are rerun without the bug. If no event differs, the bug is reported as not covered (exit code 2).`,
		Example: `  raftlab sim --for 1m               # as many seeds as fit in a minute
  raftlab sim --seed 7 --trace       # every event of one seed
  raftlab sim --mutant no-log-check  # catch a planted bug`,
		Args: cli.NoArguments,
		RunE: func(c *cobra.Command, _ []string) error {
			err := InWorkingTree(c, stdout, func() error { return o.run(c, stdout) })
			if o.resultFile != "" && o.result.Verdict != "" {
				return cmp.Or(o.result.Write(o.resultFile), err)
			}
			return err
		},
	}

	f := c.Flags()
	f.IntVar(&o.seeds, "seeds", 1000, "number of seeds to run")
	f.DurationVar(&o.within, "for", 0, "run as many seeds as possible in this time")
	f.StringVar(&o.seed, "seed", "0", "first seed: a number or a word, such as a git hash; without --seeds and --for, run only this seed")
	f.StringVar(&o.plan, "plan", "",
		"run the plan (settings and faults) in this file, as printed by --shrink")
	f.BoolVar(&o.trace, "trace", false, "print every event, one sentence each")
	f.BoolVar(&o.shrink, "shrink", false, "find the smallest plan that fails for the same reason, and print it")
	f.BoolVar(&o.marks, "marks", false, "exit with 2 if any of the rare events that the simulator tracks (marks) never occurred")
	f.IntVar(&o.last, "last", 40, "number of trailing events to print for a failed run")
	f.StringVar(&o.html, "html", "trace.html", "write the timeline of a failed or single run to this file, or none to disable it")
	f.StringVar(&o.mutant, "mutant", "", "compile the simulator with this planted bug; needs Go and the source")
	f.BoolVar(&o.brief, "brief", false, "omit statistics, and print a single line if all seeds pass")
	f.StringVar(&o.resultFile, "result", "", "write the result of several seeds to this file, for raftlab run --sim-seeds")
	f.Lookup("result").Hidden = true
	return c
}

func (o *options) run(c *cobra.Command, stdout io.Writer) error {
	if o.mutant != "" {
		return o.simulateMutant(c.Flags(), stdout)
	}

	given := 0
	for _, name := range []string{"seeds", "for", "seed", "plan"} {
		if c.Flags().Changed(name) {
			given++
		}
	}

	seedIsFirst := given == 2 && c.Flags().Changed("seed") && !c.Flags().Changed("plan")
	switch {
	case given > 1 && !seedIsFirst:
		return exit.Usage("specify only one of --seeds, --for and --plan; --seed can set the first seed for --seeds or --for")
	case c.Flags().Changed("for") && o.within <= 0:
		return exit.Usage("--for %v must be above 0s", o.within)
	}
	if err := cmp.Or(launch.Within("seeds", o.seeds, 1, batch.SeedsMax), launch.Within("last", o.last, 0, launch.CountMax)); err != nil {
		return err
	}

	if c.Flags().Changed("plan") || given == 1 && c.Flags().Changed("seed") {
		if o.marks {
			return exit.Usage("--marks needs many seeds, because a single seed cannot cover all rare events; use --seeds or --for")
		}
		p, how, err := o.readPlan()
		if err != nil {
			return err
		}
		return o.one(p, how, nil, stdout)
	}

	if o.trace || o.shrink {
		return exit.Usage("--trace and --shrink need a single run: use --seed or --plan without --seeds and --for")
	}
	return o.many(c.Context(), stdout, c.ErrOrStderr())
}

// readPlan returns the plan that --plan or --seed selects, and the flags that repeat the run.
func (o *options) readPlan() (sim.Plan, string, error) {
	if o.plan != "" {
		text, err := plaintext.ReadFile(o.plan)
		if err != nil {
			return sim.Plan{}, "", exit.Usage("--plan: %w", err)
		}
		p, err := sim.ParsePlan(text)
		if err != nil {
			return p, "", exit.Usage("--plan %s: %w", o.plan, err)
		}
		return p, "--plan " + o.plan, nil
	}
	seed, err := sim.Seed(o.seed)
	if err != nil {
		return sim.Plan{}, "", exit.Usage("--seed: %w", err)
	}
	return sim.Draw(seed), fmt.Sprintf("--seed %s", o.seed), nil
}

// The method one runs a plan, and prints the result. If the run fails, it also prints its story and its last events. If `first` is not nil, it
// is the result of an earlier run of this plan. The new result must be equal, because the simulator is deterministic.
func (o *options) one(p sim.Plan, how string, first *sim.Result, stdout io.Writer) error {
	plan := stdout
	if o.shrink {
		stdout = console.Stderr // with --shrink, the standard output of raftlab contains only the smallest plan
	}
	options := sim.Options{Plan: &p, Story: o.last, Picture: &sim.Picture{}}
	if o.trace {
		options.Trace = func(s string) { fmt.Fprintln(stdout, s) }
		options.Story = 0
	}

	var r sim.Result
	var err error
	if o.trace || o.plan != "" || first != nil { // a trace waits for its reader, a plan can be long, and `first` has ended before
		r, err = sim.Run(p.Seed, options)
	} else {
		r, err = runLimited(context.Background(), p.Seed, options)
	}
	if err != nil {
		return o.unfinished(err, how, stdout)
	}
	if r.Failure != nil {
		o.result.Title = r.Failure.Title
		o.result.Story = options.Picture.Story(r)
		fmt.Fprintln(stdout, strings.Join(o.result.Lines(), "\n"))
		label := "trace   "
		for _, line := range r.Story {
			fmt.Fprintln(stdout, label+line)
			label = console.Indent
		}
	}

	fmt.Fprintf(stdout, "trace hash %016x: %d events, %d messages, %d calls in %v of virtual time\nfaults: %v\n",
		r.TraceHash, r.Events, r.Messages, r.Calls, r.Virtual.Round(time.Millisecond), r.Faults)
	var undrawn error
	if o.html != "none" {
		if undrawn = os.WriteFile(o.html, []byte(options.Picture.HTML(r)), 0o644); undrawn == nil {
			fmt.Fprintf(stdout, "timeline: %s\n", o.html)
		} else {
			undrawn = fmt.Errorf("--html: %w", undrawn)
		}
	}

	repeat := simCommandWith(how)
	o.result.Repeat = repeat
	switch {
	case first != nil && (r.TraceHash != first.TraceHash || r.Failure == nil):
		o.result.Title = "the run is not deterministic"
		again := "no failure"
		if r.Failure != nil {
			again = r.Failure.Error()
		}
		fmt.Fprintf(stdout, "FAIL the run is not deterministic: first %v, trace hash %016x, then %s\nrepeat (the result may differ): %s\n",
			first.Failure, first.TraceHash, again, repeat)
		return exit.Code(verdict.ExitFail)
	case r.Failure == nil && o.shrink && undrawn == nil:
		return exit.Usage("--shrink needs a failing run, and this run passes")
	case r.Failure == nil:
		o.result = batch.Simulation{Verdict: chaos.Pass, Seeds: 1, Traces: r.TraceHash}
		o.printPass(stdout)
		return undrawn
	}

	fmt.Fprintf(stdout, "FAIL %v\nrepeat: %s\n", r.Failure, repeat)
	if o.shrink {
		c := console.New(stdout)
		small := sim.Shrink(p, func(tried int, best sim.Plan) {
			c.Overwrite(fmt.Sprintf("shrinking: %d plans tried, %s left", tried, humanize.Count(len(best.Faults), "fault")))
		})
		c.End()
		if again, err := sim.Run(small.Seed, sim.Options{Plan: &small}); err == nil && again.Failure != nil {
			fmt.Fprintf(plan, "# %v\n", again.Failure)
		}
		fmt.Fprint(plan, small.String())
	}
	return exit.With(verdict.ExitFail, undrawn)
}

// simCommandWith returns the command that the user types for these flags.
func simCommandWith(flags string) string {
	return cmp.Or(os.Getenv(simCommandVariable), cli.Typed([]string{"sim"})) + " " + flags
}

// unfinished reports a run without a result. The trace of a seed that hangs ends with the event at which it hangs.
func (o *options) unfinished(err error, how string, stdout io.Writer) error {
	if !errors.Is(err, errSeedHangs) {
		return exit.Usage("%w", err)
	}
	o.result.Verdict = chaos.Unknown
	o.result.Reason = err.Error()
	o.result.Repeat = simCommandWith(how + " --trace")
	fmt.Fprintf(stdout, "UNKNOWN %s\nrepeat: %s\n", o.result.Reason, o.result.Repeat)
	return exit.Code(verdict.ExitUnknown)
}

func (o *options) many(ctx context.Context, stdout, progress io.Writer) error {
	first, err := sim.Seed(o.seed)
	if err != nil {
		return exit.Usage("--seed: %w", err)
	}

	statistics := stdout
	if o.brief {
		statistics = io.Discard
		progress = io.Discard
	}

	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	count := o.seeds
	if o.within > 0 {
		count = math.MaxInt
	}

	t := simTotals{began: time.Now(), marks: map[string]bool{}}
	for r, err := range runSeeds(ctx, first, count, sim.Options{SkipMarks: o.brief && !o.marks}) {
		seed := first + uint64(t.seeds)
		how := fmt.Sprintf("--seed %d", seed)
		if err != nil {
			return o.unfinished(err, how, stdout)
		}

		t.add(r)
		o.result.Seeds = t.seeds
		o.result.Traces += r.TraceHash
		o.result.Operations += r.Calls
		o.result.Faults = t.faultCount()
		o.result.PowerCuts = t.faults[sim.Crash] + t.faults[sim.CrashAll] // the other types wait for a moment that may not come

		if r.Failure != nil {
			o.result.Verdict = chaos.Fail
			o.result.Check = r.Failure.Check
			o.result.Reason = fmt.Sprintf("seed %d: %s", seed, r.Failure.Message)
			t.line(statistics)
			return o.one(r.Plan, how, &r, stdout)
		}
		if now := time.Now(); now.Sub(t.printed) >= time.Second {
			t.printed = now
			t.line(progress)
		}
		if o.within > 0 && time.Since(t.began) >= o.within {
			break
		}
	}

	t.line(statistics)
	fmt.Fprintf(statistics, "faults: %v\n", t.faults)
	if ctx.Err() != nil {
		return exit.With(verdict.ExitInterrupted, errors.New("interrupted; all completed seeds passed"))
	}
	return t.judgeMarks(o, stdout)
}

type simTotals struct {
	began, printed time.Time
	seeds          int
	messages       uint64
	virtual        time.Duration
	faults         sim.FaultCounts
	marks          map[string]bool
}

func (t *simTotals) add(r sim.Result) {
	t.seeds++
	t.messages += r.Messages
	t.virtual += r.Virtual
	t.faults.Add(r.Faults)
	maps.Copy(t.marks, r.Marks)
}

func (t *simTotals) faultCount() (count int) {
	for _, n := range t.faults {
		count += n
	}
	return count
}

func (t *simTotals) line(to io.Writer) {
	s := time.Since(t.began).Seconds()
	fmt.Fprintf(to, "%s in %.0f s: %.1f seeds/s, %.0f virtual seconds/s, %.0f messages/s, %d of %d marks, %s (%s)\n",
		humanize.Count(t.seeds, "seed"), s, float64(t.seeds)/s, t.virtual.Seconds()/s, float64(t.messages)/s,
		len(t.marks), len(sim.AllMarks),
		humanize.Count(t.faultCount(), "fault"), t.faults.Most(4))
}

// judgeMarks prints the rare events (marks) that did not occur with any seed, and the verdict. If an event did not occur and the user
// has set --marks, the verdict is UNKNOWN.
func (t *simTotals) judgeMarks(o *options, stdout io.Writer) error {
	var never []string
	for _, m := range sim.AllMarks {
		if !t.marks[m] {
			never = append(never, m)
		}
	}
	if len(never) > 0 && (o.marks || !o.brief) {
		fmt.Fprintf(stdout, "not covered: %s\n", strings.Join(never, ", "))
		if o.marks {
			fmt.Fprintln(stdout, "UNKNOWN: some rare events never occurred, so the simulator did not test them")
			return exit.Code(verdict.ExitUnknown)
		}
	}

	o.result.Verdict = chaos.Pass
	o.result.Reason = fmt.Sprintf("no violation found in %s, with at least %s",
		humanize.Count(t.seeds, "simulated cluster"), humanize.Count(o.result.PowerCuts, "power cut"))
	o.printPass(stdout)
	return nil
}

// printPass prints the verdict PASS, except in a raftlab with a planted bug. There the parent process prints it, after checking that the
// bug has run.
func (o *options) printPass(stdout io.Writer) {
	switch {
	case os.Getenv(simCommandVariable) != "":
	case o.brief && o.result.Reason != "":
		console.New(stdout).Result(chaos.Pass, o.result.Reason)
	default:
		fmt.Fprintln(stdout, "PASS")
	}
}
