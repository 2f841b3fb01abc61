package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"raftlab/chaos"
	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/swarm"
	"raftlab/chaos/verdict"
	"raftlab/harness"
	"raftlab/harness/scratch"
)

// huntOptions are the flags of `raftlab hunt`.
type huntOptions struct {
	hunt.Hunt
	run      []string // flags for each `raftlab run`
	faults   string
	lasts    time.Duration
	seedText string
	out      string
	dryRun   bool
	huntParts
}

func huntCommand(stdout io.Writer) *cobra.Command {
	var h huntOptions
	own, flags := h.register(), launch.NewFlags()
	c := &cobra.Command{
		Use:   "hunt",
		Short: "Search for bugs: try many different runs for a given time, and confirm, shrink and group the violations",
		Long: `Draws runs from all faults, workloads and loads that fit the system, and executes several at a time. It repeats and shrinks each
run that fails. In the end, or after an interrupt, it writes summary.md and junit.xml: what it found and how to repeat it, what it tried, and
what it could not try. The exit code is 1 if there is a finding. A flag such as --clients or --workload fixes this value for all runs.`,
		Example: `  raftlab hunt --system . --for 10m                      # your compose project, after raftlab init
  raftlab hunt --system . --not-promised durability      # no power cuts
  raftlab hunt --mutant local-read --until-fail          # try it: raftd with a planted bug`,
		Args: noWords,
	}
	c.Flags().AddFlagSet(own)
	sections := []launch.Section{{Title: "The search", Flags: own}}
	for _, s := range flags.Sections {
		kept := pflag.NewFlagSet(s.Title, pflag.ContinueOnError)
		kept.SortFlags = false
		s.Flags.VisitAll(func(f *pflag.Flag) {
			if own.Lookup(f.Name) == nil && f.Name != "schedule" {
				kept.AddFlag(f)
			}
		})
		c.Flags().AddFlagSet(kept)
		sections = append(sections, launch.Section{Title: s.Title, Flags: kept})
	}
	c.RunE = func(c *cobra.Command, _ []string) error {
		c.Flags().Visit(func(f *pflag.Flag) {
			if own.Lookup(f.Name) == nil {
				h.run = append(h.run, flagWords(f)...)
			}
		})
		return h.do(stdout, c.Flags())
	}
	c.SetHelpFunc(func(c *cobra.Command, _ []string) { printHelp(c, sections...) })
	completeFlags(c, map[string]cobra.CompletionFunc{
		"backend": words(launch.BackendNames()...), "system": words(launch.SystemNames()...), "workload": words(launch.WorkloadNames()...), "mutant": mutantWords,
	})
	return c
}

func flagWords(f *pflag.Flag) []string {
	if f.Value.Type() == "bool" {
		return []string{"--" + f.Name + "=" + f.Value.String()}
	}
	return []string{"--" + f.Name, f.Value.String()}
}

func (h *huntOptions) register() *pflag.FlagSet {
	s := pflag.NewFlagSet("raftlab hunt", pflag.ContinueOnError)
	s.SortFlags = false
	s.DurationVar(&h.lasts, "for", 10*time.Minute, "length of the hunt, with all builds and repetitions")
	s.StringVar(&h.faults, "faults", "", "draw only these types of faults, or these faults, for example 'crash,partition,pause leader' (default: all that fit)")
	s.BoolVar(&h.UntilFail, "until-fail", false, "end when the first finding is confirmed and shrunk")
	s.IntVar(&h.Runs, "count", 0, "end after this number of drawn runs (default: no limit)")
	s.IntVar(&h.Parallel, "parallel", 0, "number of runs at a time, or of pods with --kubernetes (default: depends on the cores)")
	s.StringVar(&h.seedText, "seed", "", "seed of the first run (default: a random number, which is printed)")
	s.StringVar(&h.out, "out", "runs", "directory in which the directory of the hunt is made")
	s.BoolVar(&h.dryRun, "dry-run", false, "print what would be tried, and the first --count schedules, without building or running anything")
	h.huntParts.register(s)
	return s
}

func (h *huntOptions) do(stdout io.Writer, flags *pflag.FlagSet) (err error) {
	began := time.Now()
	h.Deadline, h.Seed = began.Add(h.lasts), rand.Uint64N(1_000_000)
	if h.seedText != "" {
		if h.Seed, err = strconv.ParseUint(h.seedText, 10, 62); err != nil {
			return usage("--seed %q is not a whole number from 0 to 2^62-1", h.seedText)
		}
	}
	err = within("for", h.lasts, 10*time.Second, 30*24*time.Hour)
	if flags.Changed("count") {
		err = cmp.Or(err, within("count", h.Runs, 1, seedsMax))
	}
	if flags.Changed("parallel") {
		err = cmp.Or(err, within("parallel", h.Parallel, 1, launch.CountMax))
	}
	if err != nil {
		return err
	}
	p, err := h.plan()
	if err != nil {
		return err
	}
	space, err := p.Space(nil, h.faults) // finds mistakes before anything is built
	if err != nil {
		return err
	}
	if h.dryRun {
		printSpace(stdout, space, h.Seed, cmp.Or(h.Runs, 3))
		return nil
	}
	ctx, stop := interruptible()
	defer stop()
	h.Command = h.command
	if h.part >= 0 {
		return h.runPart(ctx, p)
	}
	if h.Dir, err = h.makeDir(began); err != nil {
		return err
	}
	fmt.Fprintf(stdout, "hunt    %s  seed=%d  for %v  in %s\n", p.Subject(), h.Seed, h.lasts, h.Dir)
	var summary hunt.Summary
	if h.image != "" {
		summary, err = h.inParts(ctx, stdout, p)
	} else {
		summary, err = h.here(ctx, stdout, p)
	}
	if summary.Verdict == "" && ctx.Err() != nil {
		return exit{chaos.ExitInterrupted, errors.New("interrupted before the first result")}
	} else if summary.Verdict == "" {
		return err
	}
	summary.Print(stdout, h.Dir)
	if os.Getenv("GITHUB_ACTIONS") == "true" {
		fmt.Fprintln(stdout, strings.Join(summary.Annotations(), "\n"))
	}
	return exit{summary.ExitCode(), err}
}

