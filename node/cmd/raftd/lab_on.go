//go:build lab

package main

import (
	"log/slog"

	"raftlab/node/internal/kv"
	"raftlab/node/internal/lab"
)

const labBuild = true

// useLab replaces the clock and the state machine of the node, so that raftlab can change the clock and read all writes over
// HTTP.
func (h *hooks) useLab(store *kv.Store, logger *slog.Logger) {
	logger.Warn("--lab: any client can change this node's clock and read all writes; never use it with real data")
	clock, writes := lab.NewClock(), lab.NewWriteRecorder(store)
	h.machine, h.clock, h.handler = writes, clock, lab.Handler(clock, writes, logger)
}
