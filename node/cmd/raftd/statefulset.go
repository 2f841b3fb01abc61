package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"raftlab/node"
	"raftlab/node/internal/founding"
	"raftlab/node/internal/wal"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

const (
	// leaveTimeout is the longest time that a stopping pod waits for a quorum of the other nodes. leaveTimeout must be shorter than
	// the pod's terminationGracePeriodSeconds.
	leaveTimeout = 40 * time.Second
	// scaleInterval is how often the leader checks whether a member has lost its pod.
	scaleInterval = 5 * time.Second
)

// errRemoved means that this node was removed from its cluster. With --statefulset, a removed node deletes its data
// directory and joins as a new node.
var errRemoved = errors.New("this node was removed from its cluster")

// statefulSet removes nodes from the cluster after an operator has scaled down the Kubernetes StatefulSet in --statefulset.
type statefulSet struct {
	*joiner
	ordinal int       // number of this pod in the StatefulSet
	listed  []string  // the nodes in --join, without this one
	counted time.Time // when addPods last asked the API server
	pods    podSet    // the last answer of the API server; the zero value if the last request failed
	removed bool      // the node was removed, so its data directory can be deleted
}

func newStatefulSet(j *joiner) *statefulSet {
	ordinal, _ := j.ordinalOf(j.advertise) // options.validate has checked the address
	s := &statefulSet{joiner: j, ordinal: ordinal, listed: j.joins}
	if _, err := os.Stat(filepath.Join(j.data, removedName)); err == nil { // a crash interrupted the deletion
		if err := s.deleteData(); err != nil {
			j.logger.Warn("cannot delete the data of a removed node", "data", j.data, "error", err)
		}
	}
	return s
}

// addPods adds the other pods of the StatefulSet to joiner.joins, because --join may list only some of them. The pods that --join does
// not list may hold the data of the cluster. addPods returns false if the API server does not answer, or if the StatefulSet does not
// need this pod. Then this node must not start a new cluster. addPods asks the API server once per scaleInterval.
func (s *statefulSet) addPods(ctx context.Context) bool {
	if time.Since(s.counted) < scaleInterval {
		return s.pods.contains(s.ordinal)
	}
	pods, err := s.readPods(ctx)
	s.counted, s.pods = time.Now(), pods
	if err != nil {
		s.logger.Warn("cannot read the StatefulSet's size; until it can, this node can join a cluster but not bootstrap one", "error", err)
		return false
	}
	s.joins = slices.Clone(s.listed)
	for ordinal := pods.start; ordinal < pods.start+pods.replicas; ordinal++ {
		if pod := s.addressOf(ordinal); ordinal != s.ordinal && !slices.Contains(s.joins, pod) {
			s.joins = append(s.joins, pod)
		}
	}
	return pods.contains(s.ordinal)
}

// explainWait adds an explanation to the last error if --join lists pods that the StatefulSet does not have. Then this pod starts no
// cluster, because the volumes of the missing pods may contain one.
func (s *statefulSet) explainWait(last error) error {
	listed := slices.Clone(s.listed)
	if s.listsItself {
		listed = append(listed, s.advertise)
	}
	missing := slices.DeleteFunc(slices.Clone(listed), func(pod string) bool {
		ordinal, ok := s.siblingOrdinal(pod)
		return !ok || s.pods.contains(ordinal)
	})
	switch {
	case errors.Is(last, founding.ErrNoFounder) && s.bootstrap && !s.listsItself:
		return fmt.Errorf("%w. A pod bootstraps a cluster only if --join lists its --advertise address, %s", last, s.advertise)
	case s.pods.replicas == 0 || len(missing) == 0:
		return last
	case s.pods.start > 0:
		return fmt.Errorf("--join lists %s, but the StatefulSet has only the pods %s-%d to %[2]s-%[4]d: if the missing pods have no data, replace them in --join; last error: %[5]w",
			strings.Join(missing, ", "), s.options.statefulSet, s.pods.start, s.pods.start+s.pods.replicas-1, last)
	}
	return fmt.Errorf("--join lists %d pods, but the StatefulSet has only %d: scale it to %[1]d, or, if the missing pods have no data, remove them from --join; last error: %[3]w", len(listed), s.pods.replicas, last)
}

// prepareStop runs after SIGTERM, while the node still serves requests. If the StatefulSet does not need this pod any more, the node
// leaves the cluster. Otherwise prepareStop waits until the other nodes are a quorum, because another pod may be down.
func (s *statefulSet) prepareStop(n *node.Node) {
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	pods, err := s.readPods(ctx)
	for attempt := 1; err != nil && attempt < 3 && pause(ctx); attempt++ {
		pods, err = s.readPods(ctx)
	}
	if err != nil { // for example, because the StatefulSet is being deleted
		s.logger.Warn("cannot read the StatefulSet's size; stopping without leaving the cluster", "error", err)
		return
	}
	if pods.replicas == 0 { // the whole cluster stops, so every node must stay a member and keep its data
		return
	}
	leaves := !pods.contains(s.ordinal)
	for s.removed = n.Status().Removed; !s.removed; {
		if !leaves && s.othersHaveQuorum(ctx, n) {
			return
		}
		if leaves && s.maySpare(ctx, n, pods) {
			s.leaveCluster(ctx, n)
		}
		if !s.removed && !pause(ctx) {
			s.logger.Warn("stopping without leaving the cluster, although the other nodes have no quorum or lack this node's data", "waited", leaveTimeout, "advice", leaveAdvice)
			return
		}
	}
	s.logger.Info("left the cluster", "pods", pods.String())
}

