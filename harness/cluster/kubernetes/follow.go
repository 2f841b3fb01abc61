package kubernetes

import (
	"context"
	"errors"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

const (
	rejoinTimeout = 30 * time.Second
	// rememberTimeout is short, because no link can be cut or healed while Remember runs.
	rememberTimeout = 5 * time.Second
	followEvery     = time.Second // longest time between two checks for new containers
)

// follow applies the active link faults of a node to each new container of the node, until ctx ends. Kubernetes may restart a
// container or replace a pod at any time, for example after an eviction.
func (c *Cluster) follow(ctx context.Context) {
	defer close(c.followed)
	for ctx.Err() == nil {
		changed := c.watch.next()
		failed := control.Parallel(control.Names(c), func(node string) error {
			limited, cancel := context.WithTimeout(ctx, rejoinTimeout)
			defer cancel()
			n, err := c.node(node)
			if err == nil {
				err = c.rejoin(limited, n)
			}
			if err != nil {
				return err
			}
			return n.prepareAgent(limited)
		})

		if failed == nil {
			limited, cancel := context.WithTimeout(ctx, rememberTimeout)
			_ = c.Remember(limited) // after an error, the next iteration of the loop tries again
			cancel()
		}

		select {
		case <-changed:
		case <-time.After(followEvery):
		case <-ctx.Done():
		}
	}
}

// If the running container of a node is new, rejoin applies the active link faults to its addresses. After the restart of a
// container, the network namespace still has the rules of the agent that ended with the old container. Their links may have been healed
// since then. So rejoin removes these rules, after Leave has moved those that are still needed to other nodes.
func (c *Cluster) rejoin(ctx context.Context, n *node) error {
	n.joining.Lock()
	defer n.joining.Unlock()
	p := c.watch.pod(n.name)
	isNew := find(p.Status.Containers, n.container).ID != find(n.joined.Status.Containers, n.container).ID
	if !isNew || n.probe(p).State != harness.Running || len(p.addresses()) == 0 {
		return nil
	}
	if p.network() == n.joined.network() {
		if err := c.Leave(ctx, n.name); err != nil {
			return err
		}
		if _, err := n.agent.Run(ctx, "heal"); err != nil {
			return err
		}
	}
	if err := c.Return(ctx, n.name, p.addresses()); err != nil {
		return err
	}
	n.joined = p
	return nil
}

// prepare makes faults possible in a new pod or container.
func (c *Cluster) prepare(ctx context.Context, n *node) error {
	return errors.Join(c.rejoin(ctx, n), n.prepareAgent(ctx))
}

// prepareAgent starts the agent of a running pod, so that the next fault need not wait for this start.
func (n *node) prepareAgent(ctx context.Context) error {
	p := n.agent.cluster.watch.pod(n.name)
	if n.probe(p).State != harness.Running || p.Metadata.Deleted != nil || len(running(p)) > 0 {
		return nil
	}
	_, err := n.agent.Run(ctx, "check")
	return err
}

// Replaced returns the time at which the node's process started in a new pod. It returns the zero time if the node still runs
// in its first pod, or if Kubernetes has restarted the container in the new pod.
func (c *Cluster) Replaced(name string) time.Time {
	n, err := c.node(name)
	if err != nil {
		return time.Time{}
	}
	p := c.watch.pod(name)
	if p.Metadata.UID == n.first || find(p.Status.Containers, n.container).Restarts > 0 {
		return time.Time{}
	}
	return n.probe(p).Started
}
