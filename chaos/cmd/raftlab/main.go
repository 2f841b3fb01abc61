// The setting lets a seed repeat the handshakes with the HTTPS ports of an application.
//go:debug cryptocustomrand=1

// Command raftlab injects faults into a compose project or a cluster, and checks whether the system kept its guarantees.
// `raftlab --help-all` lists the commands.
//
// Every error is printed as one line on stderr; a refused history has its advice below.
// Exit codes: 0 PASS, 1 FAIL, 2 UNKNOWN, 3 environment, 64 wrong usage, 130
// interrupted. An interrupted run still heals its faults and writes its report.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/mutants"
	"raftlab/internal/backend/containers"
	"raftlab/internal/disk"
	"raftlab/internal/harness/control"
)

func main() {
	// If memory runs out, or after a panic, Go exits with the code 2, which means UNKNOWN here. With this setting it ends with SIGABRT.
	debug.SetTraceback("crash")
	disk.RunCommand()
	containers.OwnProcess()
	os.Exit(run(os.Args[1:], os.Stdout, os.Stderr))
}

// exit is an error that sets the exit code of raftlab. For all other errors, the exit code is verdict.ExitEnvironment.
type exit struct {
	code int
	err  error // nil if the exit code needs no message
}

func (e exit) Error() string { return e.err.Error() }
func (e exit) Unwrap() error { return e.err }

func usage(format string, args ...any) error {
	return exit{verdict.ExitUsage, fmt.Errorf(format, args...)}
}

// exitFor returns the exit code for an error, and the error to print.
func exitFor(err error) exit {
	if err == nil {
		return exit{code: verdict.ExitPass}
	}
	e := exit{verdict.ExitEnvironment, err}
	if errors.Is(err, control.ErrOption) {
		e.code = verdict.ExitUsage
	}
	errors.As(err, &e)
	return e
}

// standardError is for the commands whose standard output is data.
var standardError = humanize.Screen(os.Stderr)

// run executes a command. All that the command prints goes through a screen, because much of it comes from logs, files and clients.
func run(args []string, stdout, stderr io.Writer) int {
	stdout = humanize.Screen(stdout)
	stderr = humanize.Screen(stderr)
	root := command(stdout, stderr)
	root.SetArgs(args)

	warnOfReplacedFlags(stderr, root, args)
	err := refuseSingleDash(root, args)
	if err == nil {
		err = root.Execute()
	}

	if inClient, ok := errors.AsType[mutants.ClientBugError](err); ok {
		err = rerunWithBug(stdout, inClient.Mutant, args)
	}

	e := exitFor(err)
	if e.err != nil {
		fmt.Fprintf(stderr, "raftlab: %s\n", oneLine(e.err))
		printAdvice(stderr, e.err)
	}
	return e.code
}

func commandNames(root *cobra.Command) (names []string) {
	for _, c := range root.Commands() {
		if c.IsAvailableCommand() && c.Name() != "help" {
			names = append(names, c.Name())
		}
	}
	return names
}

func noWords(c *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usage("%s takes no arguments, but got %q", c.Name(), args[0])
	}
	return nil
}

func oneRun(c *cobra.Command, args []string) error {
	if len(args) != 1 {
		return usage("%s takes one run directory, such as runs/latest, not %d", c.Name(), len(args))
	}
	return nil
}

func command(stdout, stderr io.Writer) *cobra.Command {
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
			return usage("specify a command: %s; see raftlab --help-all", strings.Join(commandNames(c), ", "))
		},
	}

	root.AddCommand(bugsCommand(stdout))
	root.Version = version()
	root.SetVersionTemplate("{{.Version}}\n")
	root.SetFlagErrorFunc(flagError)
	root.AddCommand(initCommand(stdout), huntCommand(stdout), runCommand(stdout), clientTestCommand(stdout, stderr),
		replayCommand(stdout), shrinkCommand(stdout), reproduceCommand(stdout), faultCommand(stdout), listCommand(stdout),
		doctorCommand(stdout), cleanCommand(stdout), reportCommand(stdout), serveCommand(stdout), versionCommand(stdout))
	root.AddCommand(simCommand(stdout), campaignCommand(stdout), checkCommand(stdout), exportCommand(stdout), manCommand())
	root.AddCommand(append(topics(), childCommand(stdout), rowCommand(stdout))...)

	root.SetGlobalNormalizationFunc(flagNamed)
	addHelpFlags(root)
	root.SetHelpFunc(func(c *cobra.Command, _ []string) { printHelp(c) })
	root.SetOut(stdout) // before completion, which keeps the writer that is set now
	root.SetErr(stderr)
	completion(root)
	refuseUnknownTopics(root)
	return root
}

func oneLine(err error) string { return humanize.OneLine(err) }

func within[T cmp.Ordered](flag string, value, least, most T) error {
	return launch.Within(flag, value, least, most)
}

// notEmpty refuses an empty value such as --seed "". The usual cause of an empty value is a shell variable that is not set.
func notEmpty(flags *pflag.FlagSet) (err error) {
	flags.Visit(func(f *pflag.Flag) {
		if f.Value.String() == "" && err == nil {
			err = usage("--%s is empty; give it a value or omit it", f.Name)
		}
	})
	return err
}

const seedsMax = batch.SeedsMax
