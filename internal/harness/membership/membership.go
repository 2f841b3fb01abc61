package membership

import (
	"context"
	"fmt"
	"slices"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
)

// changeable returns the cluster as a ResizableCluster and the system as a Membership. If the cluster or the system lacks its
// interface, the error wraps ErrUnsupported.
func changeable(c harness.Cluster, s harness.System) (control.ResizableCluster, harness.Membership, error) {
	cluster, ok := c.(control.ResizableCluster)
	if !ok {
		return nil, nil, fmt.Errorf("%w: backend %s cannot add or remove nodes", harness.ErrUnsupported, c.Backend())
	}
	system, ok := harness.Capability[harness.Membership](s)
	if !ok {
		return nil, nil, fmt.Errorf("%w: %s cannot change its members", harness.ErrUnsupported, s.Name())
	}
	return cluster, system, nil
}

// change adds or removes a node. It calls the function `do` with the endpoint of each other node in turn, until a call succeeds.
func change(ctx context.Context, c harness.Cluster, s harness.System, nodes []harness.Node, node, what string, do func(ctx context.Context, system harness.Membership, endpoint string, n harness.Node) error) error {
	_, system, err := changeable(c, s)
	if err != nil {
		return err
	}
	var changed harness.Node
	var others []string
	for _, n := range nodes {
		if n.Name == node {
			changed = n
		} else {
			others = append(others, n.Name)
		}
	}
	if changed.Name == "" || len(others) == 0 {
		return fmt.Errorf("harness: %s %s: this node does not exist, or is the only node of the cluster", what, node)
	}
	turn := 0
	return polling.Await(ctx, what+" "+node, func(ctx context.Context) (bool, string, error) {
		other := others[turn%len(others)]
		turn++
		ctx, cancel := context.WithTimeout(ctx, changeTimeout)
		defer cancel()
		endpoint, err := c.Endpoint(ctx, other)
		if err == nil {
			err = do(ctx, system, endpoint, changed)
		}
		return err == nil, fmt.Sprintf("%s: %v", other, err), nil
	})
}

// changeTimeout limits one request to add or remove a member, because a leader without a majority never answers.
const changeTimeout = 3 * time.Second

// Grow starts a node, adds it as a voter, and returns when the node is ready. If Grow returns a Node and an error, the node
// runs, and may already be a member.
func Grow(ctx context.Context, c harness.Cluster, s harness.System) (harness.Node, error) {
	cluster, _, err := changeable(c, s)
	if err != nil {
		return harness.Node{}, err
	}
	added, err := cluster.Add(ctx)
	if err != nil {
		return added, err
	}
	return added, Admit(ctx, c, s, added.Name)
}

// Admit adds a running node as a voter, and returns when the node is ready.
func Admit(ctx context.Context, c harness.Cluster, s harness.System, node string) error {
	err := change(ctx, c, s, c.Nodes(), node, "add", func(ctx context.Context, system harness.Membership, endpoint string, n harness.Node) error {
		return system.Admit(ctx, endpoint, n)
	})
	if err != nil {
		return err
	}
	return polling.AwaitReady(ctx, c, s, node)
}

// Expel removes a node from the configuration, but does not end its process.
func Expel(ctx context.Context, c harness.Cluster, s harness.System, node string) error {
	return expel(ctx, c, s, c.Nodes(), node)
}

func expel(ctx context.Context, c harness.Cluster, s harness.System, nodes []harness.Node, node string) error {
	return change(ctx, c, s, nodes, node, "remove", func(ctx context.Context, system harness.Membership, endpoint string, n harness.Node) error {
		return system.Expel(ctx, endpoint, n.Address)
	})
}

// Shrink removes a node from the configuration, and then ends its process. If nodes restart by themselves, the process must end first,
// because the removed node could otherwise join again. After an error, the caller can repeat Shrink.
func Shrink(ctx context.Context, c harness.Cluster, s harness.System, node harness.Node) error {
	cluster, _, err := changeable(c, s)
	if err != nil {
		return err
	}
	drop := func() error {
		if !slices.Contains(control.Names(c), node.Name) {
			return nil // an earlier call has ended the process
		}
		return cluster.Drop(ctx, node.Name)
	}
	_, restarts := c.(control.Restarter)
	if restarts {
		err = drop()
	}
	if err == nil {
		err = expel(ctx, c, s, append(c.Nodes(), node), node.Name)
	}
	if err == nil && !restarts {
		err = drop()
	}
	return err
}

// Configurations returns the configuration of each node, and the error of each node that did not answer.
func Configurations(ctx context.Context, c harness.Cluster, s harness.System) (reported map[string]harness.Configuration, failed map[string]error, err error) {
	_, system, err := changeable(c, s)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, polling.InspectTimeout)
	defer cancel()
	reported, failed = polling.AskAll(ctx, c, control.Names(c), system.Configuration)
	return reported, failed, nil
}
