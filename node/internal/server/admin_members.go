package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/node"
	"raftlab/node/internal/driver"
	"raftlab/node/internal/format"
	"raftlab/raft"
)

// IdentityPath is the route that returns an Identity. A node that is still starting serves this route too.
const IdentityPath = "/__pyraft/identity"

// Identity describes the node that sends it. Cluster is empty while the node belongs to no cluster.
type Identity struct {
	ID      string `json:"id"`      // 16 hexadecimal digits
	Cluster string `json:"cluster"` // 16 hexadecimal digits, or empty
	Address string `json:"address"`
	Removed bool   `json:"removed,omitempty"` // the cluster has removed this node

	DataLimit int64 `json:"data_limit_bytes,omitempty"` // raftd_data_limit_bytes; 0 if the node has no limit, or does not tell
}

// newcomer is what a node that wants to join has told about itself.
type newcomer struct {
	id        raft.ID
	level     format.Level
	dataLimit int64
}

func hexID(id raft.ID) string { return fmt.Sprintf("%016x", uint64(id)) }

func (a *adminHandler) identity(x *exchange) *failure {
	status := a.node.Status()
	x.Header().Set(format.Header, format.Text())
	reply := Identity{ID: hexID(status.ID), Address: status.Address, Removed: status.Removed, DataLimit: status.StateBytesMax}
	if status.Cluster != 0 {
		reply.Cluster = status.Cluster.String()
	}
	a.json(x, http.StatusOK, reply)
	return nil
}

// changeReply is the reply to a membership change. The fields "term" and "success" are for clients of PyRaft; see doc.go.
type changeReply struct {
	Message string     `json:"message,omitempty"` // set if there was no member to remove; first, so that a person sees it
	Status  string     `json:"status"`
	Success bool       `json:"success"`
	Term    raft.Term  `json:"term"`
	ID      string     `json:"id,omitempty"`
	Address string     `json:"address"`
	Voters  int        `json:"voters"`
	Index   raft.Index `json:"index"` // index of the latest configuration entry
}

// addPeer adds the node at the address in the path, and replies when the added node is a voter. A joining node repeats the request
// until the reply has status 200.
func (a *adminHandler) addPeer(x *exchange) *failure {
	return a.change(x, joinParameters, a.admitPeer)
}

// removePeer removes the member at the address in the path. If no member has this address, removePeer succeeds without a change.
func (a *adminHandler) removePeer(x *exchange) *failure {
	return a.change(x, changeParameters, a.expelPeer)
}

// change handles a request to add or remove a member. When this node knows the latest configuration, change calls `apply`.
func (a *adminHandler) change(x *exchange, allowed []string,
	apply func(context.Context, string, parameters) (changeReply, *failure)) *failure {
	p, f := a.accept(x, allowed...)
	if f != nil {
		return f
	}
	address, f := peerAddress(strings.TrimPrefix(x.r.URL.Path, peerPrefix))
	if f != nil {
		return f
	}
	if a.redirects(x, p) {
		return a.sendToLeader(x, p)
	}
	ctx, cancel := a.writeDeadline(x, p)
	defer cancel()
	f = a.learnConfiguration(ctx)
	if f != nil {
		return f
	}
	reply, f := apply(ctx, address, p)
	if f != nil {
		return f
	}
	status := a.node.Status()
	reply.Status, reply.Success, reply.Address = "ok", true, address
	if reply.Index == 0 {
		reply.Term, reply.Index, reply.Voters = status.Term, status.ConfigurationIndex, status.Configuration.Voters()
	}
	setPosition(x, reply.Index, reply.Term, status.LeaderAddress)
	a.json(x, http.StatusOK, reply)
	return nil
}

