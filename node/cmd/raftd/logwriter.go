package main

import (
	"io"
	"log/slog"
	"sync/atomic"
	"time"
)

const (
	// queueMax is the maximum number of queued log lines. When the queue is full, the logWriter drops new lines.
	queueMax = 1000
	// closeTimeout is how long logWriter.Close waits for the queued lines.
	closeTimeout = time.Second
)

// logWriter writes log lines to a pipe or a file on a separate goroutine, so that a full pipe never blocks the node.
type logWriter struct {
	lines   chan []byte
	dropped atomic.Int64
	done    chan struct{}
}

// newLogWriter returns a logWriter that writes to w. The logWriter reports the number of dropped lines through `logger`, which
// must write directly to w.
func newLogWriter(w io.Writer, logger *slog.Logger) *logWriter {
	l := &logWriter{lines: make(chan []byte, queueMax), done: make(chan struct{})}
	go func() {
		defer close(l.done)
		for line := <-l.lines; line != nil; line = <-l.lines {
			w.Write(line) // an error cannot be logged, because w is the log
			if n := l.dropped.Swap(0); n > 0 {
				logger.Warn("dropped log lines because nothing was reading the log", "lines", n)
			}
		}
	}()
	return l
}

// Write queues a line, or drops the line if the queue is full.
func (l *logWriter) Write(line []byte) (int, error) {
	select {
	case l.lines <- append([]byte{}, line...): // a copy that is never nil, because nil ends the goroutine
	default:
		l.dropped.Add(1)
	}
	return len(line), nil
}

// Close waits for at most closeTimeout until the queued lines are written. Lines that are written after Close are lost.
func (l *logWriter) Close() error {
	timeout := time.After(closeTimeout)
	end := l.lines
	for {
		select {
		case end <- nil: // ends the goroutine
			end = nil
		case <-l.done:
			return nil
		case <-timeout:
			return nil
		}
	}
}
