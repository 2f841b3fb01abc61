package cli

import (
	"github.com/spf13/cobra"

	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/mutants"
)

// Choices completes to one of these words.
func Choices(all ...string) cobra.CompletionFunc {
	return cobra.FixedCompletions(all, cobra.ShellCompDirectiveNoFileComp)
}

// Scenarios completes to the name of a scenario.
func Scenarios(*cobra.Command, []string, string) (known []string, _ cobra.ShellCompDirective) {
	for _, s := range scenarios.Runnable() {
		known = append(known, s.Name+"\t"+s.Does)
	}
	return known, cobra.ShellCompDirectiveNoFileComp
}

// PlantedBugs completes to the ID of a planted bug.
func PlantedBugs(*cobra.Command, []string, string) (known []string, _ cobra.ShellCompDirective) {
	all, _ := mutants.All() // the command itself reports this error
	for _, m := range all {
		known = append(known, m.ID+"\t"+m.Breaks)
	}
	return known, cobra.ShellCompDirectiveNoFileComp
}

// CompleteFlags registers the completion of each flag, by its name.
func CompleteFlags(c *cobra.Command, flags map[string]cobra.CompletionFunc) {
	for name, complete := range flags {
		if err := c.RegisterFlagCompletionFunc(name, complete); err != nil {
			panic(err)
		}
	}
}

// CompleteRunFlags registers the completions for the flags of package launch.
func CompleteRunFlags(c *cobra.Command) {
	CompleteFlags(c, map[string]cobra.CompletionFunc{
		"backend": Choices(launch.BackendNames()...), "system": Choices(launch.SystemNames()...),
		"workload": Choices(launch.WorkloadNames()...), "mutant": PlantedBugs,
	})
}
