package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"raftlab/chaos"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
)

// planMatrix returns a plan for each scenario on each system. All have the seed of the first.
func planMatrix(f launch.Flags, scenarios []string) ([]*launch.Plan, error) {
	systems := strings.Split(f.System, ",")
	if len(systems) > 1 && cmp.Or(f.Image, f.Binary, f.OldImage, f.OldBinary, f.Mutant, f.Compose, f.Project) != "" {
		return nil, usage("--system %s lists several systems, "+
			"so --image, --binary, --image-old, --binary-old, --mutant and --compose are not possible", f.System)
	}
	if isFolder(f.ScheduleFile) {
		return planFolder(f)
	}
	if len(scenarios) == 0 {
		scenarios = []string{""} // see Flags.Plan
	}

	f.Reused = len(scenarios) > 1
	var plans []*launch.Plan
	for _, f.Scenario = range scenarios {
		for _, f.System = range systems {
			p, err := f.Plan()
			if err != nil {
				return nil, err
			}
			plans = append(plans, p)
			if p.Schedule.Seeds == 0 { // --seed would select a single run of a saved schedule
				f.Seed = fmt.Sprint(p.Schedule.Seed)
			}
		}
	}
	return plans, nil
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// planFolder returns the plans for each schedule in the folder that --schedule names. Each keeps its seed, and has the name of its file.
func planFolder(f launch.Flags) (plans []*launch.Plan, _ error) {
	dir := f.ScheduleFile
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, usage("--schedule: %w", err)
	}

	for _, file := range files {
		extension := filepath.Ext(file.Name())
		f.ScheduleFile = filepath.Join(dir, file.Name())
		if !strings.EqualFold(extension, ".txt") || strings.HasPrefix(file.Name(), ".") || isFolder(f.ScheduleFile) {
			continue
		}

		ofFile, err := planMatrix(f, nil)
		if err != nil {
			return nil, err
		}
		for _, p := range ofFile {
			p.Scenario = strings.TrimSuffix(file.Name(), extension)
		}
		plans = append(plans, ofFile...)
	}

	if len(plans) == 0 {
		return nil, usage("--schedule: the folder %s has no file *.txt; a hunt writes one for each finding into its folder findings", dir)
	}
	return plans, nil
}

// outcome is a row of the table.
type outcome struct {
	scenario, system string
	about            string // what the scenario does
	chaos.Result
	simulated *simResult // nil unless this is the row of the simulator
}

// notRun returns the row of a run before its start. It keeps an interrupted table from saying PASS.
func notRun(scenario string, p *launch.Plan) outcome {
	o := outcome{scenario: scenario, system: p.Subject()}
	o.Verdict = chaos.Unknown
	o.Reason = "not run"
	o.Seed = p.Schedule.Seed
	o.Options = map[string]any{"mutant": p.Mutant}
	return o
}

// aboutScenario says what a run does. It is empty for a schedule of the user.
func aboutScenario(p *launch.Plan) string {
	if p.ScheduleFile != "" || p.Faults != "" || p.Application() {
		return ""
	}
	scenario, _ := scenarios.Named(p.Scenario)
	return scenario.Does
}

// runMatrix executes the runs, up to --parallel at the same time, then the simulator, and prints a table. A run that cannot start
// has the verdict ENVIRONMENT. After an interrupt or a wrong option, no further run starts.
func runMatrix(ctx context.Context, stdout io.Writer, runs []*launch.Plan, parallel, simSeeds int) error {
	removePages(runs[0].Out)
	all := make([]outcome, len(runs))
	ordered := newOrderedOutput(stdout, len(runs))
	var hasResult atomic.Bool
	var running errgroup.Group
	running.SetLimit(parallel)
	further, end := context.WithCancel(ctx)
	defer end()

	for i, p := range runs {
		all[i] = notRun(p.Scenario, p)
		all[i].about = aboutScenario(p)
		running.Go(func() error {
			defer ordered.end(i)
			if further.Err() != nil {
				return nil
			}
			out := stdout // with --parallel 1, write directly to stdout, because the status line of a run needs a terminal
			if parallel > 1 {
				out = ordered.writer(i)
			}
			p.Listed = true
			result, err := executeSeeds(ctx, out, p)
			if exitFor(err).code == verdict.ExitUsage {
				end()
				return err
			}
			if err != nil && result.Dir == "" {
				result.Verdict = chaos.Environment
				result.Reason = oneLine(err)
			}
			if err != nil {
				newConsole(out).result(result.Verdict, result.Reason)
			}
			result.Seed = cmp.Or(result.Seed, p.Schedule.Seed)
			all[i].Result = result
			hasResult.Store(true)
			fmt.Fprintln(out)
			return nil
		})
	}

	wrong := running.Wait()
	if wrong != nil && !hasResult.Load() {
		return wrong
	}
	if simSeeds > 0 { // only now, because it would take the CPU from real nodes
		all = append(all, simulate(further, stdout, runs[0], simSeeds))
	}

	worst := chaos.Nothing
	for _, o := range all {
		worst = verdict.Worst(worst, o.Verdict)
	}
	if err := printMatrix(stdout, runs[0].Out, all); err != nil {
		return err
	}
	if wrong == nil && ctx.Err() == nil {
		concludeMatrix(stdout, worst, all)
	}

	if wrong != nil && worst == chaos.Fail {
		return exit{verdict.ExitFail, wrong}
	}
	return cmp.Or(wrong, ended(ctx, worst))
}

