package execute

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/retest"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// triesPerSeed limits the tries for each seed that must pass. A try doesn't count unless its faults bring about the situation of the
// original failure.
const triesPerSeed = 4

// Seeds is like Run, but treats the saved schedule of a finding as a regression test. Almost any edit of the store changes what a seed
// does, so one PASS would prove little. Seeds therefore tries new seeds until as many have passed as the schedule's `seeds` line requires.
// A try counts only if it meets the schedule's `needs` lines, which describe the situation in which the bug showed.
//
// Each try gets one line of output. Only one in which the system doesn't pass is printed in full, and it ends the test.
func Seeds(ctx context.Context, stdout io.Writer, p *launch.Plan) (chaos.Result, error) {
	wanted := p.Schedule.Seeds
	if wanted == 0 || p.Asked.Seed != "" {
		return Run(ctx, stdout, p)
	}
	fmt.Fprintf(stdout, "%s is a regression test, so %s must pass\n", humanize.Printable(p.ScheduleFile), humanize.Count(wanted, "seed"))

	var tries []batch.Request
	for n := range triesPerSeed * wanted {
		try := *p
		try.Schedule = retest.Reseeded(p.Schedule, n)
		if err := try.Redraw(); err != nil {
			return chaos.Result{}, err
		}
		tries = append(tries, batch.Of(&try))
	}

	g := guard{stdout: stdout, needs: p.Schedule.Needs, wanted: wanted}
	table := batch.Batch{Requests: tries, Execute: g.execute, Enough: g.enough}.Run(ctx)
	if g.broken != nil {
		return g.broken.Result, g.broken.Err
	}

	shown := g.shown
	if !table[len(table)-1].Tried {
		shown = table[len(table)-1].Result
		shown.Interrupted = true
		shown.ExitCode = verdict.ExitInterrupted
		return shown, nil
	}

	reason := fmt.Sprintf("%d of %s got as far as the failed run and passed", g.passed, humanize.Count(len(table), "seed"))
	if p.Model != "" {
		reason += " under the model " + p.Model
	}
	if g.passed < wanted && len(g.unmet) > 0 {
		reason += "; not met: " + humanize.List(g.unmet)
	}
	if shown.Verdict != chaos.Pass {
		reason += "; inconclusive: " + shown.Reason
	}
	shown.Reason = reason
	shown.Verdict = chaos.Pass
	if g.passed < wanted {
		shown.Verdict = chaos.Unknown
	}
	shown.ExitCode = verdict.ExitCode(shown.Verdict)

	console.New(stdout).Result(shown.Verdict, shown.Reason)
	console.PrintRemarks(stdout, shown.Remarks())
	return shown, nil
}

// guard is the state of such a regression test. Its tries run one at a time.
type guard struct {
	stdout io.Writer
	needs  []schedule.Need
	wanted int

	said   bytes.Buffer // by the last try
	passed int
	unmet  []string
	shown  chaos.Result // the try that stands for all
	broken *batch.Row   // the try that the system has not passed
}

// execute runs one try, and keeps its output.
func (g *guard) execute(ctx context.Context, row *batch.Row) (err error) {
	g.said.Reset()
	row.Result, err = Run(ctx, &g.said, row.Plan)
	return err
}

// enough counts a finished try, and reports whether the test is over.
func (g *guard) enough(row batch.Row) bool {
	systemPassed := row.Verdict == chaos.Pass || swarm.Partly(row.Result)
	if row.Err != nil || !systemPassed {
		fmt.Fprint(g.stdout, &g.said)
		g.broken = &row
		return true
	}

	// Without needs, it is not known how far the failed run came, so each fault needs its evidence.
	counts := retest.Meets(row.Result, g.needs) && (len(g.needs) > 0 || row.Verdict == chaos.Pass)
	outcome := "did not get as far as the failed run"
	if counts {
		g.passed++
		outcome = "passed"
	}
	fmt.Fprintf(g.stdout, "%sseed %d %s   %s\n", console.Indent, row.Plan.Schedule.Seed, outcome, row.Dir)

	for _, need := range retest.Unmet(row.Result, g.needs) {
		g.unmet = sets.With(g.unmet, "`"+need.String()+"`")
	}

	warnings := sets.Union(g.shown.Warnings, row.Warnings)
	if counts || g.passed == 0 {
		g.shown = row.Result
	}
	g.shown.Warnings = warnings
	return g.passed == g.wanted
}
