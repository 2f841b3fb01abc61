package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/lineage"
	"raftlab/raft"
)

// This file protects the cluster from a node that runs on an older copy of its data directory. A node with a copied data
// directory starts unconfirmed: its vote counts only if all voters vote for the same candidate (raft/unconfirmed.go). If another
// member finds that the copy is too old, the node stops exchanging Raft messages, but remains a member until an operator removes it.

// OutdatedAdvice tells an operator how a node with an outdated data directory can rejoin.
const OutdatedAdvice = "this node is running on an older copy of its data directory, or its cluster was replaced, so the cluster excludes it; " +
	"to rejoin as a new node, stop it, remove it with DELETE /__pyraft/peer/ADDRESS on another node, empty its data directory and start it with --join; " +
	"if the other nodes have no leader, first start all members; as a last resort, run raftd recover on a node that is not excluded"

const replacedAdvice = "this node has stopped serving because its cluster was replaced by raftd restore or raftd recover; " +
	"to rejoin as a new node, stop it, empty its data directory and start it with --join pointing at the new cluster"

// ExclusionAdvice tells an operator how an excluded node can rejoin. The reason is Status.Outdated.
func ExclusionAdvice(reason string) string {
	if lineage.IsReplaced(reason) {
		return replacedAdvice
	}
	return OutdatedAdvice
}

// admitTimeout limits how long Admit waits for the goroutine of Node.run. After a timeout, Admit returns an error, and the other
// member connects again later.
const admitTimeout = 500 * time.Millisecond

// AnnounceDirectory describes the data directory for the handshake with other members.
func (n *Node) AnnounceDirectory() string {
	if n.lineage == nil {
		return ""
	}
	return n.lineage.Announce()
}

// Announceable returns nil if this node may connect to other members. Until the id of this start is durable, they could not recognise an
// older copy of the data directory, so the node must acknowledge nothing to them.
func (n *Node) Announceable() error {
	if n.lineage == nil {
		return nil
	}
	return n.lineage.Announceable()
}

// AdmitUnannounced admits a member that does not announce its data directory. It may have restarted and lost entries.
func (n *Node) AdmitUnannounced(id raft.ID) error {
	ctx, cancel := context.WithTimeout(context.Background(), admitTimeout)
	defer cancel()
	return n.callOnce(ctx, func(d *driver.Driver) error {
		d.MemberRestarted(id)
		return nil
	})
}

// Admit checks the data directory of the member `id`. If Admit returns an error, this node must refuse the messages of that
// member.
func (n *Node) Admit(id raft.ID, directory lineage.Announcement) error {
	if n.lineage == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), admitTimeout)
	defer cancel()
	err := n.lineage.Admit(id, directory, func() error {
		return n.callOnce(ctx, func(d *driver.Driver) error { return d.MemberStarted(id, directory) })
	})
	if err == nil {
		n.post(func(d *driver.Driver) { d.SetMemberMemory(id, directory.StateBytesMax) })
	}
	if errors.Is(err, lineage.ErrOutdated) {
		n.events.publish(fmt.Sprintf("refuse %v: %v", id, err))
	}
	return err
}

// Step queues a message from another member. If the queue is full, Step drops the message instead of blocking.
func (n *Node) Step(m raft.Message) { n.StepIf(m, func() bool { return true }) }

// StepIf is like Step, but drops the message if `wanted` returns false. If `wanted` returns false since before a call of Admit, no message
// follows this call.
func (n *Node) StepIf(m raft.Message, wanted func() bool) {
	if n.outdated.Load() != nil {
		return
	}
	n.inbox.put(func(in *driver.Inbox) {
		if wanted() && len(in.Messages) < inboxMessagesMax {
			in.Messages = append(in.Messages, m)
		}
	})
}

// NotifyOutdated excludes this node from the cluster, because another member refuses its data directory as an older copy.
func (n *Node) NotifyOutdated(by raft.ID, reason string) {
	if n.outdated.Load() != nil || n.lineage == nil {
		return
	}
	if err := n.lineage.Refuse(reason); err != nil {
		n.logger.Warn("cannot record that another member rejected this data directory", "error", err)
	}
	n.exclude(reason, by.String())
}

// exclude stops the exchange of Raft messages between this node and its cluster.
func (n *Node) exclude(reason, by string) {
	if !n.outdated.CompareAndSwap(nil, &reason) {
		return
	}
	n.events.publish("outdated data directory: " + reason)
	n.logger.Error(ExclusionAdvice(reason), "reason", reason, "reported_by", by)
	n.post((*driver.Driver).Exclude)
}

// startLineage recalls the memory of the members, and makes this node unconfirmed if its data directory was copied since the last start.
func (n *Node) startLineage(config *driver.Config) {
	if n.lineage == nil {
		return
	}
	config.MemberMemory = n.lineage.ShareMemory(config.Memory.State)
	if err := n.lineage.Undurable(); err != nil {
		n.logger.Warn("cannot save this start's ID to the data directory; not connecting to other members until that succeeds", "error", err)
	}
	if !n.lineage.Copied() {
		return
	}
	n.logger.Warn("data directory was copied since the last start: until this node catches up, its vote counts only if all voters agree; if no leader is elected, start all voters, or go back to the original directories")
	config.Raft.Unconfirmed, config.Raft.FirstTerm = true, n.lineage.FirstTerm(n.clock.Now())
	config.OnConfirmed = func(now lineage.LogEnd) {
		n.done.Go(func() {
			if err := n.lineage.Confirm(now); err != nil {
				n.logger.Warn("cannot record in the data directory that this node has caught up", "error", err)
				return
			}
			n.logger.Info("node has caught up: its vote counts again")
		})
	}
}
