package server

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"raftlab/node"
	"raftlab/raft"
)

const (
	holdMax = 3 * time.Second

	// The pause between two attempts doubles, so that thousands of held requests do not slow the election down.
	holdPauseMin = 2 * time.Millisecond
	holdPauseMax = 50 * time.Millisecond
)

// handoverErrors are the refusals that a change of the leader causes.
var handoverErrors = []error{node.ErrTransferring, node.ErrNotLeader, node.ErrNoLeader, node.ErrNotReady, node.ErrLeaderUnreachable}

// holdingNode is a Node that repeats a request while the leader changes, if the request had no effect. A held request still counts toward
// Config.InFlightMax and Config.LargeValuesMax, which bound its memory.
type holdingNode struct {
	Node
	serving *serving
}

func (h holdingNode) Propose(ctx context.Context, command []byte) (applied node.Applied, err error) {
	err = h.hold(ctx, func() error {
		applied, err = h.Node.Propose(ctx, command)
		return err
	})
	return applied, err
}

func (h holdingNode) ChangeMembership(ctx context.Context, c raft.Change) (applied node.Applied, err error) {
	err = h.hold(ctx, func() error {
		applied, err = h.Node.ChangeMembership(ctx, c)
		return err
	})
	return applied, err
}

func (h holdingNode) ReadIndex(ctx context.Context) (index raft.Index, err error) {
	err = h.hold(ctx, func() error {
		index, err = h.Node.ReadIndex(ctx)
		return err
	})
	return index, err
}

func (h holdingNode) Backup(ctx, confirm context.Context) (s raft.Snapshot, file io.ReadCloser, size int64, err error) {
	err = h.hold(confirm, func() error {
		s, file, size, err = h.Node.Backup(ctx, confirm)
		return err
	})
	return s, file, size, err
}

// leaderAddress returns the target of a redirect.
func (h holdingNode) leaderAddress(ctx context.Context) (address string, err error) {
	err = h.hold(ctx, func() error {
		address = h.Status().LeaderAddress
		if address == "" {
			return node.ErrNoLeader
		}
		return nil
	})
	return address, err
}

// hold returns the result of the last attempt. It uses at most half of the remaining time. An attempt just before the deadline would turn
// a definite refusal into an unknown outcome, and leave the client no time for another node.
func (h holdingNode) hold(ctx context.Context, attempt func() error) error {
	err := attempt()
	if err == nil {
		return nil
	}

	patience := holdMax
	deadline, limited := ctx.Deadline()
	if limited {
		patience = min(patience, time.Until(deadline)/2)
	}
	holding, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	for pause := holdPauseMin; isHandover(err) && h.expectsLeader(); pause = min(2*pause, holdPauseMax) {
		if !sleep(holding, pause) {
			break
		}
		err = attempt()
	}
	return err
}

func isHandover(err error) bool {
	refused := slices.ContainsFunc(handoverErrors, func(e error) bool { return errors.Is(err, e) })
	return refused && !errors.Is(err, node.ErrUnknown)
}

// expectsLeader tells a handover from an outage, in which clients should try another node at once. A handover has no PreVote, except
// after the removal of the leader, which steps down without a successor.
func (h holdingNode) expectsLeader() bool {
	status := h.Status()
	hasLeft := status.Removed || status.Outdated != "" || hasLostFiles(status)
	missesLeader := status.Role == raft.PreCandidate && !status.HasRemoved(h.serving.lastLeader())
	return !hasLeft && !missesLeader && h.serving.succeededLately()
}
