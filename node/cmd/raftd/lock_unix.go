//go:build unix

package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"raftlab/node/client"
)

// forwarded are the signals that raftd lock passes on to the process group of its command. The first four also end a wait for the lock.
var forwarded = []os.Signal{unix.SIGTERM, unix.SIGINT, unix.SIGHUP, unix.SIGQUIT, unix.SIGUSR1, unix.SIGUSR2, unix.SIGALRM, unix.SIGWINCH}

func endsWait(s os.Signal) bool { return slices.Contains(forwarded[:4], s) }

// supervise runs the command in a process group of its own, and returns when this group has ended. The group gets SIGTERM when the context
// of the lease ends, a tenth of the TTL before the lease can expire, and SIGKILL half way through this time.
func (l *locker) supervise(command *exec.Cmd, lease *client.Lease, g *guard) error {
	runtime.LockOSThread() // see dieWithParent
	defer runtime.UnlockOSThread()
	tty := openTerminal()
	tty.lent = lendsAtOnce()
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Foreground: tty.lent}
	dieWithParent(command.SysProcAttr)
	signal.Notify(make(chan os.Signal, 1), unix.SIGTSTP, unix.SIGTTIN, unix.SIGPIPE) // this process must go on renewing
	err := command.Start()
	if err != nil {
		tty.close(0)
		return cannotRun(err)
	}
	group, margin := command.Process.Pid, l.ttl/20
	defer tty.close(group)
	defer unix.Kill(-group, unix.SIGKILL)
	g.allow(group, lease.Expires().Add(-margin))
	exited, asks := make(chan unix.WaitStatus, 1), make(chan struct{}, 1)
	go func() { exited <- awaitExit(group, asks) }()
	ticks := time.NewTicker(min(margin, time.Second))
	defer ticks.Stop()
	var result error
	var kill <-chan time.Time
	var asked, signaled bool
	for lost, running := lease.Context().Done(), true; running || hasProcesses(group); {
		asked = asked && !tty.lend(group)
		select {
		case s := <-l.signals:
			_ = unix.Kill(-group, s.(syscall.Signal)) // the group may have ended
			if endsWait(s) {
				signaled = true
				_ = unix.Kill(-group, unix.SIGCONT) // a stopped process would not get it
			}
		case <-asks:
			asked = true
		case <-ticks.C:
			g.allow(group, lease.Expires().Add(-margin))
		case <-lost:
			lost, kill = nil, time.After(min(margin, time.Until(lease.Expires())-margin))
			_ = unix.Kill(-group, unix.SIGTERM)
		case <-kill:
			_ = unix.Kill(-group, unix.SIGKILL)
			if !survives(func() error { return unix.Kill(-group, 0) }, min(margin, time.Second)) {
				return l.outcome(result, running, lease)
			}
			if lost == nil { // until then, this process keeps the lock for them
				return exitError{exitLost, fmt.Errorf("the lock %q was lost, but the process group %d still runs as another user; "+
					"stop it, and put sudo before raftd lock", l.operands[0], group)}
			}
		case status := <-exited:
			running, result = false, l.outcome(exitError{code: codeOf(status)}, true, lease)
			l.interrupted = status.Signal() == unix.SIGINT && !signaled && foreground(tty.fd) == group
			if lost != nil {
				kill = time.After(l.grace)
				_ = unix.Kill(-group, unix.SIGTERM)
			}
			ticks.Reset(min(margin, 20*time.Millisecond)) // nothing else tells when the group is empty
		}
	}
	return result
}

// outcome replaces the result of a command that was still running when its lease ended.
func (l *locker) outcome(result error, running bool, lease *client.Lease) error {
	if running && lease.Context().Err() != nil {
		return exitError{exitLost, fmt.Errorf("the lock %q was lost, so the command was stopped", l.operands[0])}
	}
	return result
}

// awaitExit tells `asks` when the command needs the terminal. It undoes Ctrl-Z, which would leave the terminal to a stopped holder.
func awaitExit(pid int, asks chan<- struct{}) unix.WaitStatus {
	for {
		var status unix.WaitStatus
		_, err := unix.Wait4(pid, &status, unix.WUNTRACED, nil)
		switch stop := status.StopSignal(); {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return exitFailure << 8 // the status of this exit code
		case status.Exited(), status.Signaled():
			return status
		case stop == unix.SIGTSTP:
			_ = unix.Kill(-pid, unix.SIGCONT)
		case stop == unix.SIGTTIN, stop == unix.SIGTTOU:
			asks <- struct{}{}
		}
	}
}

// codeOf returns the exit code as a shell does.
func codeOf(status unix.WaitStatus) int {
	if status.Signaled() {
		return 128 + int(status.Signal())
	}
	return status.ExitStatus()
}

// hasProcesses first reaps the orphans of the group, which become children of raftd lock if it is the first process of a container.
func hasProcesses(group int) bool {
	for reaped := 1; reaped > 0; {
		reaped, _ = unix.Wait4(-group, nil, unix.WNOHANG, nil)
	}
	return !errors.Is(unix.Kill(-group, 0), unix.ESRCH)
}

// survives reports whether a group that has got SIGKILL still has processes of another user after a while. `probe` sends the signal 0,
// which fails with EPERM if the caller may signal none of the processes (kill(2)).
func survives(probe func() error, wait time.Duration) bool {
	ticks := time.NewTicker(5 * time.Millisecond)
	defer ticks.Stop()
	for end := time.Now().Add(wait); !errors.Is(probe(), unix.ESRCH) && time.Now().Before(end); {
		<-ticks.C
	}
	return errors.Is(probe(), unix.EPERM)
}

// guard is a second process, which kills the process group of the command if raftd lock is killed or suspended.
type guard struct {
	process *exec.Cmd
	orders  io.WriteCloser
}

func startGuard() (*guard, error) {
	self, err := os.Executable()
	g := &guard{process: exec.Command(self, guardCommand)}
	g.process.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // a signal to the group of raftd lock must not reach it
	if err == nil {
		g.orders, err = g.process.StdinPipe()
	}
	if err == nil {
		err = g.process.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("start the process that guards the command: %w", err)
	}
	return g, nil
}

// allow lets the group run until the given time. Without a guard, raftd lock still ends the group itself.
func (g *guard) allow(group int, until time.Time) {
	fmt.Fprintln(g.orders, group, until.UnixNano())
}

func (g *guard) dismiss() {
	_ = g.process.Process.Kill()
	_ = g.process.Wait() // reports the signal
}

// runGuard is the main function of a guard. It kills the group when the last order runs out, or its input ends.
func runGuard(orders io.Reader) error {
	signal.Ignore(forwarded...) // a service manager sends its signal to all processes
	var expiry *time.Timer
	for kill := func() {}; ; {
		var group int
		var until int64
		_, err := fmt.Fscanln(orders, &group, &until)
		if err != nil || group <= 1 {
			kill()
			return nil
		}
		if expiry != nil {
			expiry.Stop()
		}
		kill = func() {
			_ = unix.Kill(-group, unix.SIGKILL)
			os.Exit(exitOK) // another group may get this number later
		}
		expiry = time.AfterFunc(time.Until(time.Unix(0, until)), kill)
	}
}
