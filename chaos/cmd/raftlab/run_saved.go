package main

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"raftlab/chaos"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/retest"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/sets"
)

// triesPerSeed limits the tries of a saved schedule, some of which may not come as far as its failed run.
const triesPerSeed = 4

// executeSeeds is execute, but tries the saved schedule of a finding with several seeds, because almost any edit of the store gives
// another run of one seed. It prints a whole run only if that ends the tries.
func executeSeeds(ctx context.Context, stdout io.Writer, p *launch.Plan) (chaos.Result, error) {
	wanted := p.Schedule.Seeds
	if wanted == 0 || p.Asked.Seed != "" {
		return execute(ctx, stdout, p)
	}
	fmt.Fprintf(stdout, "%s guards against a finding, so %s must pass\n", humanize.Printable(p.ScheduleFile), humanize.Count(wanted, "seed"))

	var shown chaos.Result
	var unmet []string
	passed, tried := 0, 0
	for ; passed < wanted && tried < triesPerSeed*wanted; tried++ {
		try := *p
		try.Schedule = retest.Reseeded(p.Schedule, tried)
		var said bytes.Buffer
		result, err := execute(ctx, &said, &try)
		systemPassed := result.Verdict == chaos.Pass || swarm.Partly(result)
		if err != nil || !systemPassed {
			fmt.Fprint(stdout, &said)
			return result, err
		}

		// Without needs, it is not known how far the failed run came, so each fault needs its evidence.
		counts := retest.Meets(result, p.Schedule.Needs) && (len(p.Schedule.Needs) > 0 || result.Verdict == chaos.Pass)
		outcome := "did not come as far as the failed run"
		if counts {
			passed++
			outcome = "passed"
		}
		fmt.Fprintf(stdout, "%sseed %d %s   %s\n", indent, try.Schedule.Seed, outcome, result.Dir)

		for _, need := range retest.Unmet(result, p.Schedule.Needs) {
			unmet = sets.Union(unmet, []string{"`" + need.String() + "`"})
		}

		warnings := sets.Union(shown.Warnings, result.Warnings)
		if counts || passed == 0 {
			shown = result
		}
		shown.Warnings = warnings
	}

	reason := fmt.Sprintf("%d of %s came as far as the failed run, and passed", passed, humanize.Count(tried, "seed"))
	if p.Model != "" {
		reason += " under the model " + p.Model
	}
	if passed < wanted && len(unmet) > 0 {
		reason += "; not met: " + humanize.List(unmet)
	}
	if shown.Verdict != chaos.Pass {
		reason += "; inconclusive: " + shown.Reason
	}
	shown.Reason = reason
	shown.Verdict = chaos.Pass
	if passed < wanted {
		shown.Verdict = chaos.Unknown
	}
	shown.ExitCode = verdict.ExitCode(shown.Verdict)

	newConsole(stdout).result(shown.Verdict, shown.Reason)
	printRemarks(stdout, shown.Remarks())
	return shown, nil
}