// learnConfiguration waits until the status of this node has each configuration that was committed before the call.
func (a *adminHandler) learnConfiguration(ctx context.Context) *failure {
	index, err := a.node.ReadIndex(ctx)
	if err == nil {
		// The status can be some milliseconds old, and then have the entries of a deposed leader.
		_, known := a.awaitStatus(ctx, func(s node.Status) bool { return min(s.Last, s.Commit) >= index })
		if known {
			return nil
		}
		err = ctx.Err()
	}
	f := readFailed(err)
	if f.code == "timeout" {
		f.message = "nothing was changed: timed out waiting for a majority to confirm that this node is still the leader; " +
			"start the members that are down, or retry"
	}
	return f
}

// admitPeer asks the joining node for its id, which also proves that the address is reachable. admitPeer then adds the node as a
// learner and waits until the leader has promoted it to a voter. With ?replace, admitPeer first removes the member whose data
// directory is lost.
func (a *adminHandler) admitPeer(ctx context.Context, address string, p parameters) (changeReply, *failure) {
	status := a.node.Status()
	joining, f := a.identify(ctx, address, status.Cluster)
	if f != nil {
		return changeReply{}, f
	}
	id := joining.id
	reply := changeReply{ID: hexID(id)}
	if f := a.refuseNode(ctx, status, address, joining, p.replace); f != nil {
		return reply, f
	}
	removed := false
	if old, taken := memberAt(status.Configuration, address); p.replace && taken && old.ID != id {
		// Two members cannot have the same address, so the old member must leave first.
		if _, f := a.propose(ctx, "leave", raft.Change{Type: raft.Remove, Member: old}); f != nil {
			return reply, f
		}
		removed = true
	}
	if _, isMember := status.Configuration.Find(id); !isMember {
		f := a.addLearner(ctx, raft.Member{ID: id, Address: address})
		if f != nil {
			if removed { // a definite refusal would mean that nothing has changed
				f = pending(f.code, "the old member at this address was removed, but the new node has not been added yet; repeat the request: "+f.message)
			}
			return reply, f
		}
	}
	return reply, a.awaitVoter(ctx, id, address)
}

// addLearner also succeeds if an earlier request has added the node. The leader can commit that request after this one has begun, and
// before this node hears of it. A joining node gives up after a refusal, so only the latest configuration may decide.
func (a *adminHandler) addLearner(ctx context.Context, m raft.Member) *failure {
	_, f := a.propose(ctx, "join", raft.Change{Type: raft.AddLearner, Member: m})
	if f != nil && f.code == "member_exists" {
		f = cmp.Or(a.learnConfiguration(ctx), f)
	}
	if a.isMember(m.ID, m.Address) {
		return nil
	}
	return f
}

// refuseNode returns the reason why a node cannot become a member. It runs before any change, so that a refusal changes nothing.
func (a *adminHandler) refuseNode(ctx context.Context, status node.Status, address string, joining newcomer, replace bool) *failure {
	id, level := joining.id, joining.level
	dataBytes, _ := a.store.StateBytes()
	member, isMember := status.Configuration.Find(id)
	other, taken := memberAt(status.Configuration, address)
	switch {
	case isMember && !sameAddress(member, address):
		// If a member has moved to a new address, the leader updates the configuration. But if a node with the same id still
		// answers at the old address, the member has not moved.
		if old, f := a.identify(ctx, member.Address, status.Cluster); f == nil && old.id == id {
			return refuse(http.StatusConflict, "member_exists", "the node at %s is already a member under another address, %s; to change the address, remove the member first", address, member.Address)
		}
	case taken && other.ID != id && !replace:
		return refuse(http.StatusConflict, "address_taken",
			"address %s belongs to member %s, but the node there now has ID %s because its data directory was replaced; remove the old member first with DELETE %s%s", address, hexID(other.ID), hexID(id), peerPrefix, address)
	case !isMember && level < status.FormatLevel:
		return refuse(http.StatusConflict, memberTooOld,
			"the node at %s supports format level %d, but this cluster's log needs level %d: upgrade raftd there before it joins", address, level, status.FormatLevel)
	case !status.Configuration.IsVoter(id) && driver.IsTooSmall(joining.dataLimit, dataBytes, status.StateBytesMax):
		return refuse(http.StatusConflict, "too_little_memory",
			"the node at %s has room for %d bytes of data, but this cluster has %d bytes: give that node more memory, or delete data", address, joining.dataLimit, dataBytes)
	}
	return nil
}

