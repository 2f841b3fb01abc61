// Package cli has what several commands do alike: they check their arguments, complete them in a shell, select the project
// to test, wait for an interrupt, and print or start further commands.
//
//	ctx, stop := cli.Interruptible()
//	defer stop()
//	fmt.Fprintln(stdout, "next   ", cli.Typed([]string{"hunt", dir}))
//
// The package keeps no state. Only [UseFolder] and [ChooseSystem] change a flag, and only [Interruptible] changes the process.
package cli

import (
	"github.com/spf13/cobra"

	"raftlab/chaos/internal/commands/exit"
)

// NoArguments is the cobra.PositionalArgs of a command that takes only flags.
func NoArguments(c *cobra.Command, args []string) error {
	if len(args) > 0 {
		return exit.Usage("%s takes no arguments, but got %q", c.Name(), args[0])
	}
	return nil
}

// OneRun is the cobra.PositionalArgs of a command that takes one run directory.
func OneRun(c *cobra.Command, args []string) error {
	if len(args) != 1 {
		return exit.Usage("%s takes one run directory, such as runs/latest, not %d", c.Name(), len(args))
	}
	return nil
}
