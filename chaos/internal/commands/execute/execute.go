// Package execute carries out one launch.Plan for a command, and prints what a user sees of a run: its title, its faults, its
// verdict, and the commands that repeat it.
//
//	result, err := execute.Run(ctx, stdout, plan)
//
// A FAIL is a result and no error. An error means that there is nothing to judge, for example because the nodes did not start.
//
// Start with [Run]. The other files execute it elsewhere or repeatedly: in a Kubernetes Job (job.go), in a child process
// (child.go), and with several seeds (seeds.go).
//
// A table is the list of results that a command with several runs prints, and a row is one run in it.
//
// Run builds the plan, which changes it; see launch.Plan.Build.
package execute

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/page/report"
	"raftlab/harness"
)

// Run builds and runs one test, prints the result and writes the report. It returns an error if the cluster doesn't start. Building changes
// p; see launch.Plan.Build. Each function in `changes` may change the test before it starts.
func Run(ctx context.Context, stdout io.Writer, p *launch.Plan,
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

	c := console.New(stdout)
	defer c.End()
	test.Say = c.Line
	test.Progress = c.Status
	for _, change := range changes {
		if err := change(&test); err != nil {
			return result, err
		}
	}

	fmt.Fprintln(stdout, p.Title())
	if about := batch.Of(p).Does; p.Listed && about != "" {
		console.PrintLabelled(stdout, "about", about)
	}
	for _, text := range p.Intent() {
		console.PrintLabelled(stdout, "plan", text)
	}
	for _, what := range p.Unsupported {
		fmt.Fprintf(stdout, "        unsupported: %s\n", what)
	}
	if err := PrintCopy(ctx, stdout, console.Indent, p); err != nil {
		return result, err
	}

	result, err = p.Run(ctx, test)
	c.End()
	if err != nil && result.Verdict == chaos.Environment { // there are no results to print, for example because the cluster did not start
		if result.Dir != "" && !errors.Is(err, ErrCorrected) {
			conclude(stdout, p, test.Dir, nil)
		}
		return result, exit.With(result.ExitCode, err)
	}

	if !p.Reused || p.Listed {
		console.PrintStory(stdout, result, failure.Of(result))
	}
	for _, line := range result.Lines() {
		fmt.Fprintln(stdout, line)
	}
	c.Result(result.Verdict, result.Reason)
	if err != nil && slices.ContainsFunc(result.Checks, hasBrokenOff) { // the report has this error, and lacks nothing
		fmt.Fprint(stdout, console.Paragraph(humanize.OneLine(err)))
		err = nil
	}
	console.PrintRemarks(stdout, result.Remarks())
	for _, text := range console.ClientProblems(p.Client, result) {
		console.PrintLabelled(stdout, "client", text)
	}
	if p.Virtual() && result.Verdict == chaos.Fail && !p.Reused && !result.Interrupted {
		console.PrintLabelled(stdout, "again", p.Repeats(ctx, result, changes...))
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

// howToTryOrdinary returns the command that repeats a run from virtual time with ordinary builds, or why raftlab would refuse that.
func howToTryOrdinary(p *launch.Plan, dir string) string {
	if _, err := p.Settings.Ordinary(); err != nil {
		return humanize.OneLine(err)
	}
	return "try " + ReplayOf(dir) + " --ordinary --count 5"
}

// PrintCopy says what the private copy of a project contains.
func PrintCopy(ctx context.Context, stdout io.Writer, prefix string, p *launch.Plan) error {
	plan, err := p.Copy(ctx)
	for _, line := range plan.Lines() {
		fmt.Fprintln(stdout, prefix+line)
	}
	return err
}

// conclude prints the path of the report, and the command that repeats the run. In a pod, it prints the run directory as an archive
// instead.
//
// It omits a report without node logs, which contains only the error that raftlab prints anyway. It omits the command if no client has
// started and no node has failed.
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
			fmt.Fprintf(stdout, "repeat  %s\n", p.Invocation().Command())
		}
	}
	if reported != nil {
		fmt.Fprintf(stdout, "        the report is incomplete: %s\n", humanize.OneLine(reported))
	}
	if !p.Listed { // the output of such a run goes to a file, so its batch prints the annotations
		Annotate(stdout, dir.Dir())
	}
}

// Annotate prints the failed checks of a run as annotations, if this is a job of GitHub Actions.
func Annotate(stdout io.Writer, dir string) {
	if os.Getenv("GITHUB_ACTIONS") != "true" {
		return
	}
	r, err := report.Read(dir)
	if err != nil {
		fmt.Fprintf(stdout, "        cannot print annotations for GitHub: %s\n", humanize.OneLine(err))
		return
	}
	humanize.Annotate(stdout, r.Annotations())
}

// ErrCorrected ends a start whose settings `raftlab init` has just corrected. Such a run is repeated, so no report is named.
var ErrCorrected = errors.New("the x-raftlab section changed")

// UsualParallel returns the number of runs at a time that the cores allow. In real time, a run mostly waits for elections and timeouts.
func UsualParallel(p *launch.Plan) int {
	cores := runtime.GOMAXPROCS(0)
	if p.Virtual() {
		return cores
	}
	return cores + (cores+1)/2
}
