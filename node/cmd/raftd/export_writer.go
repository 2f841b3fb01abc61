package main

import (
	"io"
	"os"
	"os/signal"
	"strconv"
	"sync/atomic"
	"syscall"
)

// exportWriter is the output of raftd list --json. It keeps a failure before the first key from looking like an empty tree.
type exportWriter struct {
	to    io.Writer
	begun atomic.Bool
}

func (w *exportWriter) Write(b []byte) (int, error) {
	if len(b) > 0 {
		w.begun.Store(true)
	}
	return w.to.Write(b)
}

// fail prints why the export has failed.
func (w *exportWriter) fail(reason string) {
	if !isTerminal(w.to) {
		_ = printJSON(w.to, map[string]string{"export": exportFailed, "error": reason}) // nobody reads it if this fails
	}
}

// failOnSignal calls fail before a signal ends the process, as timeout(1) sends it.
func (w *exportWriter) failOnSignal() (stop func()) {
	signals := make(chan os.Signal, 1)
	for _, s := range []os.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM} {
		if !signal.Ignored(s) {
			signal.Notify(signals, s)
		}
	}

	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for s := range signals {
			signal.Stop(signals)
			if !w.begun.Load() { // otherwise the missing last key shows the failure, and a write could block
				w.fail("raftd list got the signal " + strconv.Quote(s.String()))
			}
			os.Exit(signalError{signal: s.(syscall.Signal)}.die())
		}
	}()
	return func() {
		signal.Stop(signals)
		close(signals)
		<-ended
	}
}
