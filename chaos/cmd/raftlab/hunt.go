package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"raftlab/chaos"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/apphunt"
	"raftlab/chaos/internal/hunt/clusterhunt"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/observe/overload"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/host/ownname"
	"raftlab/internal/host/scratch"
	"raftlab/internal/text/mask"
)

// huntOptions are the flags of `raftlab hunt`.
type huntOptions struct {
	hunt.Hunt
	request  launch.Request // of each run, without its schedule
	given    []*pflag.Flag  // the user's flags of `raftlab run`, for the commands that the summary prints, and for those of pods
	faults   string
	lasts    time.Duration
	seedText string
	out      string
	dryRun   bool

	until     string
	knownFile string
	huntParts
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

func huntCommand(stdout io.Writer) *cobra.Command {
	var h huntOptions
	own := h.register()
	flags := launch.NewFlags()
	c := &cobra.Command{
		Use:   "hunt [FOLDER]",
		Short: "Search for bugs across many runs with different faults",
		Long: `Hunt for bugs in the compose project in FOLDER (default: raftd). FOLDER is short for --system FOLDER, and FOLDER:NAME selects a variant.

A cluster hunt starts with a list of scenarios, such as Figure 8 of the Raft paper. A scenario passes only if the lab verified that its
situation occurred. The hunt also injects random faults and faults at disk calls, and it reproduces and shrinks every failed run.
Flags such as --clients or --workload fix that value for all runs.

An application hunt works through a list of faults, and retries each failure on its own in a fresh copy. It can pass only after the first
pass, which kills each service and resets each connection unless you exclude them. It stops when the list is done or after ten minutes, and
resumes from earlier hunts in --out.

When it ends or is interrupted, a hunt writes summary.md, junit.xml and known.yml: what it found and how to reproduce it, what it tested,
and what it did not cover. The exit code is 1 if there is a finding.`,
		Example: `  raftlab hunt .                                  # an application
  raftlab hunt . --until list                     # a cluster, after raftlab init
  raftlab hunt --mutant local-read --until-fail   # raftd with a planted bug`,
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs),
		PreRunE:           func(c *cobra.Command, args []string) error { return chooseSystem(stdout, c.Flags(), args) },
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
		sayThatClusterIsUntested(stdout, p)
		sayWhatIsPromisedAgain(stdout, p)
		return h.do(stdout, p)
	}

	c.SetHelpFunc(func(c *cobra.Command, _ []string) { printHelp(c, sections...) })
	completeFlags(c, map[string]cobra.CompletionFunc{
		"backend": words(launch.BackendNames()...), "system": words(launch.SystemNames()...),
		"workload": words(launch.WorkloadNames()...), "mutant": mutantWords,
	})
	return c
}

func (h *huntOptions) register() *pflag.FlagSet {
	s := pflag.NewFlagSet("raftlab hunt", pflag.ContinueOnError)
	s.SortFlags = false
	s.DurationVar(&h.lasts, "for", 10*time.Minute, "time limit for the hunt, including builds and reruns")
	s.StringVar(&h.until, "until", "",
		"stop after the list, or after an application's first-pass; the hunt cannot pass if a budget runs out first "+
			"(default for an application: list, unless --for is given)")
	s.StringVar(&h.knownFile, "known", "", "`file` of accepted findings that don't fail the hunt, such as an earlier hunt's known.yml")
	s.StringVar(&h.faults, "faults", "",
		"inject only these faults or fault types, such as 'kill,partition,pause leader' (default: all that apply)")
	s.BoolVar(&h.UntilFail, "until-fail", false, "stop once the first finding is confirmed and shrunk")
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
	h.huntParts.register(s)
	return s
}

