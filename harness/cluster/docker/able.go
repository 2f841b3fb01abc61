package docker

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

var _ control.Able = Backend{}

const diskCheckTimeout = 20 * time.Second

// Can implements control.Able.
func (b Backend) Can(ctx context.Context, a control.Ability) error { return b.Abilities().Can(ctx, a) }

// Abilities says what clusters with these options can do. If AgentImage is known, the probe for disk faults mounts a simulated disk in a
// new container.
func (b Backend) Abilities() control.Abilities {
	if b.AgentImage == "" {
		return b.abilities(nil)
	}
	return b.abilities(b.probeDisks)
}

// Abilities is the table of the backend. The disks of a cluster need no probe, because its nodes have started on them.
func (c *Cluster) Abilities() control.Abilities {
	return Backend{c.options}.abilities(nil)
}

func (b Backend) abilities(probeDisks func(context.Context) error) control.Abilities {
	build, disks := control.Offer{}, control.Offer{Probe: probeDisks}
	if b.OldImage == "" {
		build.Unset = fmt.Errorf("docker: there is no old build; set Options.OldImage (--image-old): %w", harness.ErrUnsupported)
	}
	if !b.Disks {
		disks.Unset = errNoDisks
	}
	table := ContainerAbilities("docker")
	maps.Copy(table.Offers, map[control.Ability]control.Offer{
		control.Resize: {}, control.ChangeBuild: build,
		control.BreakDisks: disks, control.SimulateDisks: disks, control.DelaySyncs: disks, control.FillDisks: disks,
		control.StopAtCalls: disks, control.DamageFiles: disks,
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
func ContainerAbilities(backend string) control.Abilities {
	return control.Abilities{Backend: backend, Offers: map[control.Ability]control.Offer{
		control.Kill: {}, control.KillInSnapshot: {}, control.Restart: {}, control.Pause: {}, control.LimitCPU: {}, control.LimitMemory: {},
		control.CutLinks: {}, control.DirectLinks: {}, control.ShapeLinks: {}, control.MixPackets: {}, control.BreakLinks: {},
		control.SelectPorts: {}, control.DisturbClients: {}, control.ChangeNames: {},
		control.ChangeClocks: {Probe: canChangeClocks},
	}}
}