// plan returns a run without faults, with the flags of the user.
func (h *huntOptions) plan() (*launch.Plan, error) {
	f := launch.NewFlags()
	if err := f.Set.Parse(h.run); err != nil {
		return nil, err
	}
	if strings.Contains(f.System, ",") {
		return nil, usage("give one --system")
	}
	f.Scenario, f.Reused = "no-faults", true
	p, err := f.Plan()
	if err == nil && f.Set.Changed("clients") {
		h.Clients = p.Clients
	}
	return p, err
}

// makeDir creates the directory of the hunt, and lets the link latest-hunt point to it.
func (h *huntOptions) makeDir(began time.Time) (string, error) {
	dir, err := harness.CreateRunDir(h.out, "hunt", int64(h.Seed), began)
	if err != nil {
		return "", usage("--out: %w", err)
	}
	fresh := dir.Dir() + ".link"
	if err := os.Symlink(filepath.Base(dir.Dir()), fresh); err != nil {
		return "", err
	}
	return dir.Dir(), os.Rename(fresh, filepath.Join(h.out, "latest-hunt"))
}

// here executes the hunt on this machine.
func (h *huntOptions) here(ctx context.Context, stdout io.Writer, p *launch.Plan) (hunt.Summary, error) {
	built, err := scratch.Make()
	if err != nil {
		return hunt.Summary{}, err
	}
	defer built.Close()
	if h.Parallel == 0 {
		// In real time, a run waits for elections and timeouts most of the time.
		if h.Parallel = runtime.GOMAXPROCS(0); !p.Virtual() {
			h.Parallel += (h.Parallel + 1) / 2
		}
	}
	if h.Overloaded = hunt.Overloaded; p.Cover {
		h.Packages = p.GoPackages
	}
	h.Say = func(line string) { fmt.Fprintln(stdout, line) }
	place := func(do func()) { do() } // the first run compiles, on all cores
	h.Execute = func(ctx context.Context, file, out string, within time.Duration) (r verdict.Result, err error) {
		place(func() {
			r, err = inChild(ctx, append([]string{"run", "--schedule", file}, h.run...), out, launch.BuiltVariable+"="+built.Path(), child.FaultsVariable+"="+within.String())
		})
		return r, err
	}
	if p.Virtual() {
		h.Replay = func(ctx context.Context, run, out string) (verdict.Result, error) {
			if err := p.OrdinaryCopy(ctx); err != nil {
				return verdict.Result{}, err
			}
			return inChild(ctx, []string{"replay", run, "--ordinary"}, out)
		}
	}
	h.Space = func(calm verdict.Result) (*swarm.Space, string, error) {
		p, err := h.plan() // again, because the first run has built what the questions to the backend may need
		if err != nil {
			return nil, "", err
		}
		if p.Virtual() {
			place = child.OnOneCore
		}
		space, err := p.Space(&calm, h.faults)
		if err != nil {
			return nil, "", err
		}
		exclusive, err := p.Exclusive(ctx)
		return space, exclusive, errors.Join(err, launch.MarkPrepared(built.Path()))
	}
	return h.Run(ctx)
}

// inChild executes a command of raftlab that makes one run below `out`, and returns the result of this run.
func inChild(ctx context.Context, command []string, out string, variables ...string) (verdict.Result, error) {
	last, err := child.Run(ctx, append(command, "--out", out), variables...)
	if name, missing := os.Readlink(filepath.Join(out, "latest")); missing == nil {
		return verdict.ReadResult(filepath.Join(out, name))
	}
	code := chaos.ExitEnvironment
	if ended := (*exec.ExitError)(nil); errors.As(err, &ended) && ended.ExitCode() == chaos.ExitUsage {
		code = chaos.ExitUsage
	}
	if message, own := strings.CutPrefix(last, "raftlab: "); own {
		return verdict.Result{}, exit{code, errors.New(message)}
	}
	return verdict.Result{}, fmt.Errorf("the run ended without a verdict (%v): %s", err, last)
}

func (h *huntOptions) command(file string) string {
	words := slices.Concat(launch.CalledAs(os.Args[0]), []string{"run", "--schedule", file}, h.run)
	for i, word := range words {
		words[i] = launch.Quoted(word)
	}
	return strings.Join(words, " ")
}

func printSpace(stdout io.Writer, space *swarm.Space, seed uint64, runs int) {
	if space.Nameless {
		fmt.Fprintln(stdout, "# This assumes three nodes. A hunt learns the real ones from its first run.")
	}
	fmt.Fprintf(stdout, "# faults: %s\n# workloads: %s\n", humanize.List(space.Kinds()), humanize.List(space.Workloads))
	for _, gap := range space.Gaps {
		fmt.Fprintf(stdout, "# not tried: %s: %s\n", gap.What, gap.Why)
	}
	for n := range uint64(runs) {
		run := space.Draw(seed + n)
		fmt.Fprintf(stdout, "\n# %s\n%s", run.About, run.Schedule)
	}
}
