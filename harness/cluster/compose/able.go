package compose

import (
	"context"

	"raftlab/harness"
	"raftlab/harness/cluster/docker"
)

// Can implements harness.Able.
func (b Backend) Can(ctx context.Context, a harness.Ability) error { return b.Abilities().Can(ctx, a) }

// Abilities says what the lab can do with the containers of a project.
func (Backend) Abilities() harness.Abilities {
	table := docker.ContainerAbilities("compose")
	for _, a := range []harness.Ability{harness.BreakDisks, harness.SimulateDisks, harness.DelaySyncs} {
		table.Offers[a] = harness.Offer{Never: errNoDisks}
	}
	return table
}

// Abilities is the table of the backend.
func (c *Cluster) Abilities() harness.Abilities {
	table := Backend{}.Abilities()
	table.Cluster = c
	return table
}
