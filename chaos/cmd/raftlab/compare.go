package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/pflag"

	"raftlab/chaos"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/swarm"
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

// compare executes a plan against its own system and against another one, in turn, and prints the verdicts of both. The keys of `changes`
// are the flags that select the other system. With untilFail, it ends when the other system fails.
func compare(ctx context.Context, stdout io.Writer, original *launch.Plan, changes map[string]string, count int, untilFail bool) error {
	other, err := original.With(changes)
	if err != nil {
		return err
	}
	name := ""
	for _, flag := range slices.Sorted(maps.Keys(changes)) {
		name += " --" + flag + " " + changes[flag]
	}
	plans, names := []*launch.Plan{original, other}, []string{"as in the run", name[1:]}
	counts, partly := []map[chaos.Verdict]int{{}, {}}, 0
	for try := 1; try <= count && ctx.Err() == nil && !(untilFail && counts[1][chaos.Fail] > 0); try++ {
		for i, p := range plans {
			unbuilt := *p
			result, err := execute(ctx, io.Discard, &unbuilt)
			if err != nil && result.Dir == "" {
				return err
			}
			if result.Interrupted && result.Verdict != chaos.Fail {
				break
			}
			if counts[i][result.Verdict]++; p == other && swarm.Partly(result) {
				partly++
			}
			fmt.Fprintf(stdout, "try %d of %d, %s: %s  %s   %s\n", try, count, names[i], result.Verdict, result.Reason, result.Dir)
		}
	}
	verdicts := []chaos.Verdict{chaos.Fail, chaos.Pass, chaos.Unknown, chaos.Environment}
	rows := [][]string{append([]string{"SYSTEM"}, humanize.Strings(verdicts)...), {names[0]}, {names[1]}}
	for _, v := range verdicts {
		rows[1], rows[2] = append(rows[1], fmt.Sprint(counts[0][v])), append(rows[2], fmt.Sprint(counts[1][v]))
	}
	fmt.Fprint(stdout, humanize.Table(rows))
	worst := chaos.Worst(slices.Collect(maps.Keys(counts[1]))...)
	if worst != chaos.Fail && counts[0][chaos.Fail] == 0 {
		advice := "; give a larger --count"
		if original.Virtual() {
			advice = "; a seed repeats only with the programs of the run"
		}
		fmt.Fprintln(stdout, "the original system never failed, so these tries do not show whether the other one is better"+advice)
		worst = chaos.Worst(worst, chaos.Unknown)
	} else if worst == chaos.Unknown && partly == counts[1][chaos.Unknown] {
		fmt.Fprintln(stdout, "the other system passed all checks of its answers, but a fault has no evidence. A fix can cause this: a system that syncs each write\nleaves a power cut little to destroy. raftlab hunt tries more")
	} else if worst == chaos.Pass && other.Virtual() {
		fmt.Fprintln(stdout, "another program makes another run of the same seed, so this PASS is one sample; raftlab hunt tries more")
	}
	return ended(ctx, worst)
}
