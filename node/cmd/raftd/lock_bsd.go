//go:build unix && !linux

package main

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// job is the process group of the command. Only on Linux does raftd lock follow the processes that leave it.
type job struct {
	group int // 0 until the command has started
}

func newJob() *job { return &job{} }

func ownProgram() (string, error) { return os.Executable() }

// These three have a use only on Linux.
func nameGuard()            {}
func (*job) moveTo(int)     {}
func (*job) dieWithCaller() {}

// stop sends a signal that should end the job, and continues stopped processes, which would not get it.
func (j *job) stop(s unix.Signal) error {
	err := j.signalGroup(s)
	_ = j.signalGroup(unix.SIGCONT)
	return err
}

func (j *job) kill() error { return j.signalGroup(unix.SIGKILL) }

func (j *job) hasProcesses() bool { return !errors.Is(j.signalGroup(0), unix.ESRCH) }

func (j *job) signalGroup(s unix.Signal) error {
	if j.group == 0 {
		return unix.ESRCH
	}
	return unix.Kill(-j.group, s)
}
