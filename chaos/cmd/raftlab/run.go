package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/retest"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/page/report"
	"raftlab/harness"
	"raftlab/internal/host/ownname"
)

func runCommand(stdout io.Writer) *cobra.Command {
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
		ValidArgsFunction: scenarioWords,
		RunE: func(c *cobra.Command, args []string) error {
			if *suite != "" && len(args) > 0 {
				return usage("specify either --suite or scenarios, not both")
			}
			if *suite != "" {
				return runSuite(stdout, flags, *suite, *simSeeds)
			}
			if len(args) > 0 && namesFolder(args[0]) {
				if err := useFolder(c.Flags(), args[0]); err != nil {
					return err
				}
				args = args[1:]
			}
			return runScenarios(stdout, flags, args, *simSeeds)
		},
	}

	c.Flags().AddFlagSet(flags.Set)
	c.Flags().AddFlagSet(simulator.Flags)
	c.SetHelpFunc(func(c *cobra.Command, _ []string) { printHelp(c, append(flags.Sections, simulator)...) })
	completeFlags(c, map[string]cobra.CompletionFunc{
		"backend": words(launch.BackendNames()...), "system": words(launch.SystemNames()...),
		"workload": words(launch.WorkloadNames()...), "mutant": mutantWords,
	})
	return c
}

// runScenarios executes `raftlab run`. It first makes the plans of all runs, and starts no run if it finds an error.
func runScenarios(stdout io.Writer, f *launch.Flags, scenarios []string, simSeeds int) error {
	hasFile := f.ScheduleFile != ""
	hasFaults := f.Faults != ""
	besideScenarios := (hasFile || hasFaults) && len(scenarios) > 0
	if besideScenarios || hasFile && hasFaults {
		return usage("specify only one of scenarios, --schedule and --faults")
	}
	for _, name := range scenarios {
		if launch.IsPath(name) {
			return usage("%q is a path, not a scenario; put one project directory before the scenarios, or pass a schedule with --schedule", name)
		}
	}

	if !slices.ContainsFunc(systemFlags, f.Set.Changed) {
		sayThatRaftdIsTested(stdout, "run")
	}

	plans, err := planMatrix(*f, scenarios)
	if err == nil && simSeeds != 0 {
		err = cmp.Or(within("sim-seeds", simSeeds, 0, seedsMax), checkSimulated(plans))
	}
	if err != nil {
		return err
	}
	if f.UntilFail && f.Count == 1 && len(plans) == 1 && simSeeds == 0 {
		return usage("--until-fail needs --count, or several scenarios or systems")
	}
	sayThatClusterIsUntested(stdout, plans[0])
	if f.DryRun {
		return printPlans(stdout, f.Out, plans)
	}

	if hasFile && slices.ContainsFunc(plans, func(p *launch.Plan) bool { return retest.HasNumbers(p.Schedule) }) {
		fmt.Fprintln(stdout, "note    a schedule hits only the numbered calls; "+ownname.Command()+" replay also tests a fix at the other calls")
	}
	for _, p := range plans {
		p.KeepsFailure = p.Folder() != nil || p.Go != "" // the system is the user's
	}

	ctx, stop := interruptible()
	defer stop()
	requests := requestsOf(plans, f.Count, seedingOf(f.Seed))
	if simSeeds > 0 {
		requests = append(requests, batch.Simulator(plans[0], simSeeds))
	}
	if len(requests) > 1 {
		return runBatch(ctx, stdout, requests, f)
	}

	result, err := executeSeeds(ctx, stdout, plans[0])
	if err != nil {
		return err
	}
	if result.Verdict == chaos.Pass && plans[0].Folder() != nil {
		fmt.Fprintf(stdout, "next    %s\n", huntAfter(f))
	}
	return exit{code: result.ExitCode}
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
		if err := printCopy(context.Background(), stdout, "# ", p); err != nil {
			return err
		}
		p.Print(stdout)
	}
	return nil
}

// huntAfter returns the command that hunts in the system of a run, with the flags that say how it starts and what it promises.
func huntAfter(f *launch.Flags) string {
	ofHunt := new(huntOptions).register() // these mean something else in a run
	words := []string{"hunt"}
	f.Set.VisitAll(func(flag *pflag.Flag) {
		if flag.Changed && ofHunt.Lookup(flag.Name) == nil && flag.Name != "schedule" && flag.Name != "baseline" {
			words = append(words, launch.FlagWords(flag)...)
		}
	})
	return labCommand(words)
}

const secondInterruptAfter = time.Second

// interruptible returns a context that ends with the first interrupt, so that the run can heal its faults and clean up. The
// second interrupt ends the program at once. Two interrupts within a second count as one, because timeout(1) sends the signal
// twice.
func interruptible() (context.Context, context.CancelFunc) {
	interrupts := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // under nohup, the run outlives its terminal
		interrupts = append(interrupts, syscall.SIGHUP)
		// Both the shell and the kernel report a closed terminal, so a second SIGHUP must not end the cleanup.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), interrupts...)
	// Catch SIGPIPE. Otherwise, `raftlab run | head` would end raftlab before it heals its faults.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	context.AfterFunc(ctx, func() { time.AfterFunc(secondInterruptAfter, stop) })
	return ctx, stop
}

