package virtual

import (
	"context"

	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sorted"
	"raftlab/internal/virtual/machine"
)

func isSpare(m machine.Machine) bool { return m.Spare }

// firstMachines returns the names of the machines that start with the cluster.
func (c *programs) firstMachines() (names []string) {
	for _, k := range sorted.Values(c.keepers) {
		if !k.machine.Spare {
			names = append(names, k.machine.Name)
		}
	}
	return names
}

// Add starts a new node. In a compose project, that is the next spare one.
func (c *programs) Add(ctx context.Context) (harness.Node, error) {
	if !c.FromCompose() {
		return c.Cluster.Add(ctx)
	}

	node, found := c.takeSpare()
	if !found {
		return node, containers.ErrNoSpares
	}
	c.Put(node)
	return node, c.Start(ctx, node.Name)
}

func (c *programs) takeSpare() (node harness.Node, found bool) {
	c.Cluster.mu.Lock()
	defer c.Cluster.mu.Unlock()

	for _, m := range sorted.Values(c.members) {
		k := c.keepers[m.node.Name]
		if m.beside && k != nil && k.machine.Spare {
			m.beside = false
			c.members[m.node.Name] = m
			return m.node, true
		}
	}
	return node, false
}
