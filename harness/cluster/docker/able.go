package docker

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"time"

	"raftlab/harness"
)

var _ harness.Able = Backend{}

const diskCheckTimeout = 20 * time.Second

// Can implements harness.Able.
func (b Backend) Can(ctx context.Context, a harness.Ability) error { return b.Abilities().Can(ctx, a) }

// Abilities says what clusters with these options can do. If AgentImage is known, the probe for disk faults mounts a simulated disk in a
// new container.
func (b Backend) Abilities() harness.Abilities {
	if b.AgentImage == "" {
		return b.abilities(nil)
	}
	return b.abilities(b.probeDisks)
}

// Abilities is the table of the backend. The disks of a cluster need no probe, because its nodes have started on them.
func (c *Cluster) Abilities() harness.Abilities {
	return Backend{c.options}.abilities(nil)
}

func (b Backend) abilities(probeDisks func(context.Context) error) harness.Abilities {
	build, disks := harness.Offer{}, harness.Offer{Probe: probeDisks}
	if b.OldImage == "" {
		build.Unset = fmt.Errorf("docker: there is no old build; set Options.OldImage (--image-old): %w", harness.ErrUnsupported)
	}
	if !b.Disks {
		disks.Unset = errNoDisks
	}
	table := ContainerAbilities("docker")
	maps.Copy(table.Offers, map[harness.Ability]harness.Offer{
		harness.Resize: {}, harness.ChangeBuild: build,
		harness.BreakDisks: disks, harness.SimulateDisks: disks, harness.DelaySyncs: disks, harness.FillDisks: disks,
		harness.StopAtCalls: disks, harness.DamageFiles: disks,
	})
	return table
}

func (b Backend) probeDisks(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, diskCheckTimeout)
	defer cancel()
	b.RunID = "check-" + rand.Text() // a random name, because checks from other machines may use the same container engine
	return CheckDisks(ctx, b.Options)
}

// ContainerAbilities says what the lab can do with containers that it did not create, for example those of a compose project.
func ContainerAbilities(backend string) harness.Abilities {
	return harness.Abilities{Backend: backend, Offers: map[harness.Ability]harness.Offer{
		harness.Kill: {}, harness.KillInSnapshot: {}, harness.Restart: {}, harness.Pause: {}, harness.LimitCPU: {}, harness.LimitMemory: {},
		harness.CutLinks: {}, harness.DirectLinks: {}, harness.ShapeLinks: {}, harness.MixPackets: {}, harness.BreakLinks: {},
		harness.SelectPorts: {}, harness.DisturbClients: {}, harness.ChangeNames: {},
		harness.ChangeClocks: {Probe: canChangeClocks},
	}}
}
