package virtual

import (
	"context"
	"fmt"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

var _ control.Able = Backend{}

// Can implements control.Able.
func (b Backend) Can(ctx context.Context, a control.Ability) error { return b.Abilities().Can(ctx, a) }

// Abilities lacks faults that need a real network, or disk calls that take time.
func (b Backend) Abilities() control.Abilities {
	var disks, syncs control.Offer
	switch {
	case !b.Disks:
		disks.Unset, syncs.Unset = errNoDisks, errNoDisks
	case !b.SlowDisks:
		syncs.Unset = fmt.Errorf("%w: in virtual time, an fsync can take time only if the node holds no lock meanwhile; if this is so, set virtual.Backend.SlowDisks", harness.ErrUnsupported)
	}

	never := func(why string) control.Offer {
		return control.Offer{Never: fmt.Errorf("%s: %w", why, harness.ErrUnsupported)}
	}
	connections := never("in virtual time, faults cannot reset connections, close them after a number of bytes, or select a port; use processes or containers")

	return control.Abilities{Backend: "virtual", Offers: map[control.Ability]control.Offer{
		control.Kill: {}, control.Restart: {}, control.Pause: {}, control.Resize: {}, control.ChangeClocks: {},
		control.CutLinks: {}, control.DirectLinks: {}, control.ShapeLinks: {}, control.SpreadFaults: {},
		control.BreakDisks: disks, control.SimulateDisks: disks, control.DelaySyncs: syncs,
		control.BreakLinks: connections, control.SelectPorts: connections,
		control.MixPackets:     never("nodes in virtual time are connected by TCP streams, which never reorder or duplicate data"),
		control.ChangeNames:    never("in virtual time, nodes have no name servers; use containers"),
		control.KillInSnapshot: never("in virtual time, writing a snapshot takes no time, so a kill cannot interrupt it"),
	}}
}

// Abilities is the table of the backend.
func (c *Cluster) Abilities() control.Abilities {
	return c.backend.Abilities()
}
