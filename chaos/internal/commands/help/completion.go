package help

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/exit"
)

// completion adds the command `completion` of cobra, and makes it report an error for an unknown shell.
func completion(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	c, _, err := root.Find([]string{"completion"})
	if err != nil {
		return
	}
	c.Short = "Print a completion script for bash, zsh, fish or powershell"
	c.Long = ""
	c.Example = "  raftlab completion bash > ~/.local/share/bash-completion/completions/raftlab"
	c.Args = cobra.ArbitraryArgs
	c.RunE = func(_ *cobra.Command, args []string) error {
		return exit.Usage("shell %q is not supported; use bash, zsh, fish or powershell", strings.Join(args, " "))
	}
	for _, shell := range c.Commands() {
		shell.Example = fmt.Sprintf("  raftlab completion %s > raftlab.%[1]s", shell.Name())
		shell.Args = cli.NoArguments // an error of cli.NoArguments sets the exit code for wrong usage, but an error of cobra does not
	}
}
