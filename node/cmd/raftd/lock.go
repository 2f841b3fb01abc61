package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"raftlab/node/client"
	"raftlab/node/internal/kv"
)

// The command of raftd lock gets these variables.
const (
	lockNameVariable  = "RAFTD_LOCK_NAME"
	lockTokenVariable = "RAFTD_LOCK_TOKEN"
)

// locker executes raftd lock. It avoids what users of `consul lock` have reported: an election does not end the command (consul#1162), a
// holder that is cut off stops by its own clock (consul#985, #1843), and no signal or shell leaves a process behind (consul#2022, #2489).
//
// The job is the command with the processes that it starts. The lock is held until the job is gone.
type locker struct {
	*session
	ttl, grace time.Duration
	noWait     bool
	signals    chan os.Signal

	interrupted bool // raftd lock must die of SIGINT, as flock does, whatever the command has made of this signal
	ctrlC       bool // a Ctrl-C has reached only the process group of the command
}

func lockAndRun(s *session) error {
	l := &locker{session: s, signals: make(chan os.Signal, 16)}
	s.flags.DurationVar(&l.ttl, "ttl", 15*time.Second, "how long the lock stays held after its holder dies or is partitioned")
	s.flags.DurationVar(&s.timeout, "timeout", 0, "how long to wait for the lock (default forever, or 10s with --no-wait)")
	s.flags.BoolVar(&l.noWait, "no-wait", false, "fail immediately if the lock is held")
	s.flags.DurationVar(&l.grace, "grace", 10*time.Second, "time to wait before sending SIGTERM to leftover processes, and again before SIGKILL")
	return s.run("NAME -- COMMAND ARGS...", 2, math.MaxInt, l.run)
}

func (l *locker) run() error {
	switch {
	case l.dashes != 1 && (l.dashes != 0 || len(l.operands) < 3 || l.operands[1] != "--"):
		return misused("usage: raftd lock NAME -- COMMAND ARGS...")
	case l.ttl < time.Second || l.ttl > kv.TTLMax:
		return misused("--ttl %v must be between 1s and %gh", l.ttl, kv.TTLMax.Hours())
	case l.timeout < 0:
		return misused("--timeout %v must not be negative", l.timeout)
	case l.grace < 0:
		return misused("--grace %v must not be negative", l.grace)
	}

	name, words := l.operands[0], l.operands[2-l.dashes:]
	path, err := exec.LookPath(words[0])            // a mistake shows before the wait
	if err != nil && !errors.Is(err, exec.ErrDot) { // as for a shell, PATH may name the current directory
		return cannotRun(err)
	}

	notifyUnlessIgnored(l.signals)
	err = l.runLocked(name, path, words)
	l.passInterrupt()
	signal.Stop(l.signals)

	for len(l.signals) > 0 { // these have come during the release
		l.interrupted = <-l.signals == syscall.SIGINT || l.interrupted
	}
	if l.interrupted {
		return signalError{syscall.SIGINT, err}
	}
	return err
}

// notifyUnlessIgnored leaves a signal ignored, as under nohup, so that the command inherits this.
func notifyUnlessIgnored(signals chan<- os.Signal) {
	for _, s := range forwarded {
		if !signal.Ignored(s) {
			signal.Notify(signals, s)
		}
	}
}

func (l *locker) runLocked(name, path string, words []string) error {
	lease, err := l.await(name)
	if err != nil {
		return err
	}
	defer l.release(lease)

	environment := append(os.Environ(), lockNameVariable+"="+name, lockTokenVariable+"="+strconv.FormatUint(uint64(lease.Token()), 10))
	return l.supervise(path, words, environment, lease)
}

// holderName tells an operator where to find this process.
func holderName() string {
	machine, err := os.Hostname()
	if err != nil {
		machine = "an unknown machine"
	}
	return fmt.Sprintf("process %d on %s", os.Getpid(), strings.ToValidUTF8(machine, "?"))
}

// cannotRun returns the exit codes of a shell.
func cannotRun(err error) error {
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, os.ErrNotExist) {
		return exitError{127, err}
	}
	return exitError{126, err}
}

// patience is the time after which a waiter tells if the cluster does not answer, and the time that a release may take.
const patience = 5 * time.Second

// await waits for the lock. A signal that would end the command ends the wait (consul#4439).
func (l *locker) await(name string) (lease *client.Lease, err error) {
	acquire := l.client.Elect
	if l.noWait {
		acquire = l.client.TryElect
	}
	if l.noWait && l.timeout == 0 {
		l.timeout = 2 * patience
	}
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel()
	if l.timeout > 0 {
		ctx, cancel = context.WithTimeout(ctx, l.timeout)
		defer cancel()
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		lease, err = acquire(ctx, name, holderName(), l.ttl)
	}()
	defer time.AfterFunc(patience, func() { l.warnIfDown(ctx, name) }).Stop()
	for {
		select {
		case <-done:
			if errors.Is(err, client.ErrLocked) {
				return nil, exitError{exitLocked, err}
			}
			return lease, err
		case s := <-l.signals:
			if !endsWait(s) {
				continue
			}
			cancel()
			<-done
			if lease != nil {
				l.release(lease)
			}
			return nil, signalError{signal: s.(syscall.Signal)}
		}
	}
}

func (l *locker) warnIfDown(waiting context.Context, name string) {
	ctx, cancel := context.WithTimeout(waiting, patience)
	defer cancel()
	_, _, err := l.client.Leader(ctx, name)
	if errors.Is(err, context.DeadlineExceeded) && waiting.Err() == nil {
		l.warn(fmt.Errorf("still waiting for the cluster: %w", l.explain(err)))
	}
}

func (l *locker) release(lease *client.Lease) {
	ctx, cancel := context.WithTimeout(l.ctx, patience)
	defer cancel()
	err := lease.Release(ctx)
	if err != nil {
		l.warn(fmt.Errorf("the lock may remain held for up to %v: %w", l.ttl, err))
	}
}
