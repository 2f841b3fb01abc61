//go:build unix

package main

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"raftlab/node/client"
)

// forwarded are the signals that raftd lock passes on. The first four end a wait for the lock, and go to the whole job. The others mean
// something else to each program, so they go only to the process group of the command.
var forwarded = []os.Signal{unix.SIGTERM, unix.SIGINT, unix.SIGHUP, unix.SIGQUIT, unix.SIGUSR1, unix.SIGUSR2, unix.SIGALRM, unix.SIGWINCH}

func endsWait(s os.Signal) bool { return slices.Contains(forwarded[:4], s) }

// supervisor decides which signals a job gets, and when.
//
// The job gets SIGTERM when the context of the lease ends, a tenth of the TTL before the lease can expire, and SIGKILL half way through
// this time. Processes that outlive the command get SIGTERM after --grace, and SIGKILL after twice this time.
type supervisor struct {
	*locker
	lease    *client.Lease
	margin   time.Duration // between SIGKILL and the expiry of the lease
	guard    *guard
	tty      *terminal
	warnings io.Writer // never blocks, because the supervisor must stop the job in time

	got    map[unix.Signal]bool // the signals that raftd lock has passed on to the whole job
	asks   bool                 // the command is stopped until it gets the terminal
	lost   bool                 // the lease has ended
	result error                // of the command; nil while it runs

	next unix.Signal      // the job gets this signal
	due  <-chan time.Time // at this time
	told unix.Signal      // the last signal about which raftd lock has warned
}

// supervise runs the command in a process group of its own, and returns when the job is gone.
func (l *locker) supervise(path string, words, environment []string, lease *client.Lease) error {
	warnings := newLogWriter(l.stderr, slog.New(slog.DiscardHandler))
	defer warnings.Close()
	s := &supervisor{locker: l, lease: lease, margin: l.ttl / 20, tty: openTerminal(), warnings: warnings, got: map[unix.Signal]bool{}}
	defer s.tty.close()

	signal.Notify(make(chan os.Signal, 1), unix.SIGTSTP, unix.SIGTTIN, unix.SIGPIPE) // this process must go on renewing
	s.tty.lent = lendsAtOnce()

	var err error
	s.guard, err = startGuard(newOrder(path, words, s.tty.lent, s.deadline()), environment)
	if err != nil {
		s.tty.takeBack(0)
		return err
	}
	defer s.tty.takeBack(s.guard.job.group)

	// A warning must not stop this process. Nor may the terminal stop the witness before its exec, for which exec.Cmd.Start waits: nobody
	// would continue the group. The witness inherits ignored signals (execve(2)); the command must not, so this comes only now.
	signal.Ignore(unix.SIGTSTP, unix.SIGTTIN, unix.SIGTTOU)
	s.tty.observe(s.guard.job.group)
	return s.awaitJob()
}

func (s *supervisor) deadline() time.Time { return s.lease.Expires().Add(-s.margin) }

func (s *supervisor) awaitJob() error {
	statuses := make(chan unix.WaitStatus)
	go s.guard.follow(statuses, s.warnings)

	ticks := time.NewTicker(min(s.margin, time.Second))
	defer ticks.Stop()

	leaseEnds := s.lease.Context().Done()
	for {
		s.asks = s.asks && !s.tty.lend(s.guard.job.group)

		select {
		case received := <-s.signals:
			s.forward(received.(unix.Signal))
		case <-ticks.C:
			s.guard.allow(s.deadline())
		case <-leaseEnds:
			leaseEnds = nil
			s.lost = true
			s.schedule(unix.SIGKILL, min(s.margin, time.Until(s.deadline())))
			_ = s.guard.job.stop(unix.SIGTERM) // the job may have ended
		case <-s.due:
			err := s.escalate()
			if err != nil {
				return err
			}
		case status, remains := <-statuses:
			if !remains {
				return s.outcome()
			}
			s.noteStatus(status)
		}
	}
}

func (s *supervisor) schedule(next unix.Signal, after time.Duration) {
	s.next = next
	s.due = time.After(after)
}

func (s *supervisor) forward(received unix.Signal) {
	if !endsWait(received) {
		if s.result == nil {
			_ = unix.Kill(-s.guard.job.group, received) // the command may have just ended
		}
		return
	}

	s.got[received] = true
	s.interrupted = s.interrupted || received == unix.SIGINT
	err := s.guard.job.stop(received)

	cutsRemains := s.result != nil && err == nil
	if cutsRemains {
		s.result = signalError{signal: received}
		s.hurry(received)
	}
}

