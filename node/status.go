package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"

	"raftlab/node/internal/driver"
	"raftlab/raft"
)

type (
	// Status describes a node: its role, its log, its members and its disk.
	Status = driver.Status
	// PeerStatus describes the replication to another member, as the leader sees it.
	PeerStatus = driver.PeerStatus
	// Difference reports that this node and a peer have different states after the same entry.
	Difference = driver.Difference
	// Tail holds the terms of the last log entries.
	Tail = driver.Tail
)

// NotifyRemoved records that the member `by` refuses the messages of this node, because this node was removed from the cluster.
// As a result, Status.Removed is true while no leader is known.
func (n *Node) NotifyRemoved(by raft.ID) {
	if n.removalReported.Swap(true) {
		return
	}
	n.events.publish(fmt.Sprintf("%v reports that this node was removed", by))
	n.logger.Warn("this node was removed from its cluster: stop it, or empty its data directory and start it with --join", "reported_by", by.String())
	wakeUp(n.inbox.wake)
}

// Status describes the node. Most fields can be some milliseconds old. Applied and StateHash are current, and belong to the
// same entry.
func (n *Node) Status() Status {
	s := *n.status.Load()
	p := n.progress.Load()
	s.Applied, s.StateHash = p.Index, p.Hash
	s.Commit = max(s.Commit, s.Applied)
	return s
}

// publish updates the Status that other goroutines read.
func (n *Node) publish() {
	s := n.driver.Status()
	if s.Role == raft.Leader {
		s.Peers = n.peers
	}
	err := cmp.Or(n.lostFiles.Load(), n.diskErr.Load())
	if err != nil {
		s.DiskErr = *err
	} else if n.lineage != nil {
		s.DiskErr = n.lineage.Undurable()
	}
	n.diskSpace.resize(n.driver.NextSnapshotBytes())
	s.NoInodes = n.diskSpace.noInodes.Load()
	s.DiskFull = n.diskSpace.full() || !n.driver.Raft().MajorityHasDiskSpace()
	if reason := n.outdated.Load(); reason != nil {
		s.Outdated = *reason
	}
	s.Removed = s.Removed || s.Leader == 0 && n.removalReported.Load()
	if before := n.status.Load(); before != nil && s.Outrun > before.Outrun {
		n.logger.Warn("a follower needs another snapshot because the writes made during the last transfer did not fit in memory: reduce the write rate, add memory, or use a faster link")
	}
	n.reportLevel(s.FormatLevel)
	n.reportDifferences(&s)
	n.status.Store(&s)
}

// reportDifferences logs each difference between two nodes once. If the two states become equal and then differ again,
// reportDifferences logs the new difference.
func (n *Node) reportDifferences(s *Status) {
	for _, d := range s.Differences {
		if n.reported[d.Peer.ID] {
			continue
		}
		advice := "no majority has the same data; compare backups of all nodes to find the wrong node, then "
		replace := ""
		if m, ok := s.Configuration.Find(d.Replace); ok {
			advice, replace = "replace the wrong node: ", m.Address
		}
		n.logger.Error("two nodes have different data", "index", d.Index, "this", s.Address, "peer", d.Peer.Address, slog.String("wrong", replace),
			"advice", advice+"remove it from the cluster, stop it, empty its data directory and start it with --join")
	}
	if len(s.Differences) == 0 && len(n.reported) == 0 {
		return
	}
	n.reported = map[raft.ID]bool{}
	for _, d := range s.Differences {
		n.reported[d.Peer.ID] = true
	}
}

// Tail returns the terms of the last log entries, for at most `limit` entries.
func (n *Node) Tail(ctx context.Context, limit int) (Tail, error) {
	return ask(ctx, n, nil, func(d *driver.Driver, answer func(Tail, error)) { answer(d.Tail(limit), nil) })
}
