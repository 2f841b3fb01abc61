//go:build unix

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The guard is a second process, between raftd lock and the command. It starts the command, tells raftd lock what becomes of it, and
// exits when the job is gone. It kills the job if raftd lock is killed or suspended. If the guard is killed, raftd lock takes its place.
//
// The two processes exchange JSON through a socket. raftd lock sends an order, and then each new deadline. The guard sends a receipt, and
// then each status of the command.

// order tells the guard what to run. It has bytes, because JSON would change a string that is not UTF-8.
type order struct {
	Path       []byte
	Words      [][]byte
	Foreground bool      // the command gets the terminal
	Deadline   time.Time // for the job, until a later one comes
}

func newOrder(path string, words []string, foreground bool, deadline time.Time) order {
	o := order{Path: []byte(path), Foreground: foreground, Deadline: deadline}
	for _, w := range words {
		o.Words = append(o.Words, []byte(w))
	}
	return o
}

// receipt has the process id of the command, or the reason why it could not start.
type receipt struct {
	Command int
	Errno   syscall.Errno
}

// guard is the guard as raftd lock sees it.
type guard struct {
	process *exec.Cmd
	orders  *json.Encoder
	reports *json.Decoder
	job     *job
}

// startGuard returns when the command runs.
func startGuard(o order, environment []string) (*guard, error) {
	g := &guard{job: newJob()}
	err := g.launch(environment)
	if err != nil {
		return nil, fmt.Errorf("start the supervisor process: %w", err)
	}

	var r receipt
	_ = g.orders.Encode(o) // after an error, no receipt comes
	err = g.reports.Decode(&r)
	switch {
	case err != nil:
		err = g.process.Wait()
		g.job.moveTo(os.Getpid())
		survives(g.job.kill, time.Second) // the command may have started
		return nil, fmt.Errorf("the supervisor process exited: %v", err)
	case r.Errno != 0:
		_ = g.process.Wait()
		return nil, cannotRun(fmt.Errorf("run %s: %w", o.Path, r.Errno))
	}

	g.job.group = r.Command
	g.job.dieWithCaller()
	return g, nil
}

// launch starts the process. Its socket keeps its number, because exec.Cmd.ExtraFiles would replace a descriptor 3 that the command
// should inherit.
func (g *guard) launch(environment []string) error {
	self, err := ownProgram()
	if err != nil {
		return err
	}

	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return err
	}
	defer unix.Close(ends[1])
	unix.CloseOnExec(ends[0])
	socket := os.NewFile(uintptr(ends[0]), guardCommand)
	g.orders = json.NewEncoder(socket)
	g.reports = json.NewDecoder(socket)

	g.process = &exec.Cmd{
		Path: self, Args: []string{"guard", guardCommand, strconv.Itoa(ends[1])}, Env: environment,
		Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
		SysProcAttr: &syscall.SysProcAttr{Setpgid: true}, // a signal to the group of raftd lock must not reach it
	}
	err = g.process.Start()
	if err != nil {
		return err
	}

	g.job.moveTo(g.process.Process.Pid)
	return nil
}

// allow lets the job run until the given time. Without a guard, raftd lock still ends the job itself.
func (g *guard) allow(until time.Time) {
	_ = g.process.Process.Signal(unix.SIGCONT) // a stopped guard would neither read nor report
	_ = g.orders.Encode(until)
}

// follow sends each status of the command, and closes the channel when the job is gone.
func (g *guard) follow(statuses chan<- unix.WaitStatus, warnings io.Writer) {
	defer close(statuses)

	ended := false
	for status := unix.WaitStatus(0); g.reports.Decode(&status) == nil; {
		ended = hasEnded(status)
		statuses <- status
	}

	err := g.process.Wait()
	if err == nil {
		return
	}

	g.job.moveTo(os.Getpid())
	fmt.Fprintf(warnings, "raftd: warning: the supervisor process exited: %v\n", err)
	if !ended {
		awaitCommand(g.job.group, g.job.group, func(status unix.WaitStatus) { statuses <- status })
	}
	g.job.awaitEnd()
}