// ended returns the exit code of several runs. The parameter `worst` is their worst verdict. After an interrupt, the exit code is
// verdict.ExitInterrupted, unless a run failed.
func ended(ctx context.Context, worst chaos.Verdict) error {
	if ctx.Err() != nil && worst != chaos.Fail {
		return exit{code: verdict.ExitInterrupted}
	}
	return exit{code: verdict.ExitCode(worst)}
}

// repeat executes a plan up to `count` times, and prints to `stdout` how many of them failed. The output of each run goes to `report`.
// Each run has a new seed, unless the user has set one. After an interrupt, or if a run cannot start, no further run starts.
func repeat(ctx context.Context, stdout, report io.Writer, first *launch.Plan, count int, untilFail bool,
	changes ...func(*chaos.Test) error) error {
	worst := chaos.Nothing
	failed, tried := 0, 0
	var notStarted error
	for tried < count && ctx.Err() == nil && !(untilFail && failed > 0) {
		unbuilt := *first
		p := &unbuilt
		var result chaos.Result
		var err error
		if first.Seed == "" && tried > 0 {
			p, err = launch.Resolve(first.Request) // draws a new seed, unless the schedule file contains one
		}
		if err == nil {
			result, err = execute(ctx, report, p, changes...)
		}

		if err != nil && result.Dir == "" {
			notStarted = err
			break
		}

		tried++
		if result.Verdict == chaos.Fail {
			failed++
		}
		worst = verdict.Worst(worst, result.Verdict)
		fmt.Fprintf(stdout, "try %d of %d: %s  %s   %s\n", tried, count, result.Verdict, result.Reason, result.Dir)
		if p.Reused && failed == 1 {
			printStory(stdout, result.Dir, failure.Of(result))
		}
	}

	if notStarted != nil && tried == 0 {
		return notStarted
	}
	fmt.Fprintf(stdout, "failed %d of %s\n", failed, humanize.Count(tried, "try"))
	if notStarted != nil {
		return exit{exitFor(ended(ctx, verdict.Worst(worst, chaos.Environment))).code, notStarted}
	}
	return ended(ctx, worst)
}

// orderedOutput prints the output of several runs that execute at the same time, in the order of the runs. It prints the output of the
// first unfinished run at once, and keeps the output of a later run until all earlier runs have finished.
type orderedOutput struct {
	mu       sync.Mutex
	out      io.Writer
	first    int            // index of the first unfinished run
	kept     []bytes.Buffer // by run
	finished []bool         // by run
}

func newOrderedOutput(out io.Writer, runs int) *orderedOutput {
	return &orderedOutput{out: out, kept: make([]bytes.Buffer, runs), finished: make([]bool, runs)}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

func (o *orderedOutput) writer(run int) io.Writer {
	return writerFunc(func(b []byte) (int, error) {
		o.mu.Lock()
		defer o.mu.Unlock()
		if run > o.first {
			return o.kept[run].Write(b)
		}
		return o.out.Write(b)
	})
}

func (o *orderedOutput) end(run int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.finished[run] = true
	for o.first < len(o.finished) && o.finished[o.first] {
		o.first++
		if o.first < len(o.kept) {
			o.kept[o.first].WriteTo(o.out)
		}
	}
}