// plan checks the flags of the runs and the hunt's own flags, and returns a run without faults.
func (h *huntOptions) plan(run launch.Flags, own *pflag.FlagSet) (*launch.Plan, error) {
	if strings.Contains(run.System, ",") {
		return nil, usage("hunt takes a single --system")
	}

	run.Scenario = "no-faults"
	run.Reused = true
	p, err := run.Plan()
	if err != nil {
		return nil, err
	}
	if err := p.SetHuntFields(own); err != nil {
		return nil, err
	}

	h.request = p.Asked
	h.Seed = rand.Uint64N(1_000_000)
	if h.seedText != "" {
		if h.Seed, err = strconv.ParseUint(h.seedText, 10, 62); err != nil {
			return nil, usage("--seed %q is not an integer from 0 to 2^62-1", h.seedText)
		}
	}

	err = within("for", h.lasts, 10*time.Second, 30*24*time.Hour)
	if own.Changed("count") {
		err = cmp.Or(err, within("count", h.Runs, 1, seedsMax))
	}
	if own.Changed("cpu") {
		err = cmp.Or(err, within("cpu", h.CPU, time.Second, 30*24*time.Hour))
	}
	if own.Changed("cpu") && !p.Virtual() {
		return nil, usage("--cpu needs --backend virtual, because the lab cannot measure the nodes' CPU time on other backends")
	}
	if own.Changed("parallel") {
		err = cmp.Or(err, within("parallel", h.Parallel, 1, launch.CountMax))
	}
	err = cmp.Or(err, h.planList(p, own))

	if h.toleratesFailures(p) {
		h.request.KeepGoing = true
	}
	return p, p.NameHuntField(err)
}

func (h *huntOptions) do(stdout io.Writer, p *launch.Plan) error {
	began := time.Now()
	h.Deadline = began.Add(h.lasts)
	space, err := p.Space(nil, h.faults) // finds mistakes before anything is built
	if err != nil {
		return p.NameHuntField(err)
	}

	ctx, stop := interruptible()
	defer stop()
	if h.dryRun {
		return h.print(ctx, stdout, p, space)
	}

	h.Command = h.command
	if h.part >= 0 {
		return h.runPart(ctx)
	}

	if h.Dir, err = h.makeDir(began); err != nil {
		return err
	}
	fmt.Fprintf(stdout, "hunt    %s  seed=%d  %s  in %s\n", p.Subject(), h.Seed, h.length(), h.Dir)
	h.Unseen = space.List
	if p.Application() {
		for _, line := range p.Outline(ctx) {
			fmt.Fprintf(stdout, "plan    %s\n", line)
		}
	}

	var hunted summary.Summary
	if h.image != "" {
		hunted, err = h.inParts(ctx, stdout, p)
	} else {
		hunted, err = h.here(ctx, stdout, p)
	}
	if hunted.Verdict == "" && ctx.Err() != nil {
		return exit{verdict.ExitInterrupted, errors.New("interrupted before the first result")}
	} else if hunted.Verdict == "" {
		return err
	}

	hunted.Again = h.again()
	return concludeHunt(stdout, hunted, h.Dir, err)
}

// again returns the command that continues this hunt, without a budget.
func (h *huntOptions) again() string {
	words := append([]string{"hunt"}, h.givenWords()...)
	if h.knownFile != "" {
		words = append(words, "--known", h.knownFile)
	}
	if h.faults != "" {
		words = append(words, "--faults", h.faults)
	}
	if h.Shard.Count > 0 {
		words = append(words, "--shard", h.Shard.String())
	}
	if h.out != "runs" {
		words = append(words, "--out", h.out)
	}
	return labCommand(words)
}

// concludeHunt prints the end of a hunt, and returns its exit code. `err` says what is missing in its folder.
func concludeHunt(stdout io.Writer, hunted summary.Summary, dir string, err error) error {
	if os.Getenv("GITHUB_ACTIONS") == "true" {
		humanize.Annotate(stdout, hunted.Annotations())
	}
	hunted.Print(stdout, dir)
	return exit{hunted.ExitCode(), err}
}

