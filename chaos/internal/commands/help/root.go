// Package help describes raftlab to its user. [Root] takes the commands and adds all that is about them: the short and the
// whole help, the topics, the version, man pages, shell completion, and a suggestion for a misspelt command or flag.
//
//	root := help.Root(stdout, stderr, runcmd.Command(stdout), huntcmd.Command(stdout))
//
// A command's own texts are in its cobra.Command. This package has only the order of the commands (help.go), and the
// one-screen help of those with many flags (short.go), which names their flags: a flag that is renamed must be renamed there.
// The package changes nothing but the tree of commands, and only `raftlab man` writes files.
package help

import (
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"raftlab/chaos/internal/commands/exit"
)

const rootAbout = `raftlab starts a system, injects kills, pauses and network partitions, and checks that it stays linearizable and recovers.`

// rootExamples begins with the uses of raftd, goes on with the user's own store, and ends with any other project.
const rootExamples = `  docker compose up -d               # in a clone: start five raftd nodes
  raftlab run --project raftlab      # test that cluster under faults
  make chaos                         # run the full chaos suite
  make chaos BACKEND=docker          # in CI: writes runs/junit.xml
  curl -X PUT localhost:8000/k -d 1  # write a key to the running cluster
  raftlab init                       # your own store: set up its client
  raftlab hunt . --backend virtual   # then search for bugs in its Raft
  raftlab hunt .                     # any other compose project`

// Root returns the command raftlab with these subcommands, and with its help, version, man pages and completion.
func Root(stdout, stderr io.Writer, commands ...*cobra.Command) *cobra.Command {
	root := &cobra.Command{
		Use:           "raftlab",
		Short:         "A Raft key-value store in Go, and a Jepsen-style chaos testing lab",
		Long:          rootAbout,
		Example:       rootExamples,
		SilenceUsage:  true,
		SilenceErrors: true,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return unknownCommand(c, args[0])
		},
		PersistentPreRunE: func(c *cobra.Command, _ []string) error { return notEmpty(c.Flags()) },
		RunE: func(c *cobra.Command, _ []string) error {
			return exit.Usage("specify a command: %s; see raftlab --help-all", strings.Join(CommandNames(c), ", "))
		},
	}

	root.AddCommand(commands...)
	root.AddCommand(append(topics(), versionCommand(stdout), manCommand())...)
	root.Version = version()
	root.SetVersionTemplate("{{.Version}}\n")
	root.SetFlagErrorFunc(flagError)

	root.SetGlobalNormalizationFunc(flagNamed)
	addHelpFlags(root)
	root.SetHelpFunc(func(c *cobra.Command, _ []string) { Print(c) })
	root.SetOut(stdout) // before completion, which keeps the writer that is set now
	root.SetErr(stderr)
	completion(root)
	refuseUnknownTopics(root)
	return root
}

// CommandNames returns the subcommands that the help lists.
func CommandNames(root *cobra.Command) (names []string) {
	for _, c := range root.Commands() {
		if c.IsAvailableCommand() && c.Name() != "help" {
			names = append(names, c.Name())
		}
	}
	return names
}

// notEmpty refuses an empty value such as --seed "". The usual cause of an empty value is a shell variable that is not set.
func notEmpty(flags *pflag.FlagSet) (err error) {
	flags.Visit(func(f *pflag.Flag) {
		if f.Value.String() == "" && err == nil {
			err = exit.Usage("--%s is empty; give it a value or omit it", f.Name)
		}
	})
	return err
}