// noteStatus handles a stop or the end of the command. It undoes Ctrl-Z, which would leave the terminal to a stopped holder.
func (s *supervisor) noteStatus(status unix.WaitStatus) {
	switch stop := status.StopSignal(); {
	case hasEnded(status):
		s.noteEnd(status)
	case stop == unix.SIGTSTP:
		_ = unix.Kill(-s.guard.job.group, unix.SIGCONT)
	case stop == unix.SIGTTIN, stop == unix.SIGTTOU:
		s.asks = true
	}
}

// noteEnd gives the remaining processes time to finish. A filter such as the gzip in `tee >(gzip)` always ends after the command.
func (s *supervisor) noteEnd(status unix.WaitStatus) {
	cause := status.Signal()
	gotInterrupt := s.tty.sawInterrupt() || cause == unix.SIGINT
	s.ctrlC = gotInterrupt && !s.got[unix.SIGINT] && foreground(s.tty.fd) == s.guard.job.group
	s.interrupted = s.interrupted || s.ctrlC
	s.asks = false
	s.tty.takeBack(s.guard.job.group) // a further Ctrl-C must reach processes outside this group

	s.result = exitError{code: codeOf(status)}
	if !s.lost {
		s.schedule(unix.SIGTERM, s.grace)
	}
	if s.got[cause] {
		s.result = signalError{signal: cause}
		s.hurry(cause)
	} else if s.ctrlC && cause == unix.SIGINT {
		s.hurry(cause)
	}
}

// hurry shortens the wait for the remaining processes, which have got a signal to end.
func (s *supervisor) hurry(sent unix.Signal) {
	switch {
	case s.next != unix.SIGTERM:
	case sent == unix.SIGTERM: // a second one might break off their cleaning up
		s.schedule(unix.SIGKILL, s.grace)
	case sent == unix.SIGINT, sent == unix.SIGQUIT: // the background steps of a script ignore these two (bash(1), SIGNALS)
		s.schedule(unix.SIGTERM, min(s.grace, time.Second))
	}
}

// escalate sends the signal that is due. It returns an error if the wait for the job has no more use.
func (s *supervisor) escalate() error {
	job := s.guard.job
	sent := s.next
	err := job.stop(sent)

	isNews := !s.lost && sent != s.told && !errors.Is(err, unix.ESRCH)
	if isNews {
		s.told = sent
		fmt.Fprintf(s.warnings, "raftd: warning: sent %s to leftover processes; if they need more time, raise --grace (%v)\n",
			unix.SignalName(sent), s.grace)
	}

	switch {
	case sent == unix.SIGTERM:
		s.schedule(unix.SIGKILL, s.grace)
	case !s.lost: // a process may belong to another user, so this process keeps the lock for it
		s.schedule(unix.SIGKILL, time.Second)
	case survives(job.kill, min(s.margin, time.Second)):
		return exitError{exitLost, fmt.Errorf("the lock %q was lost, but one of the command's processes (process group %d) is still running as "+
			"another user; stop it, and put sudo before raftd lock", s.operands[0], job.group)}
	default:
		return s.outcome()
	}
	return nil
}

// outcome replaces the result of a command whose job was still running when its lease ended.
func (s *supervisor) outcome() error {
	if s.lease.Context().Err() != nil {
		return exitError{exitLost, fmt.Errorf("the lock %q was lost, so the command was stopped", s.operands[0])}
	}
	return s.result
}

// codeOf returns the exit code as a shell does.
func codeOf(status unix.WaitStatus) int {
	if status.Signaled() {
		return 128 + int(status.Signal())
	}
	return status.ExitStatus()
}

// survives reports whether a job still has processes of another user after a while. `kill` sends SIGKILL, which fails with EPERM for
// such a process (kill(2)).
func survives(kill func() error, wait time.Duration) bool {
	ticks := time.NewTicker(5 * time.Millisecond)
	defer ticks.Stop()
	for end := time.Now().Add(wait); !errors.Is(kill(), unix.ESRCH) && time.Now().Before(end); {
		<-ticks.C
	}
	return errors.Is(kill(), unix.EPERM)
}
