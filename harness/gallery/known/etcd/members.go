package main

import (
	"context"
	"errors"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// These commands are those of etcd's guide "Runtime reconfiguration". The client lacks remove and add for the fault `leave`: a removed
// member can return only with an empty data directory and other flags, but the lab starts a node again as it was.

// absentLearner is the address of a member that never starts. A learner does not count for the majority.
const absentLearner = "http://127.0.0.1:2381"

// learner adds a learner and removes it again. If an interrupted command has left one, it removes that.
func (n *node) learner(ctx context.Context) error {
	cluster := pb.NewClusterClient(n.conn)
	list, err := cluster.MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
	if err != nil {
		return err
	}
	members := list.Members
	isAbsent := func(m *pb.Member) bool { return slices.Contains(m.PeerURLs, absentLearner) }
	if !slices.ContainsFunc(members, isAbsent) {
		added, err := cluster.MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: []string{absentLearner}, IsLearner: true})
		if err != nil {
			return err
		}
		members = []*pb.Member{added.Member}
	}
	_, err = cluster.MemberRemove(ctx, &pb.MemberRemoveRequest{ID: members[slices.IndexFunc(members, isAbsent)].ID})
	return err
}

// updateMember gives this member the addresses that it has. This is a change of the configuration of Raft all the same.
func (n *node) updateMember(ctx context.Context) error {
	cluster := pb.NewClusterClient(n.conn)
	list, err := cluster.MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		return err
	}
	for _, m := range list.Members {
		if m.ID == list.Header.MemberId {
			_, err = cluster.MemberUpdate(ctx, &pb.MemberUpdateRequest{ID: m.ID, PeerURLs: m.PeerURLs})
			return err
		}
	}
	return errors.New("the node is not in its own list of members")
}