// makeDir creates the directory of the hunt, and lets the link latest-hunt point to it.
func (h *huntOptions) makeDir(began time.Time) (string, error) {
	dir, err := harness.CreateRunDir(h.out, "hunt", int64(h.Seed), began)
	if err != nil {
		return "", usage("--out: %w", err)
	}

	latest := filepath.Join(h.out, "latest-hunt")
	info, err := os.Lstat(latest)
	if err == nil && info.IsDir() { // an archive has turned the link into a copy, which may be the only one
		if err := os.Rename(latest, dir.Dir()+"-before"); err != nil {
			return "", err
		}
	}

	fresh := dir.Dir() + ".link"
	if err := os.Symlink(filepath.Base(dir.Dir()), fresh); err != nil {
		return "", err
	}
	return dir.Dir(), os.Rename(fresh, latest)
}

// here executes the hunt on this machine.
func (h *huntOptions) here(ctx context.Context, stdout io.Writer, p *launch.Plan) (summary.Summary, error) {
	built, err := scratch.Make()
	if err != nil {
		return summary.Summary{}, err
	}
	defer built.Close()

	terminal := newConsole(stdout)
	defer terminal.end()
	h.Say = terminal.line
	if services := p.ImageServices(); len(services) > 0 {
		h.Say("Docker builds or pulls the images for " + humanize.List(services) + " first; this can take minutes the first time")
	}
	if p.Application() || p.Folder() != nil {
		h.Folder = fixedSystem(p)
	}
	h.ReplayFlags = p.ReplayFlags()
	h.Earlier = h.earlierHunts()
	h.Functions = strings.Fields(strings.ReplaceAll(p.Functions, ",", " "))

	if p.Application() {
		gauge := apphunt.StartGauge(os.DirFS("/"))
		defer gauge.Stop()
		h.Busy = gauge.Busy
		if h.Parallel == 0 {
			h.Room = func() (int, string) { return gauge.Copies(usualParallel(p), runtime.GOMAXPROCS(0), !p.Virtual()) }
		}
		if terminal.live {
			h.Status = terminal.overwrite
		}
	}
	h.Parallel = cmp.Or(h.Parallel, usualParallel(p))

	h.Overloaded = overload.Now
	if p.Cover {
		h.Packages = p.GoPackages
	}

	variables := func(within time.Duration) []string {
		return []string{launch.BuiltVariable + "=" + built.Path(), child.FaultsVariable + "=" + within.String(), handOver(p)}
	}
	pool := newPool(variables(0)...) // in virtual time, the schedule has the limit
	defer pool.Close()

	if p.Folder() != nil {
		h.Pack = packer(ctx, p, h.out)
	}
	keepPrograms := sync.OnceFunc(func() {
		if err := launch.KeepPrograms(built.Path(), h.Dir); err != nil {
			h.Say("could not keep the binaries: " + oneLine(err))
		}
	})

	first := true
	executeAs := func(ctx context.Context, model, file, out string, within time.Duration) (r verdict.Result, err error) {
		request := h.request
		request.Model = model
		request.Scenario = ""
		request.Seed = ""
		request.ScheduleFile = file
		request.Out = out
		if p.Application() {
			h.giveBaseline(&request)
		}

		fresh := freshChild(variables(within)...)
		switch {
		case first || !p.Virtual(): // the first run compiles, on all cores
			r, err = inChild(ctx, request, fresh)
		case p.Application():
			child.OnOneCore(func() { r, err = inChild(ctx, request, fresh) })
		default:
			r, err = inChild(ctx, request, pool.Run)
		}

		if r.Verdict == chaos.Fail && !p.Application() {
			keepPrograms()
		}
		if first && r.Dir != "" && r.Verdict != chaos.Pass && !r.Interrupted { // the nodes may have the wrong arguments
			for _, line := range p.CommandLines() {
				h.Say("node    " + line)
			}
			if p.Virtual() && p.Application() {
				h.Say("virtual time may be the cause; if the project works in containers, hunt without --backend virtual")
			}
		}
		return r, err
	}

	h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
		return executeAs(ctx, h.request.Model, file, out, within)
	}
	h.Guided = func(ctx context.Context, file, out string, guide application.Guide) (verdict.Result, error) {
		return h.Execute(child.Answering(ctx, guide), file, out, 0)
	}
	if h.request.Model == "" {
		h.ExecuteAs = executeAs
	}
	if p.Virtual() {
		h.ExecuteUntil = func(ctx context.Context, stopAt time.Duration, file, out string) (verdict.Result, error) {
			request := h.request
			request.Scenario = ""
			request.Seed = ""
			request.ScheduleFile = file
			request.Out = out
			request.StopAt = stopAt
			return inChild(ctx, request, pool.Run)
		}
		h.Replay = func(ctx context.Context, run, out string) (verdict.Result, error) {
			if err := p.OrdinaryCopy(ctx); err != nil {
				return verdict.Result{}, err
			}
			return replayOrdinary(ctx, run, out, freshChild(handOver(p)))
		}
	}

	h.SpaceAfter = func(calm verdict.Result) (*swarm.Space, string, error) {
		p, err := launch.Resolve(h.request) // again, because the first run has built what the questions to the backend may need
		if err != nil {
			return nil, "", err
		}
		first = false

		space, err := p.Space(&calm, h.faults)
		if err != nil {
			return nil, "", err
		}
		exclusive, err := p.Exclusive(ctx)
		return space, exclusive, errors.Join(err, launch.MarkPrepared(built.Path()))
	}

	if p.Application() {
		return apphunt.Run(ctx, h.Hunt)
	}
	return clusterhunt.Run(ctx, h.Hunt)
}

