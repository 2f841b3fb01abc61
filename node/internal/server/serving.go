package server

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"raftlab/node"
	"raftlab/node/internal/audit"
	"raftlab/node/internal/wal"
	"raftlab/raft"
)

// A node can serve if a probe has lately taken the path of a request; see node.Node.Probe. Readiness, stale reads and held requests all
// follow from these probes. One probe runs at a time, so callers of /readyz, who need no token, cause no work in the cluster.

const (
	probeEvery      = 500 * time.Millisecond
	probeRetryDelay = 50 * time.Millisecond
	// probeAgeMax is the time for which a successful probe counts while the next one has no answer. The next one gets as long as a
	// request, and a moment to report its own reason.
	probeAgeMax = probeEvery + timeoutDefault + probeRetryDelay
)

// serving has the results of the probes.
type serving struct {
	latest atomic.Pointer[probeResult] // nil until the first probe ends

	// caughtUp is set by the first linearizable read of this process. The store then has all that the node has served before its restart.
	// Status.CaughtUp proves less: a deposed leader, or a delayed message, can name an old commit index.
	caughtUp atomic.Bool
}

type probeResult struct {
	err       error
	succeeded time.Time // the end of the latest successful probe
	leader    raft.ID   // at that time
}

// run probes the node until ctx ends.
func (s *serving) run(ctx context.Context, n Node) {
	var result probeResult
	for {
		audit.Ran(audit.SelfCheck)
		delay := probeRetryDelay
		result.err = n.Probe(ctx)
		if result.err == nil {
			delay = probeEvery
			result.succeeded = time.Now()
			result.leader = n.Status().Leader
			s.caughtUp.Store(true)
		}
		s.latest.Store(new(result))

		if !sleep(ctx, delay) {
			return
		}
	}
}

// succeededLately reports whether the latest successful probe still counts.
func (s *serving) succeededLately() bool {
	latest := s.latest.Load()
	return latest != nil && time.Since(latest.succeeded) <= probeAgeMax
}

// lastLeader returns the leader of the latest successful probe, or zero.
func (s *serving) lastLeader() raft.ID {
	latest := s.latest.Load()
	if latest == nil {
		return 0
	}
	return latest.leader
}

// problem explains why a request would fail now, or returns an empty string.
func (s *serving) problem() string {
	latest := s.latest.Load()
	failed := latest != nil && latest.err != nil

	switch {
	case failed && refusal(latest.err) == nil:
		return strings.TrimPrefix(latest.err.Error(), "node: ")
	case failed, !s.succeededLately():
		return "no leader has confirmed a read for this node recently; check that it can connect to its peers"
	}
	return ""
}

var notCaughtUp = unavailable("behind", "this node has not caught up with a leader since it started, so its data may be older than what it served before; "+
	"try a node that has not restarted, or start a majority of the nodes")

// admitStale returns nil if this node may serve its local state, which is then at least as new as all that it has served before.
func (s *shared) admitStale(x *exchange, p parameters) *failure {
	status := s.node.Status()
	switch {
	case status.Outdated != "":
		return isOutdated(status.Outdated)
	case status.Removed:
		return wasRemoved
	case s.serving.caughtUp.Load():
		return nil
	}

	p.timeout = min(p.timeout, probeEvery)
	ctx, cancel := s.deadline(x, p)
	defer cancel()

	_, err := s.node.ReadIndex(ctx)
	if err != nil {
		return notCaughtUp
	}
	s.serving.caughtUp.Store(true)
	return nil
}

func hasLostFiles(status node.Status) bool { return errors.Is(status.DiskErr, wal.ErrLost) }

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
