package chain

import (
	"context"

	"raftlab/harness"
)

// This file has the steps that only state a condition, such as far-behind:b. They compare a node's status with the leader's, and make the
// round inconclusive if the condition doesn't hold. They change nothing in the cluster.

func (s *steps) checkCondition(ctx context.Context, condition Word, node string) {
	status := s.observer.lastStatus(ctx, node)
	events := s.journal.round.Steps
	for _, e := range events {
		if e.What == Pile && e.Node == node && status.LastIndex == 0 { // the store doesn't report its log's length, so estimate it
			status.LastIndex = committed(status) + uint64(e.Count)
		}
	}

	leader := s.observer.lastStatus(ctx, s.view.leader)
	if condition == Behind && committed(leader) == 0 && missedWrites(events, node) {
		return
	}
	if !holds(condition, status, leader) {
		s.journal.miss("%s's status did not show the state %s", node, condition)
	}
}

// missedWrites reports whether a node has heard nothing since before an acknowledged write. It is for a store that reports no index.
func missedWrites(events []Event, node string) (missed bool) {
	isAway := false
	for _, e := range events {
		switch {
		case e.What == Write && e.Node != node:
			missed = isAway
		case e.Node == node && Item{Cut, Deaf, Kill, Power, Pause}.Has(e.What):
			isAway = true
		case (e.Node == node || e.Peer == node) && Item{Heal, Restart, Link}.Has(e.What):
			isAway = false
			missed = false
		}
	}
	return missed
}

// holds reports whether the statuses show a condition. None holds for a node that has never answered.
func holds(condition Word, node, leader harness.Status) bool {
	if node.Role == "" {
		return false
	}

	switch condition {
	case Behind:
		return committed(node) < committed(leader)
	case FarBehind:
		return isFarBehind(node, leader)
	case Longer:
		return isFarBehind(node, leader) && node.LastIndex > leader.Snapshot
	case Compacted:
		return node.Snapshot > 0 && max(committed(node), node.LastIndex) <= node.Snapshot
	case OlderTerm:
		return node.Term < leader.Term
	case NewerTerm:
		return node.Term > leader.Term
	default:
		return node.Term > leader.Term || isCandidate(node)
	}
}