// usualParallel returns the number of runs at a time that the cores allow. In real time, a run mostly waits for elections and timeouts.
func usualParallel(p *launch.Plan) int {
	cores := runtime.GOMAXPROCS(0)
	if p.Virtual() {
		return cores
	}
	return cores + (cores+1)/2
}

// replayOrdinary repeats a run from virtual time once, with ordinary builds.
func replayOrdinary(ctx context.Context, run, out string, runner childRunner) (verdict.Result, error) {
	f, err := readFormer(run)
	if err == nil {
		err = f.vary(true, "", "")
	}
	if err != nil {
		return verdict.Result{}, err
	}
	return inChild(ctx, f.request(filepath.Join(run, chaos.ExecutedFile), f.settings.Nodes, f.settings.Clients, out), runner)
}

// givenWords returns the user's flags of `raftlab run`, except some.
func (h *huntOptions) givenWords(except ...string) (words []string) {
	for _, f := range h.given {
		if !slices.Contains(except, f.Name) {
			words = append(words, launch.FlagWords(f)...)
		}
	}
	if h.image != "" && h.request.Backend == "auto" { // a pod has no Docker, and the command that repeats a finding must do the same
		words = append(words, "--backend", "process")
	}
	return words
}

// command implements hunt.Hunt.Command.
func (h *huntOptions) command(file string) string {
	var needless []string
	text, _ := os.ReadFile(file) // the command reports a missing file
	if s, err := schedule.ParseSchedule(bytes.NewReader(text)); err == nil && !s.Upgrades() {
		needless = []string{"binary-old", "image-old"} // raftlab run would refuse them
	}
	words := []string{"run", "--schedule", file}
	if baseline := h.baselineFile(); baseline != "" && h.request.Backend == "virtual" { // the seed repeats only with the same start
		words = append(words, "--baseline", baseline)
		needless = append(needless, "baseline")
	}

	return labCommand(slices.Concat(words, h.givenWords(needless...)))
}

// labCommand returns a command of this program for a shell.
func labCommand(arguments []string) string {
	words := []string{ownname.Command()}
	for _, argument := range arguments {
		words = append(words, humanize.Quoted(mask.Text(argument)))
	}
	return strings.Join(words, " ")
}
