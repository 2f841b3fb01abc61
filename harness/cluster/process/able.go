package process

import (
	"context"
	"fmt"
	"maps"

	"raftlab/harness"
	"raftlab/harness/cluster/proxy"
)

var _ harness.Able = Backend{}

// Can implements harness.Able.
func (b Backend) Can(ctx context.Context, a harness.Ability) error { return b.Abilities().Can(ctx, a) }

// Abilities says what clusters with these options can do. The probe for disk faults mounts a simulated disk on this machine.
func (b Backend) Abilities() harness.Abilities {
	return b.abilities(func(ctx context.Context) error { return CheckDisks(ctx, b.DiskAgent) })
}

// Abilities is the table of the backend. The disks of a cluster need no probe, because its nodes have started on them.
func (c *Cluster) Abilities() harness.Abilities {
	return Backend{c.options}.abilities(nil)
}

func (b Backend) abilities(probeDisks func(context.Context) error) harness.Abilities {
	var build, direct harness.Offer
	disks := harness.Offer{Probe: probeDisks}
	if b.OldBinary == "" {
		build.Unset = fmt.Errorf("process: there is no old build; set Options.OldBinary (--binary-old): %w", harness.ErrUnsupported)
	}
	if len(b.DiskAgent) == 0 {
		disks.Unset = errNoDisks
	}

	links := proxy.Abilities().Offers
	if b.Separate {
		for a := range links {
			links[a] = harness.Offer{Unset: errSlowLinks}
		}
	} else {
		direct.Unset = fmt.Errorf("%w: the nodes do not connect to each other through the proxy of the lab; "+
			"pass {proxy} to the nodes in Args or Env, or use containers, or in Go tests set process.Options.Separate, "+
			"which needs root", harness.ErrUnsupported)
	}

	offers := map[harness.Ability]harness.Offer{
		harness.Kill: {}, harness.Restart: {}, harness.Pause: {}, harness.KillInSnapshot: {}, harness.Resize: {},
		harness.ChangeBuild: build, harness.ChangeClocks: {Probe: probeClocks},
		harness.CutLinks: {}, harness.DisturbClients: {}, harness.DirectLinks: direct,
		harness.BreakDisks: disks, harness.SimulateDisks: disks, harness.DelaySyncs: disks,
		harness.StopAtCalls: disks, harness.DamageFiles: disks,
	}
	maps.Copy(offers, links)
	return harness.Abilities{Backend: "process", Offers: offers}
}