// isMember reports whether the node is already a member with the given address, for example because of an earlier request.
func (a *adminHandler) isMember(id raft.ID, address string) bool {
	m, ok := a.node.Status().Configuration.Find(id)
	return ok && sameAddress(m, address)
}

// awaitVoter waits until a committed configuration gives the member a vote. A configuration takes effect as soon as it is in
// the log. But until the configuration is committed, a new leader can undo it.
func (a *adminHandler) awaitVoter(ctx context.Context, id raft.ID, address string) *failure {
	status, ok := a.awaitStatus(ctx, func(s node.Status) bool {
		return s.Configuration.IsVoter(id) && s.Commit >= s.ConfigurationIndex
	})
	if !ok {
		return pending("timeout", notYetVoter(status, id, address))
	}
	return nil
}

// notYetVoter returns the error message for a join that timed out.
func notYetVoter(status node.Status, id raft.ID, address string) string {
	member, ok := status.Configuration.Find(id)
	switch {
	case !ok:
		return fmt.Sprintf("%s is no longer a member: it was removed, or a new leader reverted the change; see GET /__pyraft/peers, and repeat the request to add it", address)
	case !member.Learner:
		return fmt.Sprintf("%s is a voter, but this change may not be committed yet: repeat the request to wait for the commit", address)
	}
	has := "progress unknown"
	for _, p := range status.Peers {
		if p.ID == id {
			has = fmt.Sprintf("%d of %d entries", p.Match, status.Last)
		}
		if p.ID == id && !p.Active {
			has += ", not responding"
		}
	}
	return fmt.Sprintf("%s is still a learner (%s) and will be promoted once it has caught up: repeat the request to wait for that, or remove it with DELETE %s%s", address, has, peerPrefix, address)
}

func (a *adminHandler) expelPeer(ctx context.Context, address string, _ parameters) (changeReply, *failure) {
	status := a.node.Status()
	member, ok := memberAt(status.Configuration, address)
	if !ok {
		message := nothingRemoved(status.Configuration)
		return changeReply{Message: message}, a.awaitCommitted(ctx)
	}
	reply := changeReply{ID: hexID(member.ID)}
	change := raft.Change{Type: raft.Remove, Member: member}
	applied, f := a.propose(ctx, "leave", change)
	if f != nil {
		return reply, f
	}
	if applied.Index == 0 { // another request has removed the member
		return reply, a.awaitCommitted(ctx)
	}
	// Calculate the new number of voters here: a node that removed itself never receives the new configuration.
	if next, err := status.Configuration.Next(change); err == nil {
		reply.Index, reply.Term, reply.Voters = applied.Index, applied.Term, next.Voters()
	}
	return reply, nil
}

// nothingRemoved lists the members, because the address at which a client reaches a node is often not that of the member.
func nothingRemoved(c raft.Configuration) string {
	var addresses []string
	for _, m := range c.Members {
		addresses = append(addresses, m.Address)
	}
	slices.Sort(addresses)
	return "nothing was removed: no member has this address; the members are " + strings.Join(addresses, ", ")
}

// awaitCommitted waits until the latest configuration is committed. Until the configuration is committed, a new leader can
// undo a removal.
func (a *adminHandler) awaitCommitted(ctx context.Context) *failure {
	status := a.node.Status()
	if status.Commit >= status.ConfigurationIndex {
		return nil
	}
	if err := a.node.WaitApplied(ctx, status.ConfigurationIndex); err != nil {
		return pending("timeout", "the removal is in the log, but may not be committed yet: repeat the request to wait for the commit")
	}
	return nil
}

// propose proposes a membership change. If the member to remove was already removed, propose returns no error.
func (a *adminHandler) propose(ctx context.Context, operation string, change raft.Change) (node.Applied, *failure) {
	applied, err := a.node.ChangeMembership(ctx, change)
	if err == nil || change.Type == raft.Remove && errors.Is(err, raft.ErrUnknownMember) {
		a.metrics.proposed(operation, "done")
		return applied, nil
	}
	f := changeFailed(ctx, err)
	a.metrics.proposed(operation, f.code)
	return applied, f
}

