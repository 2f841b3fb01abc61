package replaycmd

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/pflag"

	"raftlab/chaos"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/several"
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
func compare(ctx context.Context, t several.Tries, original *launch.Plan, changes map[string]string) error {
	other, err := original.With(changes)
	if err != nil {
		return err
	}
	printRedeclared(t.Stdout, other, original)

	name := ""
	for _, flag := range slices.Sorted(maps.Keys(changes)) {
		name += " --" + flag + " " + changes[flag]
	}
	return compareWith(ctx, t, original, other, name[1:])
}

// printRedeclared says which fields of x-raftlab differ from those of the run.
func printRedeclared(stdout io.Writer, changed, original *launch.Plan) {
	for _, sentence := range changed.Invocation().Redeclared(original.Invocation()) {
		fmt.Fprintln(stdout, "changed "+sentence)
	}
}

// withStepsOf returns a function that gives an application's test the steps and the overtime of the saved run. The new run can then tell
// whether a fix has changed the messages between the services, and it keeps watching after a failure for as long as the saved run did.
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
			t.About.Again = execute.ReplayOf(t.Dir.Dir())
		}
		return nil
	}
}

// compareWith does the work of compare. `name` is that of the other system.
func compareWith(ctx context.Context, t several.Tries, original, other *launch.Plan, name string) error {
	const originalName = "as in the run"
	stdout := t.Stdout

	ofOther, err := t.Of(ctx, other, ", "+name)
	if err != nil {
		return err
	}
	ofOther = concluded(ofOther)
	if len(ofOther.With(chaos.Environment)) == t.Count {
		fmt.Fprintf(stdout, "%s could not be run, so there is nothing to compare\n", name)
		return exit.After(ctx, chaos.Environment)
	}

	worst := ofOther.Verdict()
	failed := len(ofOther.With(chaos.Fail))
	fmt.Fprintf(stdout, "%s failed %d of %s, and passed %d\n", name, failed, humanize.Count(len(ofOther), "try"), len(ofOther.With(chaos.Pass)))

	changedInPlace := original.SameFolder(other)
	if changedInPlace {
		fmt.Fprintln(stdout, "the run's own project was changed, so there is no original to compare with and a PASS may be luck; "+huntsFurther())
	}
	if changedInPlace || ctx.Err() != nil || t.UntilFail && failed > 0 {
		return exit.After(ctx, worst)
	}

	fmt.Fprintln(stdout, "now running the original system to see how often these faults make it fail; press Ctrl-C to skip")
	t.UntilFail = false
	ofOriginal, err := t.Of(ctx, original, ", "+originalName)
	if err != nil {
		return err
	}
	ofOriginal = concluded(ofOriginal)

	verdicts := []chaos.Verdict{chaos.Fail, chaos.Pass, chaos.Unknown, chaos.Environment}
	rows := [][]string{append([]string{"SYSTEM"}, humanize.Strings(verdicts)...), {originalName}, {name}}
	for _, v := range verdicts {
		rows[1] = append(rows[1], fmt.Sprint(len(ofOriginal.With(v))))
		rows[2] = append(rows[2], fmt.Sprint(len(ofOther.With(v))))
	}
	fmt.Fprint(stdout, humanize.Table(rows))

	isUndecided := func(row batch.Row) bool { return !swarm.Partly(row.Result) }
	if worst != chaos.Fail && len(ofOriginal.With(chaos.Fail)) == 0 && ctx.Err() == nil {
		advice := "; increase --count"
		if original.Virtual() {
			advice = "; a seed reproduces only with the run's own binaries"
		}
		fmt.Fprintln(stdout, "the original system never failed, so these tries do not show whether the other one is better"+advice)
		worst = verdict.Worst(worst, chaos.Unknown)
	} else if worst == chaos.Unknown && !slices.ContainsFunc(ofOther.With(chaos.Unknown), isUndecided) {
		fmt.Fprintln(stdout, "the other system's replies passed every check, but a fault was not verified. "+
			"A fix can cause this: if every write\nis synced, a power cut has little to destroy; "+huntsFurther())
	} else if worst == chaos.Pass && other.Virtual() {
		fmt.Fprintln(stdout, "a different binary runs the same seed differently, so this PASS is only one sample; "+huntsFurther())
	}
	return exit.After(ctx, worst)
}

func huntsFurther() string { return "use " + ownname.Command() + " hunt for a wider search" }

// concluded removes from a table, in place, the tries that were interrupted before they had failed.
func concluded(table batch.Table) batch.Table {
	return slices.DeleteFunc(table, func(row batch.Row) bool { return row.Interrupted && row.Verdict != chaos.Fail })
}
