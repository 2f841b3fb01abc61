package main

import (
	"context"
	"time"

	"raftlab/node"
	"raftlab/node/transport"
	"raftlab/raft"
)

const (
	// locateInterval is the time between two searches for the new addresses of members if there is no leader. If there is a
	// leader, only one of locateWithLeader intervals starts a search, because an unreachable member has probably stopped and not
	// moved.
	locateInterval   = 500 * time.Millisecond
	locateTimeout    = 2 * locateInterval
	locateWithLeader = 20
	// noLeaderAfter is how long the node is without a leader before it logs the addresses of the members that do not answer.
	noLeaderAfter = 10 * time.Second

	lostMajorityAdvice = "start all members, or mount their disks on other machines; as a last resort, run raftd recover on a remaining node: see Lost majority in the operator's guide"
)

// findMembers searches for the new addresses of members that this node cannot reach, until ctx ends. findMembers asks the nodes
// in --join and the members that are connected.
func (j *joiner) findMembers(ctx context.Context, n *node.Node, t *transport.Transport) {
	tick := time.NewTicker(locateInterval)
	defer tick.Stop()
	for led, round := time.Now(), 1; ; round++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		status := n.Status()
		if status.Leader != 0 {
			led = time.Now()
		}
		ask, missing := j.joins, []string{}
		for _, p := range t.Stats().Peers {
			if p.Connected {
				ask = append(ask[:len(ask):len(ask)], p.Address)
			} else {
				missing = append(missing, p.Address)
			}
		}
		if len(missing) == 0 || status.Leader != 0 && round%locateWithLeader != 0 {
			continue
		}
		for _, m := range j.askForMembers(ctx, ask, status.Cluster) {
			if known, ok := status.Configuration.Find(m.ID); ok && known.Address != m.Address {
				t.Locate(m.ID, m.Address)
			}
		}
		if excluded := status.Removed || status.Outdated != ""; !excluded && time.Since(led) > noLeaderAfter {
			j.logger.Warn("no leader: members are not responding; if their addresses changed, pass the new ones in --join; "+lostMajorityAdvice, "missing", missing)
		}
	}
}

// askForMembers asks the nodes at `addresses` for the addresses of all members. If the answers differ for a member, its own
// answer comes last, because the caller uses the last address.
func (j *joiner) askForMembers(ctx context.Context, addresses []string, cluster raft.ClusterID) []raft.Member {
	var others, own []raft.Member
	add := func(to *[]raft.Member, id, address string) {
		if n, ok := parseID(id); ok && address != "" {
			*to = append(*to, raft.Member{ID: n, Address: address})
		}
	}
	for _, a := range j.askAll(ctx, addresses, locateTimeout) {
		if a.err != nil || a.Cluster != cluster.String() {
			continue
		}
		add(&own, a.ID, a.Address)
		ctx, cancel := context.WithTimeout(ctx, locateTimeout)
		peers, _ := j.askPeers(ctx, a.address) // the next search asks again
		cancel()
		for _, p := range peers {
			add(&others, p.ID, p.Address)
		}
	}
	return append(others, own...)
}
