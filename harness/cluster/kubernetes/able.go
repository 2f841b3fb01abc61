package kubernetes

import (
	"context"
	"fmt"
	"time"

	"raftlab/harness"
)

// Can implements harness.Able.
func (b Backend) Can(ctx context.Context, a harness.Ability) error { return b.Abilities().Can(ctx, a) }

// Abilities says what the lab can do with the selected pods. Its probes ask the API server, for example whether the user has a permission.
func (b Backend) Abilities() harness.Abilities { return b.abilities(prober(b)) }

// Abilities is the table of the backend, but runs each probe only once.
func (c *Cluster) Abilities() harness.Abilities {
	c.asking.Do(func() { c.able = harness.Remember(prober{c.options}) })
	return Backend{c.options}.abilities(c.able)
}

func (b Backend) abilities(probes harness.Able) harness.Abilities {
	probed := func(a harness.Ability) harness.Offer {
		return harness.Offer{Probe: func(ctx context.Context) error { return probes.Can(ctx, a) }}
	}

	power := probed(harness.PowerOff)
	resize := probed(harness.Resize)
	if b.PowerOff == "" || b.PowerOn == "" {
		power.Unset = fmt.Errorf("kubernetes: --power-off and --power-on must name the commands that turn a machine off and on: %w",
			harness.ErrUnsupported)
	}
	if !b.DeleteVolumes {
		resize.Unset = fmt.Errorf("kubernetes: this fault deletes volumes of the pods; to allow this, set --delete-volumes: %w",
			harness.ErrUnsupported)
	}

	return harness.Abilities{Backend: "kubernetes", Offers: map[harness.Ability]harness.Offer{
		harness.Kill: probed(harness.Kill), harness.KillInSnapshot: {}, harness.Restart: {}, harness.Pause: {}, harness.Resize: resize,
		harness.ChangeClocks: probed(harness.ChangeClocks), harness.Drain: probed(harness.Drain), harness.PowerOff: power,
		harness.CutLinks: {}, harness.DirectLinks: {}, harness.ShapeLinks: {}, harness.MixPackets: {}, harness.BreakLinks: {},
		harness.SelectPorts: {}, harness.DisturbClients: {}, harness.ChangeNames: {},
		harness.BreakDisks: probed(harness.BreakDisks), harness.DelaySyncs: probed(harness.BreakDisks),
		harness.SimulateDisks: {Never: fmt.Errorf("kubernetes: this fault needs a simulated disk, on which the node must start; "+
			"use --backend docker: %w", harness.ErrUnsupported)},
	}}
}

const canTimeout = 30 * time.Second

// prober asks the API server whether the permissions of the user, the processor and the volumes of the pods allow an action.
type prober Backend

func (b prober) Can(ctx context.Context, a harness.Ability) error {
	ctx, cancel := context.WithTimeout(ctx, canTimeout)
	defer cancel()

	amd64 := a == harness.BreakDisks || a == harness.ChangeClocks
	k, err := connect(ctx, kubectl{context: b.Context, namespace: b.Namespace})
	if err == nil {
		err = k.may(ctx, further[a])
	}
	if err == nil && amd64 {
		err = k.onAMD64(ctx)
	}
	if err != nil || a != harness.Kill && a != harness.Resize {
		return err
	}

	found, err := k.pods(ctx, b.Selector)
	for _, p := range found {
		claims, err := p.claims()
		if a == harness.Resize && err != nil {
			return err
		}
		if a == harness.Resize && len(claims) == 0 {
			return fmt.Errorf("kubernetes: pod %s has no PersistentVolumeClaim, so the lab cannot delete its data: %w",
				p.Metadata.Name, harness.ErrUnsupported)
		}
		if !p.keepsData() {
			return fmt.Errorf("kubernetes: a kill would delete pod %s and its data, because the pod has no persistent volume; "+
				"use the fault rolling, which keeps the pod: %w",
				p.Metadata.Name, harness.ErrUnsupported)
		}
	}
	return err
}
