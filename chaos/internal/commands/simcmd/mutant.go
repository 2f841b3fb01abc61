package simcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/pflag"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/mutants"
	"raftlab/internal/host/ownname"
	"raftlab/internal/host/scratch"
	"raftlab/node/sim"
)

// simCommandVariable tells a temporary raftlab with a planted bug how its user repeats a seed.
const simCommandVariable = "RAFTLAB_SIM_COMMAND"

const notSimulated = "the simulator does not run the code that this bug changes"

// simulateMutant passes the other flags to a raftlab with the planted bug, because the simulator runs the nodes inside of this program.
func (o *options) simulateMutant(flags *pflag.FlagSet, stdout io.Writer) error {
	id := o.mutant
	mutant, err := mutants.Find(id)
	if err != nil {
		return exit.Usage("%w", err)
	}
	if !mutant.InSimulator() {
		return exit.Usage("--mutant %s: %s; run %s bugs %[1]s", id, notSimulated, ownname.Command())
	}
	root, err := mutants.ModuleRoot(".")
	if err != nil {
		return fmt.Errorf("--mutant %s: %w", id, err)
	}

	ctx, stop := cli.Interruptible()
	defer stop()
	temp, err := scratch.Make()
	if err != nil {
		return err
	}
	defer temp.Close()

	program := filepath.Join(temp.Path(), "raftlab")
	err = mutant.BuildLab(ctx, root, program)
	if err != nil {
		return err
	}

	resultFile := filepath.Join(temp.Path(), "result.json")
	planted := cli.OtherLab(ctx, program, []string{"sim"}, flags, stdout)
	planted.Args = append(planted.Args, "--result", resultFile) // the last value of a flag counts
	planted.Args = slices.DeleteFunc(planted.Args, func(word string) bool { return word == "--mutant="+id })
	planted.Env = append(os.Environ(), simCommandVariable+"="+cli.Typed([]string{"sim", "--mutant", id}))

	err = exit.OfChild(ctx, planted.Run())
	unread := o.result.Read(resultFile) // a run that ends with an error may have no result
	if err != nil || unread != nil {
		return cmp.Or(err, unread)
	}
	return o.confirmPass(ctx, stdout)
}

// confirmPass checks that the planted bug had an effect, by repeating the seeds without it. If the traces are the same, it changes o.result
// from PASS to not covered.
func (o *options) confirmPass(ctx context.Context, stdout io.Writer) error {
	control, err := o.tracesWithoutBug(ctx)
	if err != nil {
		o.result = batch.Simulation{}
		if ctx.Err() != nil {
			return exit.ErrInterrupted
		}
		return fmt.Errorf("without the bug: %w", err)
	}
	if control != o.result.Traces {
		o.printPass(stdout)
		return nil
	}

	o.result.Verdict = chaos.Nothing
	o.result.Reason = "the bug changed no event in " + humanize.Count(o.result.Seeds, "simulated cluster")
	fmt.Fprintln(stdout, "not covered:", o.result.Reason)
	return exit.Code(verdict.ExitUnknown)
}

// tracesWithoutBug repeats the runs of the result in this program, and returns the sum of their trace hashes.
func (o *options) tracesWithoutBug(ctx context.Context) (sum uint64, err error) {
	first, _, err := o.readPlan()
	if err != nil {
		return 0, err
	}
	if o.plan != "" { // a plan can be long
		r, err := sim.Run(first.Seed, sim.Options{Plan: &first})
		return r.TraceHash, err
	}

	for r, err := range runSeeds(ctx, first.Seed, o.result.Seeds, sim.Options{SkipMarks: true}) {
		if err != nil {
			return 0, err
		}
		sum += r.TraceHash
	}
	return sum, ctx.Err()
}
