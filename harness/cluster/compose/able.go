package compose

import (
	"context"
	"fmt"

	"raftlab/harness"
	"raftlab/harness/cluster/docker"
)

// Can implements harness.Able.
func (b Backend) Can(ctx context.Context, a harness.Ability) error { return b.Abilities().Can(ctx, a) }

// Abilities says what the lab can do with the containers of a project. The probe for disk faults reads the project, and mounts a simulated
// disk in a new container.
func (b Backend) Abilities() harness.Abilities { return b.abilities(b.probeDisks) }

// Abilities is the table of the backend. The disks of a cluster need no probe, because its nodes have started on them.
func (c *Cluster) Abilities() harness.Abilities {
	return Backend{c.options}.abilities(nil)
}

var errFixedAddresses = fmt.Errorf("compose: only the services of an application can get new addresses (Options.Application): %w",
	harness.ErrUnsupported)

func (b Backend) abilities(probeDisks func(context.Context) error) harness.Abilities {
	disks := harness.Offer{Probe: probeDisks}
	if b.Project != "" {
		disks.Unset = errRuns(b.Project)
	} else if !b.Disks {
		disks.Unset = errNoDisks
	}
	table := docker.ContainerAbilities("compose")
	table.Offers[harness.Resize] = b.offerSpares()
	table.Offers[harness.ChangeAddresses] = harness.Offer{}
	if !b.Application {
		table.Offers[harness.ChangeAddresses] = harness.Offer{Unset: errFixedAddresses}
	}
	for _, a := range []harness.Ability{
		harness.BreakDisks, harness.SimulateDisks, harness.DelaySyncs, harness.StopAtCalls, harness.DamageFiles,
	} {
		table.Offers[a] = disks
	}
	return table
}
