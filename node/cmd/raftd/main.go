// Command raftd runs one node of a replicated key-value store. Clients, other nodes and browsers use the same port. raftd --help
// lists the other commands, such as raftd backup, raftd get and raftd lock.
//
// The exit code is 0 after SIGTERM or SIGINT, 1 after an error, and 64 for an invalid command line. SIGHUP reloads the
// certificates and tokens.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"

	ownversion "raftlab/internal/host/version"
	"raftlab/node/internal/wal"
	"raftlab/node/storage"
	"raftlab/node/storage/vfs"
)

const (
	exitOK      = 0
	exitFailure = 1
	exitNoKey   = 2 // raftd get has not found the key, or raftd members remove the member
	exitUnknown = 3 // a write may have taken effect
	exitUsage   = 64
	exitLocked  = 75 // raftd lock has given up behind another holder
	exitLost    = 76 // raftd lock has stopped its command
)

// exitError is an error with its own exit code. If err is nil, raftd prints nothing.
type exitError struct {
	code int
	err  error
}

func (e exitError) Error() string { return fmt.Sprint(e.err) }
func (e exitError) Unwrap() error { return e.err }

// guardCommand starts the second process of raftd lock. It is not for users.
const guardCommand = "lock-guard"

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

// run executes a command and returns the exit code. run prints an error as one line on stderr.
func run(args []string, stdout, stderr io.Writer) int {
	command := "serve"
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		command, args = args[0], args[1:]
	} else if len(args) > 0 && (args[0] == "--version" || args[0] == "-version") {
		command, args = "version", args[1:]
	}
	var err error
	switch command {
	case "serve":
		err = serve(args, stdout, stderr)
	case "health":
		err = health(newSession(command, args, stdout, stderr))
	case "status":
		err = showStatus(newSession(command, args, stdout, stderr))
	case "members":
		err = members(args, stdout, stderr)
	case "version":
		err = parseCommand(flag.NewFlagSet("raftd version", flag.ContinueOnError), args, stdout, stderr)
		if err == nil {
			fmt.Fprintln(stdout, version())
		}
	case "backup":
		err = backup(newSession(command, args, stdout, stderr))
	case "restore":
		err = restore(args, stdout, stderr)
	case "recover":
		err = recoverCluster(args, stdout, stderr)
	case "wal":
		err = inspectLog(args, stdout)
	case "get":
		err = getKey(newSession(command, args, stdout, stderr))
	case "put":
		err = putKey(newSession(command, args, stdout, stderr))
	case "delete":
		err = deleteKey(newSession(command, args, stdout, stderr))
	case "list":
		err = listKeys(newSession(command, args, stdout, stderr))
	case "import":
		err = importKeys(newSession(command, args, stdout, stderr))
	case "watch":
		err = watchKeys(newSession(command, args, stdout, stderr))
	case "lock":
		err = lockAndRun(newSession(command, args, stdout, stderr))
	case guardCommand:
		err = runGuard(args)
	case "help":
		if len(args) > 0 && args[0] == "help" {
			args = nil
		}
		// After -- or a flag, --help would be data, and the command would run.
		end := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "-") })
		if end >= 0 {
			args = args[:end]
		}
		return run(append(slices.Clone(args), "--help"), stdout, stderr)
	default:
		err = misused("unknown command %q; the commands are serve, get, put, delete, list, import, watch, lock, "+
			"status, members, health, backup, restore, recover, wal and version", command)
	}
	return report(err, stderr)
}

// report prints an error, and returns its exit code.
func report(err error, stderr io.Writer) int {
	if err == nil || errors.Is(err, flag.ErrHelp) {
		return exitOK
	}
	if caught := (signalError{}); errors.As(err, &caught) {
		report(caught.err, stderr)
		return caught.die()
	}
	exit := exitError{code: exitFailure}
	if errors.As(err, &exit) && exit.err == nil {
		return exit.code
	}
	lines := newLogWriter(stderr, slog.New(slog.DiscardHandler)) // a direct write to stderr would block on a full pipe
	defer lines.Close()
	if usage := (usageError{}); errors.As(err, &usage) {
		fmt.Fprintf(lines, "raftd: %v; see raftd --help\n", err)
		return exitUsage
	}
	fmt.Fprintf(lines, "raftd: %v\n", err)
	return exit.code
}

type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

func serve(args []string, stdout, stderr io.Writer) error {
	o, err := parseOptions(args, stdout)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	// Otherwise SIGPIPE would end the node when the process that reads the log has ended.
	signal.Ignore(syscall.SIGPIPE)
	// SIGHUP reloads the certificates and tokens. Without this handler, SIGHUP from logrotate or a closed terminal would end the node.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	logger, lines := o.logger(logOutput(stderr))
	defer lines.Close()
	o.heap = limitHeap(o.memory, logger)
	for _, w := range append(o.warnings, o.loweredFlags(o.measuredLimits())...) {
		logger.Warn(w)
	}
	if onLoopback(o.listen) && !onLoopback(o.advertise) {
		logger.Warn("this node listens only on loopback, so other machines cannot reach it; add --listen :PORT", "listen", o.listen, "advertise", o.advertise)
	}
	return runNode(ctx, o, hangups, logger)
}

// inspectLog executes raftd wal, which reads the log without changing it.
func inspectLog(args []string, stdout io.Writer) error {
	if slices.ContainsFunc(args, isHelp) {
		printUsage("raftd wal", stdout)
		return nil
	}
	if len(args) != 2 || args[0] != "dump" && args[0] != "verify" {
		return usageError{errors.New("usage: raftd wal dump DIR to print every record, or raftd wal verify DIR to check the log for damage")}
	}
	if args[0] == "dump" {
		return wal.Dump(vfs.OS{}, args[1], stdout)
	}
	return storage.Verify(vfs.OS{}, args[1], stdout)
}

func version() string { return "raftd " + ownversion.String() + " " + runtime.Version() }
