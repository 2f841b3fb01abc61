package process

import (
	"context"
	"fmt"
	"maps"

	"raftlab/harness"
	"raftlab/harness/cluster/proxy"
	"raftlab/internal/harness/control"
)

var _ control.Able = Backend{}

// Can implements control.Able.
func (b Backend) Can(ctx context.Context, a control.Ability) error { return b.Abilities().Can(ctx, a) }

// Abilities says what clusters with these options can do. The probe for disk faults mounts a simulated disk on this machine.
func (b Backend) Abilities() control.Abilities {
	return b.abilities(func(ctx context.Context) error { return CheckDisks(ctx, b.DiskAgent) })
}

// Abilities is the table of the backend. The disks of a cluster need no probe, because its nodes have started on them.
func (c *Cluster) Abilities() control.Abilities {
	return Backend{c.options}.abilities(nil)
}

func (b Backend) abilities(probeDisks func(context.Context) error) control.Abilities {
	var build, direct control.Offer
	disks := control.Offer{Probe: probeDisks}
	if b.OldBinary == "" {
		build.Unset = fmt.Errorf("process: there is no old build; set Options.OldBinary (--binary-old): %w", harness.ErrUnsupported)
	}
	if len(b.DiskAgent) == 0 {
		disks.Unset = errNoDisks
	}

	links := proxy.Abilities().Offers
	if b.Separate {
		for a := range links {
			links[a] = control.Offer{Unset: errSlowLinks}
		}
	} else {
		direct.Unset = fmt.Errorf("%w: the nodes do not connect to each other through the lab's proxy; "+
			"pass {proxy} to the nodes in Args or Env, or use containers, or in Go tests set process.Options.Separate, "+
			"which needs root", harness.ErrUnsupported)
	}

	offers := map[control.Ability]control.Offer{
		control.Kill: {}, control.Restart: {}, control.Pause: {}, control.KillInSnapshot: {}, control.Resize: {},
		control.ChangeBuild: build, control.ChangeClocks: {Probe: probeClocks},
		control.CutLinks: {}, control.DisturbClients: {}, control.DirectLinks: direct,
		control.BreakDisks: disks, control.SimulateDisks: disks, control.DelaySyncs: disks,
		control.StopAtCalls: disks, control.DamageFiles: disks,
	}
	maps.Copy(offers, links)
	return control.Abilities{Backend: "process", Offers: offers}
}
