//go:build lab

package main

import (
	"context"
	"io"
	"log/slog"
	"runtime/debug"

	"raftlab/node"
	"raftlab/node/internal/audit"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/lab"
	"raftlab/node/internal/lab/budgets"
	"raftlab/node/internal/server"
	"raftlab/node/internal/watch"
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

// auditBudgets gives the node a state machine that asserts its budgets. The returned function begins to take samples, until its
// context ends.
func (h *hooks) auditBudgets(o options, config *node.Config) func(context.Context, *node.Node, *server.Server) {
	machine, isLab := h.machine.(*lab.Machine)
	if !isLab {
		return func(context.Context, *node.Node, *server.Server) {}
	}

	if o.heap > 0 {
		debug.SetMemoryLimit(o.heap + lab.RecordedBytesMax) // the record of writes is no part of the node's budget
	}
	c := budgets.Config{
		Node: *config, Limits: o.labLimits, Dir: o.data, Memory: int64(float64(o.heap) / heapShare),
		LargeValues: int64(max(o.measuredLimits().bodies, kv.ValueBytesMax)),
	}
	if config.DiskReserve.Space != nil {
		c.OptionalJobs = append(c.OptionalJobs, audit.DiskSpace)
	}
	if o.tokenSources.hasFiles() {
		c.OptionalJobs = append(c.OptionalJobs, audit.TokenReload)
	}
	if o.tlsCert != "" {
		c.OptionalJobs = append(c.OptionalJobs, audit.TLSReload)
	}

	auditor, audited := budgets.New(c, machine)
	config.StateMachine = audited
	audit.Start(auditor)
	return func(ctx context.Context, n *node.Node, s *server.Server) {
		go auditor.Run(ctx, n.Status, func() watch.Usage { return server.MeasureHub(s) })
	}
}