// otherVoters asks the leader for the addresses of the other voters that answer it.
func (s *statefulSet) otherVoters(ctx context.Context, n *node.Node) (voters []string, err error) {
	status := n.Status()
	if status.LeaderAddress == "" {
		return nil, node.ErrNoLeader
	}
	peers, err := s.askPeers(ctx, status.LeaderAddress)
	for _, p := range peers {
		if (p.Active || p.Leader) && !p.Learner && p.ID != hexID(status.ID) {
			voters = append(voters, p.Address)
		}
	}
	return voters, err
}

// othersHaveQuorum reports whether the cluster works while this node is down. It returns true if waiting is useless: with two voters,
// a quorum needs both.
func (s *statefulSet) othersHaveQuorum(ctx context.Context, n *node.Node) bool {
	status := n.Status()
	voters := status.Configuration.Voters()
	if !status.Configuration.IsVoter(status.ID) || voters < 3 {
		return true
	}
	others, err := s.otherVoters(ctx, n)
	return err == nil && len(others) > voters/2
}

// maySpare reports whether the cluster works without this member, and whether the remaining pods have its data.
func (s *statefulSet) maySpare(ctx context.Context, n *node.Node, pods podSet) bool {
	status := n.Status()
	voters := status.Configuration.Voters()
	if status.Configuration.IsVoter(status.ID) {
		voters--
	}
	others, err := s.otherVoters(ctx, n)
	return err == nil && len(others) > voters/2 && s.canSpare(pods, others)
}

// canSpare reports whether the pods that the StatefulSet keeps have the data, so that a member without a pod may leave and lose its
// data. `voters` has the addresses of the other voters that answer.
func (s *statefulSet) canSpare(pods podSet, voters []string) bool {
	kept := 0
	for _, address := range voters {
		if ordinal, ok := s.siblingOrdinal(address); ok && pods.contains(ordinal) {
			kept++
		}
	}
	return kept > pods.replicas/2
}

// leaveCluster transfers leadership to another node and removes this node from the cluster. If this succeeds, leaveCluster sets
// s.removed.
func (s *statefulSet) leaveCluster(ctx context.Context, n *node.Node) {
	handOver(n, s.logger)
	status := n.Status()
	_, err := n.ChangeMembership(ctx, raft.Change{Type: raft.Remove, Member: raft.Member{ID: status.ID}})
	if errors.Is(err, raft.ErrUnknownMember) {
		// An earlier attempt has removed this node, but a new leader can still undo that. This route replies when the removal is committed.
		err = s.request(ctx, http.MethodDelete, status.LeaderAddress, "/__pyraft/peer/"+s.advertise, nil)
	}
	s.removed = err == nil || n.Status().Removed
	if !s.removed {
		s.logger.Info("cannot leave the cluster yet", "error", err)
	}
}

// followReplicas compares the members with the pods of the StatefulSet until ctx ends. A pod that was killed during a scale-down
// could not leave the cluster, so the leader removes it. followReplicas returns errRemoved when this node was removed.
func (s *statefulSet) followReplicas(ctx context.Context, n *node.Node) error {
	tick := time.NewTicker(scaleInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		status := n.Status()
		if status.Removed {
			return errRemoved
		}
		voters := []string{s.advertise}
		for _, p := range status.Peers { // only the leader has peers in its status
			if p.Active && !p.Learner {
				voters = append(voters, p.Address)
			}
		}
		for _, p := range status.Peers {
			member, _ := status.Configuration.Find(p.ID)
			if ordinal, ok := s.siblingOrdinal(member.Address); ok && !p.Active {
				s.removeWithoutPod(ctx, n, member, ordinal, voters)
			}
		}
	}
}

// removeWithoutPod removes a member that does not answer, if the StatefulSet does not need its pod any more.
func (s *statefulSet) removeWithoutPod(ctx context.Context, n *node.Node, member raft.Member, ordinal int, voters []string) {
	pods, err := s.readPods(ctx)
	if err != nil {
		s.logger.Warn("cannot read the StatefulSet's size; keeping an unresponsive member in the cluster", "member", member.Address, "error", err)
		return
	}
	if pods.contains(ordinal) || pods.replicas == 0 {
		return // the pod will start again: Kubernetes restarts it, or an operator scales the StatefulSet up from 0
	}
	if !s.canSpare(pods, voters) {
		s.logger.Warn("a member's pod seems to be gone; keeping the member until the remaining pods have its data", "member", member.Address, "pods", pods.String(), "advice", leaveAdvice)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, scaleInterval)
	defer cancel()
	if _, err = n.ChangeMembership(ctx, raft.Change{Type: raft.Remove, Member: member}); err != nil {
		s.logger.Warn("cannot remove a member whose pod is gone", "member", member.Address, "pods", pods.String(), "error", err)
		return
	}
	s.logger.Info("removed a member whose pod is gone", "member", member.Address, "pods", pods.String())
}

const removedName = wal.RemovedName

// deleteData deletes the data of a removed node, so that the pod joins as a new node after a restart. The directory itself remains,
// because it may be a mount point.
func (s *statefulSet) deleteData() error {
	mark := filepath.Join(s.data, removedName)
	if err := os.WriteFile(mark, nil, 0o644); errors.Is(err, fs.ErrNotExist) {
		return nil // the node has no data directory yet
	} else if err != nil {
		return err
	}
	s.logger.Info("deleting the data because this node was removed from its cluster", "data", s.data)
	if err := (vfs.OS{}).SyncDir(s.data); err != nil {
		return err
	}
	names, err := vfs.OS{}.List(s.data)
	for _, name := range names {
		if name != removedName && name != "lost+found" { // every ext4 volume has the directory lost+found
			err = errors.Join(err, os.RemoveAll(filepath.Join(s.data, name)))
		}
	}
	if err == nil {
		err = vfs.OS{}.SyncDir(s.data)
	}
	if err != nil {
		return err
	}
	return os.Remove(mark)
}
