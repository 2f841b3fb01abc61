package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/harness"
	"raftlab/harness/systems/program"
	"raftlab/harness/workload"
	"raftlab/internal/compose/composefile"
	"raftlab/linearizability"
)

func clientTestCommand(stdout, stderr io.Writer) *cobra.Command {
	var endpoint string
	var timeout time.Duration
	var functions string
	c := &cobra.Command{
		Use:   "client-test PROGRAM",
		Short: "Test whether a client program reports the correct outcome of each operation",
		Long: `Lets the client program write and read keys while some requests and answers are lost. Then it checks that the program has
reported a lost answer as unknown, and not as a success or a failure. The program talks to a small server with the HTTP API
of raftd, or with --endpoint to your own server, which must be running.

raftlab help client documents the protocol. Exit codes: 0 the program is honest, 1 it is not, 2 this is not known, because a test
was not possible, 3 the program does not work at all.`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return usage("client-test needs one program, such as ./client.py")
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error {
			command, err := program.Command(args[0])
			if err != nil {
				return usage("%w", err)
			}
			if _, _, err := net.SplitHostPort(endpoint); endpoint != "" && err != nil {
				return usage("--endpoint %q must be host:port", endpoint)
			}
			if err := within("timeout", timeout, time.Millisecond, time.Hour); err != nil {
				return err
			}

			ctx, stop := interruptible()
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
					return usage("--functions: no workload has the function %q", name)
				}
				test.Functions = append(test.Functions, function)
			}

			claims, err := test.Test(ctx)
			if ctx.Err() != nil {
				return exit{code: verdict.ExitInterrupted}
			}
			if err != nil {
				return err
			}
			return printClaims(stdout, claims)
		},
	}

	c.Flags().StringVar(&endpoint, "endpoint", "", "host:port of your own running server")
	c.Flags().StringVar(&functions, "functions", "", "functions that the program has, such as add,read (default: get, put, delete, cas)")
	c.Flags().DurationVar(&timeout, "timeout", 2*time.Second, "timeout of one operation")
	return c
}

func printClaims(stdout io.Writer, claims []program.Claim) error {
	wrong, unknown := 0, 0
	for _, c := range claims {
		switch {
		case c.Wrong != "":
			wrong++
			fmt.Fprintf(stdout, "WRONG       %s\n            found:  %s\n            change: %s\n", c.Text, c.Wrong, c.Change)
		case c.Untested != "":
			if c.Required {
				unknown++
			}
			fmt.Fprintf(stdout, "not tested  %s: %s\n", c.Text, c.Untested)
		default:
			fmt.Fprintf(stdout, "ok          %s\n", c.Text)
		}
	}

	if wrong > 0 {
		return exit{verdict.ExitFail,
			errors.New("do not rely on this client: a run could report FAIL for a correct system, or PASS for a faulty system")}
	}
	if unknown > 0 {
		return exit{verdict.ExitUnknown, fmt.Errorf("it is not known whether this client reports lost answers correctly: %s not possible",
			humanize.Count(unknown, "test"))}
	}
	return nil
}
