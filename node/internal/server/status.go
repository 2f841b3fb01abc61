package server

import (
	"fmt"
	"net/http"

	"raftlab/node"
	"raftlab/node/internal/format"
	"raftlab/raft"
)

// statusReply is the reply to GET /v1/status, and a part of the JSON reply to GET /.
type statusReply struct {
	ID      string `json:"id"`
	Cluster string `json:"cluster"`
	Address string `json:"address"`
	Role    string `json:"role"` // follower, pre-candidate, candidate, leader
	Learner bool   `json:"learner"`
	Removed bool   `json:"removed,omitempty"`
	// Outdated says why another member refuses this node as outdated: the node runs on an older copy of its data directory.
	Outdated string `json:"outdated,omitempty"`
	// Unconfirmed is true if this node started on a copy of its data directory and has not caught up with the leader yet.
	Unconfirmed bool      `json:"unconfirmed,omitempty"`
	Term        raft.Term `json:"term"`
	// Vote is the id of the node that has this node's durable vote in Term, or empty.
	Vote string `json:"vote"`
	// Leader is the address of the leader, or null if no leader is known.
	Leader          *string `json:"leader"`
	LeaderID        string  `json:"leader_id,omitempty"`
	LeaderContactMs int64   `json:"leader_contact_ms"` // see leaderContactMs

	First    raft.Index `json:"first"`
	Last     raft.Index `json:"last"`
	Commit   raft.Index `json:"commit"`
	Applied  raft.Index `json:"applied"`
	Snapshot raft.Index `json:"snapshot"`
	Stable   raft.Index `json:"stable"`

	// Hash is the state hash after the entry at index Applied. Hash is a string, because JavaScript rounds large numbers.
	Hash string `json:"hash"`
	Keys int    `json:"keys"`
	// Compared is the index of the last entry after which this node and a majority of the voters had the same state.
	Compared    raft.Index        `json:"compared"`
	Differences []differenceReply `json:"differences,omitempty"`

	Voters             []string    `json:"voters"`   // addresses
	Learners           []string    `json:"learners"` // addresses
	Quorum             int         `json:"quorum"`
	ConfigurationIndex raft.Index  `json:"configuration_index"`
	Peers              []peerReply `json:"peers"`

	Pending       int    `json:"pending"`
	LeaderChanges uint64 `json:"leader_changes"`
	Elections     uint64 `json:"elections"`
	DiskError     string `json:"disk_error,omitempty"`
	Ready         bool   `json:"ready"`
	Version       string `json:"version"`

	FormatLevel format.Level `json:"format_level"`                // the highest that the cluster has used
	HeldLevel   format.Level `json:"held_format_level,omitempty"` // while this node keeps the cluster from a higher one
}

// peerReply describes a member. Match, Next, State and Active are set only on the leader.
type peerReply struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	Learner bool   `json:"learner"`
	Leader  bool   `json:"leader"`
	Self    bool   `json:"self"`

	Match  raft.Index `json:"match,omitempty"`
	Next   raft.Index `json:"next,omitempty"`
	State  string     `json:"state,omitempty"`
	Active *bool      `json:"active,omitempty"`

	// Unreachable is true if this node has no stream to the member. Only GET / sets it.
	Unreachable bool `json:"unreachable,omitempty"`
}

func peerReplies(status node.Status) []peerReply {
	replies := make([]peerReply, 0, len(status.Configuration.Members))
	for _, m := range status.Configuration.Members {
		reply := peerReply{ID: hexID(m.ID), Address: m.Address, Learner: m.Learner, Leader: m.ID == status.Leader, Self: m.ID == status.ID}
		for _, p := range status.Peers {
			if p.ID == m.ID {
				reply.Match, reply.Next, reply.State, reply.Active = p.Match, p.Next, string(p.State), &p.Active
			}
		}
		replies = append(replies, reply)
	}
	return replies
}

func (s *shared) describe() statusReply {
	status := s.node.Status()
	reply := statusReply{
		ID: hexID(status.ID), Address: status.Address, Role: status.Role.String(), Learner: status.Learner, Removed: status.Removed, Outdated: status.Outdated, Unconfirmed: status.Unconfirmed, Term: status.Term,
		LeaderContactMs: leaderContactMs(status),
		First:           status.First, Last: status.Last, Commit: status.Commit, Applied: status.Applied, Snapshot: status.Snapshot, Stable: status.Durable,
		Hash: fmt.Sprintf("%016x", status.StateHash), Keys: s.store.Len(), Compared: status.Compared, Differences: differenceReplies(status),
		Voters: []string{}, Learners: []string{}, Quorum: status.Configuration.Quorum(), ConfigurationIndex: status.ConfigurationIndex,
		Peers:   peerReplies(status),
		Pending: status.Pending, LeaderChanges: status.LeaderChanges, Elections: status.Elections,
		Ready: s.isReady(status), Version: s.version, FormatLevel: status.FormatLevel,
	}
	if s.heldLevel >= status.FormatLevel {
		reply.HeldLevel = s.heldLevel
	}
	if status.Cluster != 0 {
		reply.Cluster = status.Cluster.String()
	}
	if status.Vote != 0 {
		reply.Vote = hexID(status.Vote)
	}
	if status.LeaderAddress != "" {
		reply.Leader, reply.LeaderID = &status.LeaderAddress, hexID(status.Leader)
	}
	reply.DiskError = diskProblem(status)
	for _, m := range status.Configuration.Members {
		if m.Learner {
			reply.Learners = append(reply.Learners, m.Address)
		} else {
			reply.Voters = append(reply.Voters, m.Address)
		}
	}
	return reply
}

// leaderContactMs returns the milliseconds since the last append from the leader: 0 on the leader, -1 before the first append.
func leaderContactMs(status node.Status) int64 {
	if status.LeaderContact < 0 {
		return -1
	}
	return status.LeaderContact.Milliseconds()
}

func (h *healthHandler) status(x *exchange) *failure {
	h.json(x, http.StatusOK, h.describe())
	return nil
}

// differenceReply reports that this node and the peer had different states after the entry at Index.
type differenceReply struct {
	Index raft.Index `json:"index"`
	Peer  string     `json:"peer"`
	// Replace is the address of the node that an operator must replace, because its state differs from the common state of a
	// majority. Replace is empty if no majority has the same state.
	Replace string `json:"replace,omitempty"`
}

func differenceReplies(status node.Status) []differenceReply {
	var replies []differenceReply
	for _, d := range status.Differences {
		wrong, _ := status.Configuration.Find(d.Replace)
		replies = append(replies, differenceReply{Index: d.Index, Peer: d.Peer.Address, Replace: wrong.Address})
	}
	return replies
}

// sameState checks whether this node has the same state as the other nodes. If the state of this node differs from the state of a
// majority, the node is not ready. If no majority has the same state, only the leader is ready, so that all clients read the
// same state.
func sameState(status node.Status) (detail string, ok bool) {
	detail = "no divergence from other nodes found"
	for _, d := range status.Differences {
		if d.Replace == status.ID || d.Replace == 0 && status.Role != raft.Leader {
			return fmt.Sprintf("differs from the state of %s after entry %d: remove this node from the cluster, stop it, empty its data directory and start it with --join",
				d.Peer.Address, d.Index), false
		}
		detail = fmt.Sprintf("the state of %s differs after entry %d", d.Peer.Address, d.Index)
	}
	return detail, true
}
