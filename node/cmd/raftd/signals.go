package main

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// signalError ends raftd by a signal that it has caught in order to clean up. An exit code would tell bash that raftd has handled Ctrl-C,
// and the script would go on (bash(1), SIGNALS).
type signalError struct {
	signal syscall.Signal
	err    error // to print before; may be nil
}

func (e signalError) Error() string { return fmt.Sprint(e.signal) }

// die returns the exit code that stands for the signal, if raftd cannot die of it. Go answers SIGQUIT with a dump of its goroutines (package
// os/signal), and the first process of a container dies of no signal of its own (pid_namespaces(7)).
func (e signalError) die() int {
	deadly := e.signal != syscall.SIGQUIT && os.Getpid() != 1 && !signal.Ignored(e.signal)
	self, err := os.FindProcess(os.Getpid())
	if deadly && err == nil && self.Signal(e.signal) == nil {
		time.Sleep(time.Second) // another thread may take the signal
	}
	return 128 + int(e.signal)
}
