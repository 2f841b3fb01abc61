package node

import (
	"context"
	"fmt"
	"sync"
	"time"

	"raftlab/node/internal/founding"
	"raftlab/node/internal/lineage"
	"raftlab/raft"
)

// This file keeps the first node of a new cluster from serving beside an old one. It gives the rules of package founding their clock and
// their network.

// clusterAsker is a Transport that can ask to which cluster a node belongs. The result is zero if the node belongs to none. If no node
// answers, `hangs` reports whether a program accepts connections there.
type clusterAsker interface {
	AskCluster(ctx context.Context, at raft.Member) (cluster raft.ClusterID, hangs bool, err error)
}

// Predecessor returns the cluster that raftd restore or raftd recover has replaced with the cluster of this node, or nil.
func (n *Node) Predecessor() *lineage.Predecessor {
	if n.lineage == nil {
		return nil
	}
	return n.lineage.Predecessor()
}

// NotifyStranger reports that a node of another cluster has connected to this node.
func (n *Node) NotifyStranger(s founding.Sighting) {
	n.stranger.Store(&s)

	status := n.Status()
	if s.Claims && founding.IsLone(status.Configuration, status.ConfigurationIndex) && !n.claimed.Swap(true) {
		n.fail(fmt.Errorf("node: %w", founding.ClaimError(status.Address, s)))
	}
}

// awaitClaim prevents that a lone founder leads before another cluster could claim its address. It waits at each start, because a service
// manager starts a node again that a claim has stopped.
func (n *Node) awaitClaim(transport Transport) {
	status := n.Status()
	_, hearsStrangers := transport.(clusterAsker)
	if !hearsStrangers || !founding.IsLone(status.Configuration, status.ConfigurationIndex) {
		return
	}

	n.waits.Store(true)
	n.done.Go(func() {
		select {
		case <-n.stop:
		case <-time.After(founding.ClaimPatience):
			n.waits.Store(n.claimed.Load())
		}
	})
}

// awaitPredecessor prevents that this node leads before it has looked for the nodes of the cluster that its own cluster has replaced.
func (n *Node) awaitPredecessor(transport Transport, address string) {
	asker, ok := transport.(clusterAsker)
	if p := n.Predecessor(); ok && p != nil && !p.Ended {
		n.waits.Store(true)
		n.done.Go(func() { n.replace(p, asker, address) })
	}
}

func (n *Node) replace(p *lineage.Predecessor, asker clusterAsker, address string) {
	n.logger.Info("this cluster was created by raftd restore or raftd recover: checking whether nodes of the old cluster are still running")
	ctx := n.snapshots.context
	switch err := n.lookForOldNodes(ctx, p, asker, address); {
	case ctx.Err() != nil: // the node stops
	case err != nil:
		n.fail(fmt.Errorf("node: %w", err))
	default:
		if err := n.lineage.EndPredecessor(); err != nil {
			n.logger.Warn("this node will check the old cluster's members again at its next start", "error", err)
		}
		n.waits.Store(false)
	}
}

// lookForOldNodes asks all old members again and again. It returns nil as soon as this node may lead.
func (n *Node) lookForOldNodes(ctx context.Context, p *lineage.Predecessor, asker clusterAsker, address string) error {
	pause := time.NewTicker(100 * time.Millisecond)
	defer pause.Stop()
	others := p.Others(address)
	for began := time.Now(); ; {
		seen := make([]founding.Sighting, len(others))
		var asking sync.WaitGroup
		for i, m := range others {
			asking.Go(func() {
				cluster, hangs, _ := asker.AskCluster(ctx, m) // any other error means that no node runs there
				seen[i] = founding.Sighting{Address: m.Address, Cluster: cluster, Hangs: hangs}
			})
		}
		asking.Wait()
		if s := n.stranger.Load(); s != nil {
			seen = append(seen, *s)
		}
		if verdict, err := founding.Replace(p.Successor, seen, time.Since(began)); verdict != founding.Wait {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-pause.C:
		}
	}
}
