package operator

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/observe/roster"
	"raftlab/harness"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// CautionMax is how long the lab repeats a command that the store refuses. etcd wants five healthy seconds before a change
// (HealthInterval).
const CautionMax = 12 * time.Second

// refusalsOfLeader is how often a leader is asked to give up its own vote before it must hand over. The first can follow from an election.
const refusalsOfLeader = 3

// Insist repeats a command until it has succeeded, or until more patience would prove nothing. It follows the leader, except with a
// snapshot.
func (o Operator) Insist(ctx context.Context, r Request) error {
	if changesMembers(r.Name) {
		o.Audit(ctx, r.Other)
	}

	began := time.Now()
	for tries := 1; ; tries++ {
		err := o.tryInTurn(ctx, r, tries)
		isHopeless := errors.Is(err, harness.ErrUnsupported) || r.Name == harness.TransferTask && r.At == r.Other
		if err == nil || isHopeless || ctx.Err() != nil {
			return err
		}
		waited := time.Since(began)
		if waited > max(CautionMax, o.Owed(r)) && waited > o.promotionMax(ctx, r) {
			return err
		}

		o.wait(ctx, pauseAfter(began))
		if r.Name == Snapshot {
			continue
		}

		seen := o.statuses(ctx)
		leader := cmp.Or(LatestLeader(seen), r.At)
		switch {
		case r.Name != harness.TransferTask:
			r.At = leader
			if o.hasHappened(ctx, r) {
				return nil
			}
		case leader == r.Other:
			return nil
		case leader != r.At:
			return err
		case time.Since(began) > CautionMax: // the store may never let this node lead
			r.Other = cmp.Or(o.successor(seen, tries), r.Other)
		}
	}
}

// promotionMax returns how long the node of the command add may wait for its vote, if it follows the leader meanwhile, and else zero.
// Consul's autopilot, for example, promotes a node only after ten healthy seconds (ServerStabilizationTime).
func (o Operator) promotionMax(ctx context.Context, r Request) time.Duration {
	if r.Name != harness.AddTask || o.Patience == nil {
		return 0
	}

	seen := o.statuses(ctx)
	status, answers := seen[r.Other]
	if !answers || status.Term != seen[LatestLeader(seen)].Term {
		return 0
	}
	return o.Patience()
}

// hasHappened reports whether a change has taken effect although it has failed. A store may refuse to repeat it.
func (o Operator) hasHappened(ctx context.Context, r Request) bool {
	if r.Name != harness.AddTask && !r.Routine { // the node may have had no vote before
		return false
	}
	votes, err := o.IsVoter(ctx, r.At, r.Other)
	return err == nil && votes == (r.Name == harness.AddTask)
}

// Owed returns how long a request must be repeated until the judge can decide that the command has stopped working. That is zero unless
// its last try was in vain, and it has worked before.
func (o Operator) Owed(r Request) time.Duration {
	record := o.Log.Record()
	for _, c := range slices.Backward(record.Commands) {
		if c.Name != r.Name || c.At != r.At || c.Fault != o.Fault {
			continue
		}
		if o.Patience != nil && c.InVain() && record.WorkedBefore(c) {
			return o.Patience()
		}
		break
	}
	return 0
}

// tryInTurn is one of several tries. It moves the leadership away from a leader that keeps its own vote, as NuRaft's does
// (CANNOT_REMOVE_LEADER).
func (o Operator) tryInTurn(ctx context.Context, r Request, tries int) error {
	r.Routine = r.Routine && r.At != r.Other
	err := o.Try(ctx, r)

	keepsOwnVote := err != nil && takesVote(r.Name) && r.At == r.Other
	if keepsOwnVote && tries >= refusalsOfLeader {
		o.moveLeadership(ctx, r.At, tries)
	}
	return err
}

func (o Operator) moveLeadership(ctx context.Context, from string, turn int) {
	seen := o.statuses(ctx)
	to := o.successor(seen, turn)
	_, hasAdapter := harness.Capability[harness.Transferrer](o.System)

	switch {
	case LatestLeader(seen) != from || to == "":
	case hasAdapter || harness.Performs(o.System, harness.TransferTask):
		_ = o.Try(ctx, Request{Name: harness.TransferTask, At: from, Other: to}) // the next try shows who leads
	case o.Depose != nil:
		o.Depose(ctx, from)
	}
}

// successor returns each follower in turn, or nothing.
func (o Operator) successor(seen map[string]harness.Status, turn int) string {
	members := o.Log.roster.Record()
	follows := func(node string) bool {
		return seen[node].Role != "leader" && members.Last(node).Standing == roster.Voter
	}
	followers := sets.Filter(slices.Sorted(maps.Keys(seen)), follows)
	if len(followers) == 0 {
		return ""
	}
	return followers[turn%len(followers)]
}

func (o Operator) wait(ctx context.Context, pause time.Duration) {
	if o.Meanwhile != nil {
		o.Meanwhile(ctx)
	}
	sleep.For(ctx, pause)
}
