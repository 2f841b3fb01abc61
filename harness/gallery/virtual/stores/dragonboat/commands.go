package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lni/dragonboat/v4"
)

func (r replica) Administer(ctx context.Context, command string, other uint64) error {
	switch {
	case command == "snapshot":
		return r.snapshot(ctx)
	case other == 0:
		return fmt.Errorf("the command %s needs a known node", command)
	case command == "transfer":
		return r.transfer(ctx, other)
	case command == "add":
		return r.add(ctx, other)
	case command == "remove":
		return r.host.SyncRequestDeleteReplica(ctx, shard, other, 0)
	case command == "member":
		return r.checkVoter(other)
	}
	return fmt.Errorf("the store has no command %s", command)
}

func (r replica) snapshot(ctx context.Context) error {
	_, err := r.host.SyncRequestSnapshot(ctx, shard, dragonboat.DefaultSnapshotOption)
	if errors.Is(err, dragonboat.ErrRejected) { // a snapshot is current, or in progress
		return nil
	}
	return err
}

// transfer waits for the new leader, because Dragonboat reports no result.
func (r replica) transfer(ctx context.Context, other uint64) error {
	if err := r.host.RequestLeaderTransfer(shard, other); err != nil {
		return err
	}
	for ctx.Err() == nil {
		if leader, _, _, err := r.host.GetLeaderID(shard); err != nil || leader == other {
			return err
		}
		time.Sleep(20 * time.Millisecond)
	}
	return fmt.Errorf("node %d does not lead: %w", other, ctx.Err())
}

// add makes a node a learner, and then a voter. Dragonboat rejects a step that an earlier command has done.
func (r replica) add(ctx context.Context, other uint64) error {
	err := r.host.SyncRequestAddNonVoting(ctx, shard, other, r.target(other), 0)
	if err != nil && !errors.Is(err, dragonboat.ErrRejected) {
		return err
	}

	err = r.host.SyncRequestAddReplica(ctx, shard, other, r.target(other), 0)
	if errors.Is(err, dragonboat.ErrRejected) {
		return r.checkVoter(other)
	}
	return err
}

// checkVoter reads the last configuration that this node has applied.
func (r replica) checkVoter(other uint64) error {
	for _, info := range r.host.GetNodeHostInfo(dragonboat.NodeHostInfoOption{SkipLogInfo: true}).ShardInfoList {
		if _, votes := info.Nodes[other]; votes {
			return nil
		}
	}
	return fmt.Errorf("node %d is no voter", other)
}
