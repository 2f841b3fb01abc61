package virtual

import (
	"context"
	"fmt"

	"raftlab/harness"
)

var _ harness.Able = Backend{}

// Can implements harness.Able.
func (b Backend) Can(ctx context.Context, a harness.Ability) error { return b.Abilities().Can(ctx, a) }

// Abilities lacks faults that need a real network, or disk calls that take time.
func (b Backend) Abilities() harness.Abilities {
	var disks, syncs harness.Offer
	switch {
	case !b.Disks:
		disks.Unset, syncs.Unset = errNoDisks, errNoDisks
	case !b.SlowDisks:
		syncs.Unset = fmt.Errorf("%w: in virtual time, an fsync can take time only if the node holds no lock meanwhile; if this is so, set virtual.Backend.SlowDisks", harness.ErrUnsupported)
	}

	never := func(why string) harness.Offer {
		return harness.Offer{Never: fmt.Errorf("%s: %w", why, harness.ErrUnsupported)}
	}
	connections := never("in virtual time, faults cannot reset connections, end them after a number of bytes, or select a port; use processes or containers")

	return harness.Abilities{Backend: "virtual", Offers: map[harness.Ability]harness.Offer{
		harness.Kill: {}, harness.Restart: {}, harness.Pause: {}, harness.Resize: {}, harness.ChangeClocks: {},
		harness.CutLinks: {}, harness.DirectLinks: {}, harness.ShapeLinks: {}, harness.SpreadFaults: {},
		harness.BreakDisks: disks, harness.SimulateDisks: disks, harness.DelaySyncs: syncs,
		harness.BreakLinks: connections, harness.SelectPorts: connections,
		harness.MixPackets:     never("nodes in virtual time are connected by TCP streams, which never reorder or duplicate data"),
		harness.ChangeNames:    never("in virtual time, nodes have no name servers; use containers"),
		harness.KillInSnapshot: never("in virtual time, writing a snapshot takes no time, so no kill can fall into it"),
	}}
}

// Abilities is the table of the backend.
func (c *Cluster) Abilities() harness.Abilities {
	return c.backend.Abilities()
}
