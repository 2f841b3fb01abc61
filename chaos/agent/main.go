//go:build linux

// Command agent injects network, process and disk faults into a container. For network faults, the agent runs in a sidecar
// container that shares the network namespace of a node and has the capability NET_ADMIN. All rules of the agent are in an
// nftables table of its own, so `agent heal` changes no other rules. The kernel counts the dropped packets.
//
//	agent wait                          wait for SIGTERM; the main process of the sidecar
//	agent version                       print the version of these commands, which the lab checks
//	agent serve                         run the commands on stdin; each line is a JSON array with the arguments of one command
//	agent quit                          end the main process of the sidecar
//	agent cut --peer IP[/in|/out] ...   drop packets from (in) or to (out) a peer, or both
//	agent shape --peer IP[/in|/out] ... [--loss 0.3] [--delay 50ms] [--jitter 10ms] [--reorder 0.2] [--duplicate 0.1] [--rate 65536]
//	                                    lose or delay packets until stdin ends; print the counters after each line on stdin
//	agent counters                      print the active rules and the packets that each has dropped, as JSON
//	agent heal [--peer IP[/in|/out]]... remove the rules for these peers; without a peer, remove all rules
//	agent keep NAME COMMAND ...         run a command such as shape until `agent restore`, and not until stdin ends; see keep
//	agent kept                          print the counters of the kept commands, as JSON
//	agent restore                       end all kept commands, and remove all rules
//	agent check                         check whether this kernel supports the rules of `agent cut`
//	agent greet PORT TEXT               send the text to each TCP connection, so that the lab can check its way to a container
//	agent hold CONTAINER                stop the processes of a container until stdin ends; see runHold
//	agent trace CONTAINER               make disk calls of the processes of a container fail or wait until stdin ends; see runTrace
//	agent clock CONTAINER OFFSET        change the wall clock of the processes of a container until stdin ends; see runClock
//	agent guard JSON                    keep the containers of a private copy inside it, and report their attempts; see runGuard
//	agent tap                           show the TCP connections of a private copy to the lab until stdin ends; see runTap
//	agent gate SERVICE PROGRAM ...      wait for the guard and the tap, and then become the program; see runGate
//	agent memory                        print how often the container of process 1 has reached its memory limit
//	agent ports                         print the TCP ports that accept connections from other hosts, as JSON
//	agent connections                   print the TCP connections with other hosts, as JSON
//	agent execute                       execute the programs that the lines on stdin name, and print their results; see runExecute
//	agent disk FLAGS -- PROGRAM ...     run a node on a disk with faults, see package disk
//	agent disk-as USER PROGRAM ...      become a program of this user, as Docker would start it
//	agent disk-ask SOCKET               send requests from stdin to a disk of `agent disk`, and print the replies
//	agent disk-check DIR                check whether `agent disk` can mount a disk below DIR
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/google/nftables"

	"raftlab/internal/backend/containers"
	"raftlab/internal/backend/rules"
	"raftlab/internal/disk"
)

// Exit codes: 0 success, 1 kernel error, 3 fault not supported by this machine, 64 wrong usage.
func main() {
	disk.RunCommand()
	err := run(os.Args[1:], os.Stdin, os.Stdout)
	if err == nil {
		return
	}
	fmt.Fprintf(os.Stderr, "agent: %v\n", err)
	switch {
	case errors.Is(err, errUsage):
		os.Exit(64)
	case errors.Is(err, errUnsupported), errors.Is(err, disk.ErrUnsupported):
		os.Exit(exitUnsupported)
	}
	os.Exit(1)
}

const exitUnsupported = 3

var errUnsupported, errUsage = rules.ErrUnsupported, rules.ErrUsage

