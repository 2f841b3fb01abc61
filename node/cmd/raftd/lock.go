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
	"syscall"
	"time"

	"raftlab/node/client"
	"raftlab/node/kv"
)

// The command of raftd lock gets these variables.
const (
	lockNameVariable  = "RAFTD_LOCK_NAME"
	lockTokenVariable = "RAFTD_LOCK_TOKEN"
)

// locker executes raftd lock. It avoids what users of `consul lock` have reported: an election does not end the command (consul#1162), a
// holder that is cut off stops by its own clock (consul#985, #1843), and no signal or shell leaves a process behind (consul#2022, #2489).
type locker struct {
	*session
	ttl, grace time.Duration
	noWait     bool
	signals    chan os.Signal

	interrupted bool // a Ctrl-C has ended the command, and has reached no other process
}

func lockAndRun(s *session) error {
	l := &locker{session: s, signals: make(chan os.Signal, 16)}
	s.flags.DurationVar(&l.ttl, "ttl", 15*time.Second, "how long the lock outlasts a holder that has died or is cut off")
	s.flags.DurationVar(&s.timeout, "timeout", 0, "how long to wait for the lock (default for ever, or 10s with --no-wait)")
	s.flags.BoolVar(&l.noWait, "no-wait", false, "give up if the lock is taken")
	s.flags.DurationVar(&l.grace, "grace", 10*time.Second, "time between SIGTERM and SIGKILL for processes that outlive the command")
	return s.run("NAME -- COMMAND ARGS...", 2, math.MaxInt, l.run)
}

func (l *locker) run() error {
	switch {
	case l.dashes != 1 && (l.dashes != 0 || len(l.operands) < 3 || l.operands[1] != "--"):
		return misused("use raftd lock NAME -- COMMAND ARGS...")
	case l.ttl < time.Second || l.ttl > kv.TTLMax:
		return misused("--ttl %v must be from 1s to %gh", l.ttl, kv.TTLMax.Hours())
	case l.timeout < 0:
		return misused("--timeout %v must not be negative", l.timeout)
	case l.grace < 0:
		return misused("--grace %v must not be negative", l.grace)
	}
	name, words := l.operands[0], l.operands[2-l.dashes:]
	_, err := exec.LookPath(words[0]) // a mistake shows before the wait
	if err != nil {
		return cannotRun(err)
	}
	for _, s := range forwarded {
		if !signal.Ignored(s) { // as under nohup; the command inherits this
			signal.Notify(l.signals, s)
		}
	}
	defer l.passInterrupt()
	defer signal.Stop(l.signals)
	g, err := startGuard()
	if err != nil {
		return err
	}
	defer g.dismiss()
	lease, err := l.await(name)
	if err != nil {
		return err
	}
	defer l.release(lease)
	command := exec.Command(words[0], words[1:]...)
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, os.Stdout, os.Stderr
	command.Env = append(os.Environ(), lockNameVariable+"="+name, lockTokenVariable+"="+strconv.FormatUint(uint64(lease.Token()), 10))
	return l.supervise(command, lease, g)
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
	acquire := l.client.Lock
	if l.noWait {
		acquire = l.client.TryLock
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
		lease, err = acquire(ctx, name, l.ttl)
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
			return nil, exitError{code: 128 + int(s.(syscall.Signal))}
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
		l.warn(fmt.Errorf("the lock may stay taken for %v: %w", l.ttl, err))
	}
}
