package node

import (
	"context"
	"fmt"

	"raftlab/node/internal/driver"
	"raftlab/raft"
)

// CommandBytesMax is the maximum size of a command in bytes. A larger one would not fit into a message to the other nodes.
const CommandBytesMax = 7 << 20

// Applied describes a command that the leader has committed and applied: its Index, its Term and its Result.
type Applied = driver.Applied

// Propose proposes a command and returns its result when the leader has applied it. A follower forwards the command to the
// leader once. If Propose returns ErrUnknown, the command may have taken effect, or may still take effect. For any other error,
// the command never takes effect. The caller must not modify the command after calling Propose.
//
// The result reaches a follower through a ResultCodec, or else through package gob. If that fails, the error is ErrUnknown.
func (n *Node) Propose(ctx context.Context, command []byte) (Applied, error) {
	if len(command) > CommandBytesMax {
		return Applied{}, fmt.Errorf("node: the command has %d bytes, more than the limit of %d bytes", len(command), CommandBytesMax)
	}
	return n.do(ctx, request{kind: requestPropose, command: command})
}

// ChangeMembership proposes one change and returns when it is committed. ChangeMembership returns the same errors as Propose,
// and the errors of package raft for a refused change. It does not add a node that has founded a cluster of its own.
func (n *Node) ChangeMembership(ctx context.Context, c raft.Change) (Applied, error) {
	checker, ok := n.requester.(newcomerChecker)
	if ok && c.Type == raft.AddLearner {
		err := checker.CheckNewcomer(ctx, c.Member)
		if err != nil {
			return Applied{}, fmt.Errorf("node: cannot add %s: %w", c.Member.Address, err)
		}
	}

	return n.do(ctx, request{kind: requestChange, change: c})
}

// newcomerChecker is a Transport that can ask a node whether it may be added.
type newcomerChecker interface {
	CheckNewcomer(context.Context, raft.Member) error
}

// Transfer transfers leadership to the member with the ID `target`, and returns the new leader. If `target` is zero, Transfer
// selects the voter with the longest log.
func (n *Node) Transfer(ctx context.Context, target raft.ID) (raft.ID, error) {
	applied, err := n.do(ctx, request{kind: requestTransfer, change: raft.Change{Member: raft.Member{ID: target}}})
	leader, _ := applied.Result.(raft.ID)
	return leader, err
}

// do executes a request on this node if it is the leader. Otherwise, it forwards the request to the leader.
func (n *Node) do(ctx context.Context, r request) (Applied, error) {
	r.left = waits(ctx)
	if n.requester == nil || n.status.Load().Role == raft.Leader {
		applied, err := n.execute(ctx, r)
		if !n.mustForward(err) {
			return applied, err
		}
	}
	return n.forward(ctx, r)
}

// execute executes a request on this node, which must be the leader.
func (n *Node) execute(ctx context.Context, r request) (Applied, error) {
	switch r.kind {
	case requestChange:
		return ask(ctx, n, ErrUnknown, unlessAbandoned(r.left, func(d *driver.Driver, answer func(Applied, error)) { d.ChangeWhile(r.left, r.change, answer) }))
	case requestTransfer:
		leader, err := ask(ctx, n, nil, unlessAbandoned(r.left, func(d *driver.Driver, answer func(raft.ID, error)) { d.Transfer(r.change.Member.ID, answer) }))
		return Applied{Result: leader}, err
	}
	answer := newAnswer[Applied]()
	n.enqueue(driver.Proposal{Command: r.command, Answer: answer.give, Left: r.left})
	return answer.take(ctx, ErrUnknown)
}

// enqueue passes a proposal to Node.run. On a full disk, a command that adds data first waits up to diskSpaceTimeout for space.
func (n *Node) enqueue(p driver.Proposal) { n.enqueueOrWait(p, n.diskSpace.refuses(p.Command)) }

// enqueueOrWait passes a proposal to Node.run. If wait is true, a goroutine first waits for free disk space. It starts inside put,
// so that Stop waits for it.
func (n *Node) enqueueOrWait(p driver.Proposal, wait bool) {
	if !n.inbox.put(func(in *driver.Inbox) {
		if wait {
			n.done.Go(func() { n.diskSpace.await(p) })
		} else {
			in.Proposals = append(in.Proposals, p)
		}
	}) {
		p.Answer(Applied{}, ErrStopped)
	}
}
