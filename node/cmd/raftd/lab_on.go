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

type labLimits = lab.Limits

func parseLabLimits(list string) (labLimits, error) { return lab.ParseLimits(list) }

// newLabDisk returns nil unless --lab-limits limits the disk.
func newLabDisk(o options) disk {
	if o.labLimits.Disk == 0 {
		return nil
	}
	return lab.NewDisk(o.data, int64(o.labLimits.Disk))
}

// useLab replaces the clock and the state machine of the node, so that raftlab can change the clock and read all writes over
// HTTP.
func (h *hooks) useLab(limits labLimits, logger *slog.Logger) {
	logger.Warn("--lab: any client can change this node's clock and read all writes; never use it with real data")
	if limits.Sessions > 0 {
		h.store = kv.NewRemembering(limits.Sessions)
	}
	h.retryWindow = limits.RetryWindow()
	h.requestsMax = limits.Requests
	h.watchesMax = limits.Watches
	h.connectionsMax = limits.Connections

	clock := lab.NewClock()
	machine := lab.NewMachine(h.store, limits, logger)
	h.machine = machine
	h.clock = clock
	h.handler = lab.Handler(clock, machine, &beforeLog, logger)
}
