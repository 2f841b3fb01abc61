// The setting lets a seed repeat the handshakes with the HTTPS ports of an application.
//go:debug cryptocustomrand=1

// Command raftlab injects faults into a compose project or a cluster, and checks whether the system kept its guarantees.
// `raftlab --help-all` lists the commands. This package only wires them together: each has a package below chaos/internal/commands.
// The tests here drive the command line as a whole, with one build of the lab.
//
// Every error is printed as one line on stderr; a refused history has its advice below.
// Exit codes: 0 PASS, 1 FAIL, 2 UNKNOWN, 3 environment, 64 wrong usage, 130
// interrupted. An interrupted run still heals its faults and writes its report.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/commands/bugscmd"
	"raftlab/chaos/internal/commands/campaign"
	"raftlab/chaos/internal/commands/checkcmd"
	"raftlab/chaos/internal/commands/cleancmd"
	"raftlab/chaos/internal/commands/doctor"
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/help"
	"raftlab/chaos/internal/commands/huntcmd"
	"raftlab/chaos/internal/commands/initcmd"
	"raftlab/chaos/internal/commands/listcmd"
	"raftlab/chaos/internal/commands/manual"
	"raftlab/chaos/internal/commands/replaycmd"
	"raftlab/chaos/internal/commands/runcmd"
	"raftlab/chaos/internal/commands/serve"
	"raftlab/chaos/internal/commands/simcmd"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/mutants"
	"raftlab/internal/backend/containers"
	"raftlab/internal/disk"
)

func main() {
	// If memory runs out, or after a panic, Go exits with the code 2, which means UNKNOWN here. With this setting it ends with SIGABRT.
	debug.SetTraceback("crash")
	disk.RunCommand()
	containers.OwnProcess()
	os.Exit(run(os.Args[1:], os.Stdout, os.Stderr))
}

// run executes a command. All that the command prints goes through a screen, because much of it comes from logs, files and clients.
func run(args []string, stdout, stderr io.Writer) int {
	stdout = humanize.Screen(stdout)
	stderr = humanize.Screen(stderr)
	root := command(stdout, stderr)
	root.SetArgs(args)

	help.WarnOfReplacedFlags(stderr, root, args)
	err := help.RefuseSingleDash(root, args)
	if err == nil {
		err = root.Execute()
	}

	if inClient, ok := errors.AsType[mutants.ClientBugError](err); ok {
		err = bugscmd.RerunWithBug(stdout, inClient.Mutant, args)
	}

	e := exit.Of(err)
	if e.Err != nil {
		fmt.Fprintf(stderr, "raftlab: %s\n", humanize.OneLine(e.Err))
		checkcmd.PrintAdvice(stderr, e.Err)
	}
	return e.Code
}

// command returns the tree of all commands.
func command(stdout, stderr io.Writer) *cobra.Command {
	return help.Root(stdout, stderr,
		initcmd.Command(stdout), initcmd.ClientTestCommand(stdout, stderr),
		runcmd.Command(stdout), huntcmd.Command(stdout), campaign.Command(stdout),
		replaycmd.Command(stdout), replaycmd.ShrinkCommand(stdout),
		checkcmd.Command(stdout), checkcmd.ReportCommand(stdout), checkcmd.ExportCommand(stdout), serve.Command(stdout),
		simcmd.Command(stdout), bugscmd.Command(stdout), bugscmd.ReproduceCommand(stdout),
		manual.Command(stdout), listcmd.Command(stdout), doctor.Command(stdout), cleancmd.Command(stdout),
		execute.ChildCommand(stdout),
	)
}