func run(args []string, stdin io.Reader, stdout io.Writer) error {
	if len(args) == 0 {
		return errUsage
	}

	command, args := args[0], args[1:]
	switch command {
	case "cut", "heal", "counters", "check":
		conn, err := nftables.New()
		if err != nil {
			return fmt.Errorf("open netlink: %w", rules.Explain(err))
		}
		return rules.Run(conn, command, args, stdout)
	case "restore":
		conn, err := nftables.New()
		if err != nil {
			return fmt.Errorf("open netlink: %w", rules.Explain(err))
		}
		return restore(conn)
	case "kept":
		return printKept(stdout)
	case "keep", "keeper":
		if len(args) < 2 {
			return fmt.Errorf("%s needs a name and a command: %w", command, errUsage)
		}
		if command == "keeper" {
			return runKeeper(args[0], args[1:], stdout)
		}
		return keep(args[0], args[1:])
	case "shape":
		s, err := parseShape(args)
		if err != nil {
			return err
		}
		return runShape(s, stdin, stdout)
	case "hold", "trace":
		if len(args) != 1 || args[0] == "" {
			return fmt.Errorf("%s needs the id of a container: %w", command, errUsage)
		}
		if command == "trace" {
			return runTrace(args[0], untilSIGTERM(stdin), stdout)
		}
		return runHold(args[0], stdin, stdout)
	case "clock":
		if len(args) != 2 || args[0] == "" {
			return fmt.Errorf("clock needs the id of a container and an offset: %w", errUsage)
		}
		by, err := time.ParseDuration(args[1])
		if err != nil {
			return fmt.Errorf("clock: %w: %w", err, errUsage)
		}
		return runClock(args[0], by, untilSIGTERM(stdin), stdout)
	case "guard":
		var config containers.Guard
		if len(args) != 1 || json.Unmarshal([]byte(args[0]), &config) != nil {
			return fmt.Errorf("guard needs a description of the copy in JSON: %w", errUsage)
		}
		if err := installGate(); err != nil {
			return err
		}
		return runGuard(config, stdin, stdout)
	case "tap":
		return runTap(untilSIGTERM(stdin), stdout)
	case "gate":
		if len(args) < 2 {
			return fmt.Errorf("gate needs a service and a program: %w", errUsage)
		}
		return runGate(args[0], args[1:])
	case "greet":
		if len(args) != 2 {
			return fmt.Errorf("greet needs a port and a text: %w", errUsage)
		}
		return runGreet(args[0], args[1])
	case "version":
		_, err := fmt.Fprintln(stdout, containers.AgentVersion)
		return err
	case "memory":
		return runMemory("/proc", stdout)
	case "ports":
		return runPorts(stdout)
	case "connections":
		return runConnections(stdout)
	case "execute":
		return runExecute(stdin, stdout)
	case "serve":
		return serve(stdin, stdout)
	case "wait":
		signals := make(chan os.Signal, 1)
		signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
		<-signals
		return nil
	case "quit":
		return quit()
	}
	return fmt.Errorf("unknown command %q: %w", command, errUsage)
}

// untilSIGTERM returns a copy of stdin that ends when the agent gets SIGTERM, so that a command can still heal its fault.
func untilSIGTERM(stdin io.Reader) io.Reader {
	copied, write := io.Pipe()
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	go func() {
		<-signals
		write.Close()
	}()
	go func() {
		_, err := io.Copy(write, stdin)
		write.CloseWithError(err)
	}()
	return copied
}

// Reply is the output of `agent serve` after each command.
type Reply struct {
	Output      string `json:"output"`
	Error       string `json:"error,omitempty"`
	Unsupported bool   `json:"unsupported,omitempty"` // true if this machine does not support the fault
}

// serve runs all commands of a fault in one process, because some container engines need 1 s to start a process.
func serve(stdin io.Reader, stdout io.Writer) error {
	fmt.Fprintln(stdout, `"ready"`)
	lines := bufio.NewScanner(stdin)
	lines.Buffer(nil, math.MaxInt) // the peers of many links need more than the default of 64 KiB
	for lines.Scan() {
		var (
			args   []string
			output strings.Builder
			reply  Reply
		)
		err := json.Unmarshal(lines.Bytes(), &args)
		if err == nil {
			err = run(args, strings.NewReader(""), &output)
		}

		reply.Output = output.String()
		if err != nil {
			reply.Error = err.Error()
			reply.Unsupported = errors.Is(err, errUnsupported)
		}
		if err := json.NewEncoder(stdout).Encode(reply); err != nil {
			return err
		}
	}
	return nil
}