// runGuard is the main function of a guard. Its argument is the descriptor of its socket.
func runGuard(args []string) error {
	if len(args) != 1 {
		return misused("%s is internal to raftd lock", guardCommand)
	}
	fd, err := strconv.Atoi(args[0])
	if err != nil {
		return usageError{err}
	}
	unix.CloseOnExec(fd)
	socket := os.NewFile(uintptr(fd), guardCommand)
	orders := json.NewDecoder(socket)
	reports := json.NewEncoder(socket) // fails if raftd lock was killed, which enforceDeadlines notices

	nameGuard()
	relaySignals()
	j := newJob()

	var o order
	err = orders.Decode(&o)
	if err != nil {
		return fmt.Errorf("read the instructions from raftd lock: %w", err)
	}

	j.group, err = o.start()
	r := receipt{Command: j.group}
	if err != nil && !errors.As(err, &r.Errno) {
		return err
	}
	_ = reports.Encode(r)
	if err != nil {
		return nil
	}

	go enforceDeadlines(j, o.Deadline, orders)
	awaitCommand(-1, j.group, func(status unix.WaitStatus) { _ = reports.Encode(status) })
	reapJob(j)
	return nil
}

// relaySignals passes signals on to raftd lock. A command sends them to its parent, and a service manager to all processes. The guard
// cannot ignore them, because the command would inherit this.
func relaySignals() {
	signals := make(chan os.Signal, len(forwarded))
	notifyUnlessIgnored(signals)

	parent := os.Getppid()
	go func() {
		for s := range signals {
			if os.Getppid() == parent {
				_ = unix.Kill(parent, s.(unix.Signal))
			}
		}
	}()
}

// start returns the process id of the command. Like execvp(3), it gives a file that is no program to the shell.
func (o order) start() (int, error) {
	var words []string
	for _, w := range o.Words {
		words = append(words, string(w))
	}
	attributes := &syscall.ProcAttr{
		Env: os.Environ(), Files: []uintptr{0, 1, 2}, Sys: &syscall.SysProcAttr{Setpgid: true, Foreground: o.Foreground},
	}

	pid, err := syscall.ForkExec(string(o.Path), words, attributes)
	if errors.Is(err, unix.ENOEXEC) {
		return syscall.ForkExec("/bin/sh", append([]string{"sh", string(o.Path)}, words[1:]...), attributes)
	}
	return pid, err
}

// enforceDeadlines kills the job when the last deadline has passed, or raftd lock has ended. It goes on until the guard exits, because a
// process can start another one just before it is killed.
func enforceDeadlines(j *job, deadline time.Time, orders *json.Decoder) {
	expiry := time.NewTimer(time.Until(deadline))
	go func() {
		for orders.Decode(&deadline) == nil {
			expiry.Reset(time.Until(deadline))
		}
		expiry.Reset(0)
	}()
	<-expiry.C

	for wait := time.Millisecond; ; wait = min(2*wait, time.Second) {
		_ = j.kill()
		time.Sleep(wait)
	}
}

// awaitCommand reports each stop of the command, and at last its end. It reaps the children that `children` selects, as in wait4(2).
func awaitCommand(children, command int, report func(unix.WaitStatus)) {
	for {
		var status unix.WaitStatus
		pid, err := unix.Wait4(children, &status, unix.WUNTRACED, nil)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			status = exitFailure << 8 // the status of this exit code
		case pid != command:
			continue
		}

		report(status)
		if hasEnded(status) {
			return
		}
	}
}

func hasEnded(status unix.WaitStatus) bool { return status.Exited() || status.Signaled() }

// reapJob returns when the guard has no more children, and the job is gone.
func reapJob(j *job) {
	for {
		_, err := unix.Wait4(-1, nil, 0, nil)
		if errors.Is(err, unix.ECHILD) {
			break
		}
	}
	j.awaitEnd()
}

// awaitEnd polls, because nothing tells when the last process of a job ends that is no child of the caller.
func (j *job) awaitEnd() {
	for j.hasProcesses() {
		time.Sleep(20 * time.Millisecond)
	}
}
