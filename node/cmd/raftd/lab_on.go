//go:build lab

package main

import (
	"io"
	"log/slog"

	"raftlab/node/internal/kv"
	"raftlab/node/internal/lab"
)

const labBuild = true

// beforeLog belongs to the process, because the logger exists before the node.
var beforeLog lab.Failpoint

// logOutput lets raftlab block the writes to stderr.
func logOutput(stderr io.Writer) io.Writer { return beforeLog.Before(stderr) }

// useLab replaces the clock and the state machine of the node, so that raftlab can change the clock and read all writes over
// HTTP.
func (h *hooks) useLab(smallLimits bool, logger *slog.Logger) {
	logger.Warn("--lab: any client can change this node's clock and read all writes; never use it with real data")
	if smallLimits {
		h.store = kv.NewRemembering(lab.SmallSessionsMax)
		h.retryWindow = lab.SmallRetryWindow
	}

	clock := lab.NewClock()
	machine := lab.NewMachine(h.store, smallLimits, logger)
	h.machine = machine
	h.clock = clock
	h.handler = lab.Handler(clock, machine, &beforeLog, logger)
}
