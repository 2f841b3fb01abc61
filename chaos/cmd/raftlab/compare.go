package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/pflag"

	"raftlab/chaos"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/host/ownname"
)

// comparedTries is the default number of tries of each system in a comparison.
const comparedTries = 5

// otherSystem returns the flags of `raftlab replay` that select another system or build, with their values.
func otherSystem(flags *pflag.FlagSet) map[string]string {
	changes := map[string]string{}
	for _, name := range []string{"system", "binary", "image"} {
		if flags.Changed(name) {
			changes[name] = flags.Lookup(name).Value.String()
		}
	}
	return changes
}

// compare executes a plan against another system, and then against its own, and prints the verdicts of both. The keys of `changes`
// are the flags that select the other system. With untilFail, it ends when the other system fails.
// The output of the tries goes to `report`. `former` is what the earlier run has seen of an application, or nil.
func compare(ctx context.Context, stdout, report io.Writer, original *launch.Plan, former *application.Record, changes map[string]string,
	count int, untilFail bool) error {
	other, err := original.With(changes)
	if err != nil {
		return err
	}
	printRedeclared(stdout, other, original)

	name := ""
	for _, flag := range slices.Sorted(maps.Keys(changes)) {
		name += " --" + flag + " " + changes[flag]
	}

	do := func(p launch.Plan) (chaos.Result, error) { return execute(ctx, report, &p, withStepsOf(former)) }
	return comparePlans(ctx, stdout, original, other, name[1:], count, untilFail, do)
}

// printRedeclared says which fields of x-raftlab differ from those of the run.
func printRedeclared(stdout io.Writer, changed, original *launch.Plan) {
	for _, sentence := range changed.Redeclared(original) {
		fmt.Fprintln(stdout, "changed "+sentence)
	}
}

// withStepsOf lets a run see whether a fix has changed the steps of an application, and watch a failure for as long as the former run.
func withStepsOf(former *application.Record) func(*chaos.Test) error {
	return func(t *chaos.Test) error {
		system, ok := harness.Capability[*application.System](t.System)
		switch {
		case !ok || former == nil:
		case former.StepsChanged: // its schedule names the steps of a still earlier version
			system.FormerSteps = &steps.Catalog{}
		case former.Baseline != nil:
			system.FormerSteps = &former.Baseline.Steps
		}

		if ok && former != nil { // otherwise a run in virtual time would not be the same
			system.Overtime = former.Overtime
		}

		atStep := func(e schedule.Event) bool { return e.Fault.Kind == fault.AtStep }
		if ok && slices.ContainsFunc(t.Schedule.Events, atStep) { // `raftlab run` would not know the former steps
			t.About.Again = replayOf(t.Dir.Dir())
		}
		return nil
	}
}

// replayOf returns the command that repeats the run in a directory.
func replayOf(dir string) string {
	return ownname.Command() + " replay " + humanize.Quoted(dir)
}

// comparePlans does the work of compare. `name` is that of the other system, and `do` executes one try.
func comparePlans(ctx context.Context, stdout io.Writer, original, other *launch.Plan, name string, count int, untilFail bool,
	do func(launch.Plan) (chaos.Result, error)) error {
	names := []string{"as in the run", name}
	counts := []map[chaos.Verdict]int{{}, {}}
	partly := 0
	tries := func(i int, p *launch.Plan) (done int, _ error) {
		for done < count && ctx.Err() == nil && !(untilFail && counts[1][chaos.Fail] > 0) {
			result, err := do(*p)
			if err != nil && result.Dir == "" {
				return done, err
			}
			if result.Interrupted && result.Verdict != chaos.Fail {
				break
			}

			counts[i][result.Verdict]++
			if p == other && swarm.Partly(result) {
				partly++
			}
			done++
			fmt.Fprintf(stdout, "try %d of %d, %s: %s  %s   %s\n", done, count, names[i], result.Verdict, result.Reason, result.Dir)
		}
		return done, nil
	}

	done, err := tries(1, other)
	if err != nil {
		return err
	}
	if counts[1][chaos.Environment] == count {
		fmt.Fprintf(stdout, "%s could not be executed, so there is nothing to compare\n", name)
		return ended(ctx, chaos.Environment)
	}

	failed := counts[1][chaos.Fail]
	fmt.Fprintf(stdout, "%s failed %d of %s, and passed %d\n", name, failed, humanize.Count(done, "try"), counts[1][chaos.Pass])

	changedInPlace := original.SameFolder(other)
	if changedInPlace {
		fmt.Fprintln(stdout, "this is the folder of the run, so there is no original to compare with, and a PASS may be luck; "+
			ownname.Command()+" hunt tries more")
	}
	if changedInPlace || ctx.Err() != nil || untilFail && failed > 0 {
		return ended(ctx, verdict.Worst(slices.Collect(maps.Keys(counts[1]))...))
	}

	fmt.Fprintln(stdout, "the original system follows, to show how often these faults make it fail; Ctrl-C skips this")
	if _, err := tries(0, original); err != nil {
		return err
	}

	verdicts := []chaos.Verdict{chaos.Fail, chaos.Pass, chaos.Unknown, chaos.Environment}
	rows := [][]string{append([]string{"SYSTEM"}, humanize.Strings(verdicts)...), {names[0]}, {names[1]}}
	for _, v := range verdicts {
		rows[1] = append(rows[1], fmt.Sprint(counts[0][v]))
		rows[2] = append(rows[2], fmt.Sprint(counts[1][v]))
	}
	fmt.Fprint(stdout, humanize.Table(rows))

	worst := verdict.Worst(slices.Collect(maps.Keys(counts[1]))...)
	if worst != chaos.Fail && counts[0][chaos.Fail] == 0 && ctx.Err() == nil {
		advice := "; give a larger --count"
		if original.Virtual() {
			advice = "; a seed repeats only with the programs of the run"
		}
		fmt.Fprintln(stdout, "the original system never failed, so these tries do not show whether the other one is better"+advice)
		worst = verdict.Worst(worst, chaos.Unknown)
	} else if worst == chaos.Unknown && partly == counts[1][chaos.Unknown] {
		fmt.Fprintln(stdout, "the other system passed all checks of its answers, but a fault is not verified. "+
			"A fix can cause this: a system that syncs each write\nleaves a power cut little to destroy. "+ownname.Command()+" hunt tries more")
	} else if worst == chaos.Pass && other.Virtual() {
		fmt.Fprintln(stdout, "another program makes another run of the same seed, so this PASS is one sample; "+ownname.Command()+" hunt tries more")
	}
	return ended(ctx, worst)
}