// execute builds and runs one test, prints the result and writes the report. If the cluster does not start, execute returns an error.
// Each function in `changes` may change the test before it starts.
func execute(ctx context.Context, stdout io.Writer, p *launch.Plan,
	changes ...func(*chaos.Test) error) (result chaos.Result, err error) {
	if p.AsJob() {
		return executeAsJob(ctx, stdout, p)
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	test, cleanup, err := p.Build(ctx, stdout, cancel)
	if err != nil {
		return result, err
	}
	defer cleanup()

	c := newConsole(stdout)
	defer c.end()
	test.Say = c.line
	test.Progress = c.status
	for _, change := range changes {
		if err := change(&test); err != nil {
			return result, err
		}
	}

	fmt.Fprintln(stdout, p.Title())
	if about := batch.Of(p).Does; p.Listed && about != "" {
		fmt.Fprint(stdout, "about   ", paragraph(about)[len(indent):])
	}
	for _, text := range p.Intent() {
		fmt.Fprint(stdout, "plan    ", paragraph(text)[len(indent):])
	}
	for _, what := range p.Unsupported {
		fmt.Fprintf(stdout, "        unsupported: %s\n", what)
	}
	if err := printCopy(ctx, stdout, indent, p); err != nil {
		return result, err
	}

	result, err = p.Run(ctx, test)
	c.end()
	if err != nil && result.Verdict == chaos.Environment { // there are no results to print, for example because the cluster did not start
		if result.Dir != "" && !errors.Is(err, errCorrected) {
			conclude(stdout, p, test.Dir, nil)
		}
		return result, exit{result.ExitCode, err}
	}

	if !p.Reused || p.Listed {
		printStory(stdout, result, failure.Of(result))
	}
	for _, line := range result.Lines() {
		fmt.Fprintln(stdout, line)
	}
	c.result(result.Verdict, result.Reason)
	if err != nil && slices.ContainsFunc(result.Checks, hasBrokenOff) { // the report has this error, and lacks nothing
		fmt.Fprint(stdout, paragraph(oneLine(err)))
		err = nil
	}
	printRemarks(stdout, result.Remarks())
	for _, text := range clientProblems(p.Client, result) {
		fmt.Fprint(stdout, "client  ", paragraph(text)[len(indent):])
	}
	if p.Virtual() && result.Verdict == chaos.Fail && !p.Reused && !result.Interrupted {
		fmt.Fprint(stdout, "again   ", paragraph(p.Repeats(ctx, result, changes...))[len(indent):])
		fmt.Fprintf(stdout, "not covered: the same run in real time; %s\n", howToTryOrdinary(p, result.Dir))
	}
	if p.KeepsFailure && result.Verdict == chaos.Fail && !result.Interrupted {
		keepFailure(ctx, stdout, p, result)
	}
	conclude(stdout, p, test.Dir, err)
	isOwnRun := !p.Listed && !p.Reused && !child.InHunt() && os.Getenv(launch.AgainVariable) == ""
	if isOwnRun && result.Verdict == chaos.Fail {
		fmt.Fprintln(stdout, "try fix "+fixCommand(p, result.Dir))
	}
	return result, nil
}

func hasBrokenOff(c chaos.Check) bool {
	return c.Name == checklist.Run && c.Verdict == chaos.Environment
}

// howToTryOrdinary returns the command, or why raftlab would refuse it.
func howToTryOrdinary(p *launch.Plan, dir string) string {
	if _, err := p.Settings.Ordinary(); err != nil {
		return oneLine(err)
	}
	return "try " + replayOf(dir) + " --ordinary --count 5"
}

// printCopy says what the private copy of a project contains.
func printCopy(ctx context.Context, stdout io.Writer, prefix string, p *launch.Plan) error {
	plan, err := p.Copy(ctx)
	for _, line := range plan.Lines() {
		fmt.Fprintln(stdout, prefix+line)
	}
	return err
}

// clientProblems describes signs of defects in the client program.
func clientProblems(client string, result chaos.Result) (texts []string) {
	if client == "" {
		return nil
	}
	if result.Verdict == chaos.Fail && report.BlamesFailure(result.Linearizable) {
		texts = append(texts, report.FailureHint)
	}
	return texts
}

// conclude prints the path of the report, and the command that repeats the run. It omits a report without logs of nodes, which
// contains only the error that raftlab prints anyway. It omits the command if no client has started and no node has failed.
func conclude(stdout io.Writer, p *launch.Plan, dir *harness.RunDir, reported error) {
	exists := func(name string) bool {
		_, err := os.Stat(dir.Path(name))
		return err == nil
	}

	if os.Getenv(launch.AgainVariable) != "" {
		reported = errors.Join(reported, send(stdout, dir))
	} else {
		if exists(report.FileName) && exists("nodes") {
			fmt.Fprintf(stdout, "report  %s\n", dir.Path(report.FileName))
		}
		isRepeatable := exists(harness.HistoryFile) || exists(chaos.ExecutedFile)
		if isRepeatable && !child.InHunt() { // a hunt has its own command, and this one reads the project again
			fmt.Fprintf(stdout, "repeat  %s\n", p.Command())
		}
	}
	if reported != nil {
		fmt.Fprintf(stdout, "        the report is incomplete: %s\n", oneLine(reported))
	}
	if !p.Listed { // the output of such a run goes to a file, so its batch prints the annotations
		annotate(stdout, dir.Dir())
	}
}

// annotate prints the failed checks of a run as annotations, if this is a job of GitHub Actions.
func annotate(stdout io.Writer, dir string) {
	if os.Getenv("GITHUB_ACTIONS") != "true" {
		return
	}
	r, err := report.Read(dir)
	if err != nil {
		fmt.Fprintf(stdout, "        cannot print annotations for GitHub: %s\n", oneLine(err))
		return
	}
	humanize.Annotate(stdout, r.Annotations())
}
