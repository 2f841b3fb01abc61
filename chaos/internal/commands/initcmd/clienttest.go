package initcmd

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/harness"
	"raftlab/harness/systems/program"
	"raftlab/harness/workload"
	"raftlab/internal/compose/composefile"
	"raftlab/linearizability"
)

// ClientTestCommand returns `raftlab client-test`.
func ClientTestCommand(stdout, stderr io.Writer) *cobra.Command {
	var endpoint string
	var timeout time.Duration
	var functions string
	c := &cobra.Command{
		Use:   "client-test PROGRAM",
		Short: "Check that a client program reports each operation's outcome correctly",
		Long: `Has the client program write and read keys while requests and replies are dropped, and checks that it reports a lost reply as
unknown, never as ok or failed. The program talks to a built-in server with raftd's HTTP API, or to your own running server with --endpoint.

raftlab help client documents the protocol. Exit codes: 0 the program reports outcomes correctly, 1 it doesn't, 2 inconclusive because a
test couldn't run, 3 the program doesn't work at all.`,
		Example: `  raftlab client-test ./client.py                            # built-in server
  raftlab client-test ./client.py --endpoint localhost:8000  # your own server`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return exit.Usage("client-test needs one program, such as ./client.py")
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error {
			command, err := program.Command(args[0])
			if err != nil {
				return exit.Usage("%w", err)
			}
			if _, _, err := net.SplitHostPort(endpoint); endpoint != "" && err != nil {
				return exit.Usage("--endpoint %q must be host:port", endpoint)
			}
			if err := launch.Within("timeout", timeout, time.Millisecond, time.Hour); err != nil {
				return err
			}

			ctx, stop := cli.Interruptible()
			defer stop()
			test := program.Honesty{Options: program.Options{Command: command, Stderr: stderr}, Endpoint: endpoint, Timeout: timeout}
			for _, name := range composefile.Names(functions) {
				function := linearizability.Kind(name)
				has := func(w workload.Workload) bool {
					return slices.Contains(slices.Concat(w.Functions, w.Optional), function)
				}
				if function == program.Status || function == harness.Peek {
					continue
				} else if !slices.ContainsFunc(workload.All(), has) {
					return exit.Usage("--functions: no workload has the operation %q", name)
				}
				test.Functions = append(test.Functions, function)
			}

			claims, err := test.Test(ctx)
			if ctx.Err() != nil {
				return exit.ErrInterrupted
			}
			if err != nil {
				return err
			}
			return printClaims(stdout, claims)
		},
	}

	c.Flags().StringVar(&endpoint, "endpoint", "", "host:port of a running server to test against (default: a built-in one)")
	c.Flags().StringVar(&functions, "functions", "", "operations that the program supports, such as add,read (default: get, put, delete, cas)")
	c.Flags().DurationVar(&timeout, "timeout", 2*time.Second, "timeout for each operation")
	return c
}

func printClaims(stdout io.Writer, claims []program.Claim) error {
	wrong, unknown := 0, 0
	for _, c := range claims {
		switch {
		case c.Wrong != "":
			wrong++
			fmt.Fprintf(stdout, "FAIL         %s\n             found: %s\n             fix:   %s\n", c.Text, c.Wrong, c.Change)
		case c.Untested != "":
			if c.Required {
				unknown++
			}
			fmt.Fprintf(stdout, "not covered  %s: %s\n", c.Text, c.Untested)
		default:
			fmt.Fprintf(stdout, "ok           %s\n", c.Text)
		}
	}

	if wrong > 0 {
		return exit.With(verdict.ExitFail,
			errors.New("don't rely on this client: a run could report FAIL for a correct system, or PASS for a broken one"))

	}
	if unknown > 0 {
		return exit.With(verdict.ExitUnknown, fmt.Errorf("can't tell whether this client reports lost replies correctly: %s could not run",
			humanize.Count(unknown, "test")))

	}
	return nil
}
