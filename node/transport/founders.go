package transport

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"raftlab/raft"
)

// Two groups of nodes can be founded with the same cluster id and different members, as when a program lists its new nodes in
// storage.Founding.Members. Each group then elects a leader, and Raft cannot tell their logs apart.
//
// A founder stays a voter until it is removed, so every later configuration of its cluster knows it. Founders that a node does not know
// therefore come from another founding. If they are a quorum of that founding, they can elect a second leader, and the node refuses them.

// headerFounders is a header of a handshake and of its answer. It has the ids of the voters, if the sender is one of them and still has its
// first configuration. Otherwise it is empty.
const headerFounders = "Raftlab-Founders"

// statusFoundedApart refuses a peer with errFoundedApart.
const statusFoundedApart = http.StatusUnprocessableEntity

var errFoundedApart = errors.New("the nodes were bootstrapped with different members, so each group could elect its own leader; " +
	"to add a node, delete its data directory, open it without Founding.Members, and call ChangeMembership at a member")

// founders returns the value of headerFounders.
func (t *Transport) founders() string {
	status := t.node.Status()
	if status.ConfigurationIndex != 1 || !status.Configuration.IsVoter(t.cfg.Self) {
		return ""
	}

	var ids []string
	for _, m := range status.Configuration.Members {
		if !m.Learner {
			ids = append(ids, hexID(uint64(m.ID)))
		}
	}
	return strings.Join(ids, " ")
}

// isFoundedApart reports whether a peer with this header can have a leader that no voter of this node's cluster has elected.
func (t *Transport) isFoundedApart(h http.Header) bool {
	own := t.node.Status().Configuration
	if len(own.Members) == 0 {
		return false // this node waits to be added
	}

	var known []string
	for _, m := range own.Members {
		if !m.Learner {
			known = append(known, hexID(uint64(m.ID)))
		}
	}
	for _, id := range own.Removed {
		known = append(known, hexID(uint64(id)))
	}

	founders := strings.Fields(h.Get(headerFounders))
	unknown := slices.DeleteFunc(slices.Clone(founders), func(id string) bool { return slices.Contains(known, id) })
	return len(unknown) > len(founders)/2
}

// CheckNewcomer returns an error if the node at the address of a future member has founded or joined another cluster. A node that does not
// answer is no error, because it may start later. node.Node calls CheckNewcomer before it adds a member.
func (t *Transport) CheckNewcomer(ctx context.Context, m raft.Member) error {
	var refused *refusedError
	opened, err := t.openRequests(ctx, m.ID, m.Address)
	switch {
	case err == nil:
		_ = opened.conn.Close()
	case errors.Is(err, ErrOtherCluster):
		return fmt.Errorf("%w; to add it, delete its data directory, and open it without Founding.Members", ErrOtherCluster)
	case errors.Is(err, errFoundedApart), errors.As(err, &refused) && refused.foundedApart:
		return errFoundedApart
	}
	return nil
}

// abortIfNew stops a new node that a peer has refused with statusFoundedApart, before it elects a second leader. A node that has data, or has
// worked with this peer, goes on: the peer may be the one that was founded anew.
func (s *sender) abortIfNew(address string) {
	if s.t.beganEmpty && s.stats().Connects == 0 {
		s.t.node.Abort(fmt.Errorf("transport: %s refuses this node: %w", address, errFoundedApart))
	}
}
