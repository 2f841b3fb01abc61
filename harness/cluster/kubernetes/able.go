package kubernetes

import (
	"context"
	"fmt"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// Can implements control.Able.
func (b Backend) Can(ctx context.Context, a control.Ability) error { return b.Abilities().Can(ctx, a) }

// Abilities says what the lab can do with the selected pods. Its probes ask the API server, for example whether the user has a permission.
func (b Backend) Abilities() control.Abilities { return b.abilities(prober(b)) }

// Abilities is the table of the backend, but runs each probe only once.
func (c *Cluster) Abilities() control.Abilities {
	c.asking.Do(func() { c.able = control.Remember(prober{c.options}) })
	return Backend{c.options}.abilities(c.able)
}

func (b Backend) abilities(probes control.Able) control.Abilities {
	probed := func(a control.Ability) control.Offer {
		return control.Offer{Probe: func(ctx context.Context) error { return probes.Can(ctx, a) }}
	}

	power := probed(control.PowerOff)
	resize := probed(control.Resize)
	if b.PowerOff == "" || b.PowerOn == "" {
		power.Unset = fmt.Errorf("kubernetes: --power-off and --power-on must name the commands that turn a machine off and on: %w",
			harness.ErrUnsupported)
	}
	if !b.DeleteVolumes {
		resize.Unset = fmt.Errorf("kubernetes: this fault deletes volumes of the pods; to allow this, set --delete-volumes: %w",
			harness.ErrUnsupported)
	}

	return control.Abilities{Backend: "kubernetes", Offers: map[control.Ability]control.Offer{
		control.Kill: probed(control.Kill), control.KillInSnapshot: {}, control.Restart: {}, control.Pause: {}, control.Resize: resize,
		control.ChangeClocks: probed(control.ChangeClocks), control.Drain: probed(control.Drain), control.PowerOff: power,
		control.CutLinks: {}, control.DirectLinks: {}, control.ShapeLinks: {}, control.MixPackets: {}, control.BreakLinks: {},
		control.SelectPorts: {}, control.DisturbClients: {}, control.ChangeNames: {},
		control.BreakDisks: probed(control.BreakDisks), control.DelaySyncs: probed(control.BreakDisks),
		control.SimulateDisks: {Never: fmt.Errorf("kubernetes: this fault needs a simulated disk, on which the node must start; "+
			"use --backend docker: %w", harness.ErrUnsupported)},
	}}
}

const canTimeout = 30 * time.Second

// prober asks the API server whether the permissions of the user, the processor and the volumes of the pods allow an action.
type prober Backend

func (b prober) Can(ctx context.Context, a control.Ability) error {
	ctx, cancel := context.WithTimeout(ctx, canTimeout)
	defer cancel()

	amd64 := a == control.BreakDisks || a == control.ChangeClocks
	k, err := connect(ctx, kubectl{context: b.Context, namespace: b.Namespace})
	if err == nil {
		err = k.may(ctx, further[a])
	}
	if err == nil && amd64 {
		err = k.onAMD64(ctx)
	}
	if err != nil || a != control.Kill && a != control.Resize {
		return err
	}

	found, err := k.pods(ctx, b.Selector)
	for _, p := range found {
		claims, err := p.claims()
		if a == control.Resize && err != nil {
			return err
		}
		if a == control.Resize && len(claims) == 0 {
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
