// Package bugscmd has the commands that show a known bug. `raftlab bugs` plants bugs in raftd and reports which tests find
// them (see package mutants). `raftlab reproduce` runs the standalone program of a bug that the lab found in a public system.
//
// Both need Go and the source. They build in a temporary directory, and leave the source as it is.
package bugscmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/mutants"
	"raftlab/internal/host/ownname"
)

type options struct {
	layers   []string
	seeds    int
	tries    int
	explore  string
	canaries bool
	cheapest bool
	build    string
}

// Command returns `raftlab bugs`.
func Command(stdout io.Writer) *cobra.Command {
	var o options
	c := &cobra.Command{
		Use:   "bugs [ID]...",
		Short: "Run mutation tests: plant bugs and see which test layer catches them",
		Long: `Plants one bug at a time in a copy of the source and runs the project's tests against it. Without an ID, it plants every bug in
raftlab list bugs. The tests are grouped into layers, from unit tests to real clusters (see chaos/mutants/README.md).

Exits with 0 if every bug was found and no harmless change raised an alarm, 3 if a layer could not run, and 1 otherwise.`,
		Example: `  raftlab bugs local-read   # plant one bug
  raftlab bugs --canaries   # the subset that CI runs`,
		ValidArgsFunction: cli.PlantedBugs,
		RunE:              func(_ *cobra.Command, ids []string) error { return o.run(stdout, ids) },
	}

	f := c.Flags()
	f.StringSliceVar(&o.layers, "layers", mutants.Cheap(),
		"test layers to run; only raftd, processes and containers start real clusters")
	f.IntVar(&o.seeds, "seeds", 1000, "seeds per simulator run")
	f.IntVar(&o.tries, "tries", 5,
		"how often to run the simulator and the model checker's random walks, with new seeds each time")
	f.StringVar(&o.explore, "explore", "",
		"run only the model checker (the explorer layer), passing these flags to go test ./raft/internal/modelcheck")
	f.BoolVar(&o.canaries, "canaries", false, "run what CI runs: ten bugs and two harmless changes, each with one layer")
	f.BoolVar(&o.cheapest, "cheapest", false, "try every layer on each bug, cheapest first, until one finds it")
	f.StringVar(&o.build, "build", "", "compile raftd with the named bug into this `file`, and exit")
	cli.CompleteFlags(c, map[string]cobra.CompletionFunc{"layers": cli.Choices(mutants.Layers()...)})
	return c
}

func (o *options) run(stdout io.Writer, ids []string) error {
	if err := o.validate(); err != nil {
		return err
	}

	all, err := o.chosen(ids)
	if err != nil {
		return err
	}
	if o.build != "" && len(ids) != 1 {
		return exit.Usage("--build compiles one bug, not %d; name it, as in: %s bugs local-read --build raftd", len(ids), ownname.Command())
	}

	m := &mutants.Suite{Tries: o.tries, Seeds: o.seeds, Bound: o.explore, UntilFound: o.cheapest}
	if m.Root, err = mutants.ModuleRoot("."); err != nil {
		return err
	}
	if m.Lab, err = os.Executable(); err != nil {
		return err
	}
	if o.canaries {
		m.Tries = 1
	}

	ctx, stop := cli.Interruptible()
	defer stop()
	if o.build != "" {
		return all[0].Build(ctx, m.Root, o.build)
	}

	if _, _, err := launch.RemoveLeftovers(ctx, stdout, "runs"); err != nil {
		return err
	}
	defer func() { _ = m.Close() }()
	if err := m.Fit(all); err != nil { // the suite can run for hours, so first check that all patches apply
		return err
	}

	return o.show(ctx, stdout, m, all)
}

func (o *options) validate() error {
	for _, l := range o.layers {
		if !slices.Contains(mutants.Layers(), l) {
			return exit.Usage("unknown layer %s in --layers; use %s", l, strings.Join(mutants.Layers(), ", "))
		}
	}
	choosesLayers := o.canaries || o.explore != "" || !slices.Equal(o.layers, mutants.Cheap())
	if o.cheapest && choosesLayers {
		return exit.Usage("--cheapest selects the layers, so it cannot be combined with --layers, --canaries or --explore")
	}
	if len(o.layers) == 0 {
		return exit.Usage("--layers is empty; use %s", strings.Join(mutants.Layers(), ", "))
	}
	return cmp.Or(launch.Within("seeds", o.seeds, 1, batch.SeedsMax), launch.Within("tries", o.tries, 1, launch.CountMax))
}

func (o *options) layersFor(m mutants.Mutant) []string {
	switch {
	case o.explore != "":
		return []string{"explorer"}
	case o.canaries:
		return []string{mutants.Canaries[m.ID]}
	case o.cheapest && m.Kind != mutants.Trap: // no layer finds a harmless change, and the real clusters would take long
		return mutants.Layers()
	}
	return o.layers
}

// The method show runs the layers on one mutant after the other, and prints the findings.
func (o *options) show(ctx context.Context, stdout io.Writer, m *mutants.Suite, all []mutants.Mutant) error {
	count := map[string]int{}
	for _, mutant := range all {
		findings, err := m.Show(ctx, mutant, o.layersFor(mutant))
		if ctx.Err() != nil {
			return exit.ErrInterrupted
		}
		if err != nil {
			return err
		}
		count[printMutant(stdout, mutant, findings)]++
	}

	fmt.Fprintf(stdout, "\n%d of %d planted bugs had the expected result\n", count["found"]+count["no alarm"], len(all))
	switch {
	case count["NOT FOUND"]+count["FALSE ALARM"] > 0:
		return exit.Code(verdict.ExitFail)
	case count["INCONCLUSIVE"] > 0:
		return fmt.Errorf("%d planted bugs are inconclusive, because a layer could not run", count["INCONCLUSIVE"])
	}
	return nil
}

func (o *options) chosen(ids []string) (chosen []mutants.Mutant, err error) {
	for _, id := range ids {
		m, err := mutants.Find(id)
		if err != nil {
			return nil, exit.Usage("%w", err)
		}
		chosen = append(chosen, m)
	}
	if len(ids) > 0 {
		return chosen, nil
	}
	all, err := mutants.All()
	return slices.DeleteFunc(all, func(m mutants.Mutant) bool { return o.canaries && mutants.Canaries[m.ID] == "" }), err
}

// printMutant prints the findings for a mutant, and returns a word that summarizes them.
func printMutant(stdout io.Writer, m mutants.Mutant, findings []mutants.Finding) string {
	complete := len(findings) > 0 && !slices.ContainsFunc(findings, func(f mutants.Finding) bool { return f.Trouble != "" })
	found := mutants.Found(findings)

	word := "found"
	switch {
	case m.Kind == mutants.Trap && found:
		word = "FALSE ALARM"
	case !found && !complete:
		word = "INCONCLUSIVE"
	case m.Kind == mutants.Trap:
		word = "no alarm"
	case !found:
		word = "NOT FOUND"
	}

	fmt.Fprintf(stdout, "%-9s  %s (%s): %s\n", word, m.ID, m.Kind, m.Breaks)
	if len(findings) == 0 {
		fmt.Fprintln(stdout, "           none of these layers runs the changed code")
	}
	for _, f := range findings {
		fmt.Fprintf(stdout, "           %-9s %v\n", f.Layer, f)
		if f.Trouble != "" {
			fmt.Fprintf(stdout, "                     %s\n", f.Trouble)
		}
		if f.Found {
			fmt.Fprintf(stdout, "                     again: %s%s\n", ownname.Command(), strings.TrimPrefix(f.Command, "raftlab"))
		}
	}
	return word
}