// changeFailed maps an error of ChangeMembership to a reply.
func changeFailed(ctx context.Context, err error) *failure {
	switch {
	case errors.Is(err, raft.ErrLastVoter):
		return refuse(http.StatusConflict, "last_voter", "cannot remove the last voter: the cluster could never commit again")
	case errors.Is(err, node.ErrNoMajority):
		_, silent, _ := strings.Cut(err.Error(), node.ErrNoMajority.Error()+": ")
		return &failure{status: http.StatusConflict, code: "no_majority", retry: true, message: fmt.Sprintf(
			"the member was not removed, because the cluster would lose quorum; these voters are not responding to the leader, or are still receiving a snapshot: %s; wait for them, or remove them first", silent)}
	case errors.Is(err, raft.ErrRemoved):
		return refuse(http.StatusGone, "removed", "this node was removed from the cluster; to rejoin as a new member, empty its data directory and start it with --join")
	case errors.Is(err, raft.ErrMemberExists):
		return refuse(http.StatusConflict, "member_exists", "the node is already a member, or another member has this address")
	}
	return writeFailed(ctx, err)
}

const identityTimeout = 2 * time.Second

// identify asks a node about itself. identify returns a failure if the node belongs to another cluster.
func (a *adminHandler) identify(ctx context.Context, address string, ours raft.ClusterID) (newcomer, *failure) {
	status := a.node.Status()
	if address == status.Address {
		return newcomer{status.ID, format.Latest, status.StateBytesMax}, nil
	}

	ctx, cancel := context.WithTimeout(ctx, identityTimeout)
	defer cancel()
	response, err := a.nodes.get(ctx, address, IdentityPath)
	if err != nil {
		// The joining node may still be starting. Status 503 tells the client to try again.
		return newcomer{}, unavailable("peer_unreachable", "no response from %s: %v; check that the node is running and reachable from this node", address, err)
	}
	defer response.Body.Close()

	body, err := io.ReadAll(io.LimitReader(response.Body, 4<<10))
	if err != nil {
		return newcomer{}, unavailable("peer_unreachable", "the response from %s was truncated: %v; try again", address, err)
	}

	var identity Identity
	err = json.Unmarshal(body, &identity)
	id, idErr := strconv.ParseUint(identity.ID, 16, 64)
	// A raftd that is still starting replies without an id.
	starting := response.Header.Get(format.Header) != "" && identity.ID == ""
	switch {
	case starting || response.StatusCode >= http.StatusInternalServerError:
		return newcomer{}, unavailable("peer_unreachable", "the node at %s is not ready yet (status %d); try again", address, response.StatusCode)
	case err != nil || idErr != nil || id == 0 || response.StatusCode != http.StatusOK:
		return newcomer{}, refuse(http.StatusBadRequest, "not_a_member", "the server at %s is not raftd (status %d)", address, response.StatusCode)
	}

	if identity.Cluster != "" && identity.Cluster != ours.String() {
		return newcomer{}, refuse(http.StatusConflict, "other_cluster", "the node at %s belongs to cluster %s, not to this cluster (%s); a node started without --join bootstraps its own cluster; "+
			"to add it, start it with an empty data directory and --join %s", address, identity.Cluster, ours, a.node.Status().Address)
	}
	return newcomer{raft.ID(id), format.Announced(response.Header), identity.DataLimit}, nil
}

func (a *adminHandler) peers(x *exchange) *failure {
	status := a.node.Status()
	setPosition(x, status.ConfigurationIndex, status.Term, status.LeaderAddress)
	a.json(x, http.StatusOK, struct {
		Index raft.Index  `json:"index"` // index of the latest configuration entry
		Peers []peerReply `json:"peers"`
	}{status.ConfigurationIndex, peerReplies(status)})
	return nil
}
