package docker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"

	"raftlab/internal/host/scratch"
)

// A lab in a container reaches neither the loopback of the engine's machine nor another bridge. So its container joins the networks of the
// nodes. A volume with these labels records each such network, so that Sweep also disconnects the container of a killed lab.
const (
	labelJoiner = "raftlab.joiner"
	labelJoined = "raftlab.joined"
)

// joinProject connects the container of the lab, if it has one, to the networks of a compose project.
func (c *Containers) joinProject(ctx context.Context, project string) error {
	if c.self.network == "" {
		return nil
	}
	replicas, _, err := c.engine.created(ctx, Adoption{Project: project})
	if err != nil {
		return err
	}

	var names []string
	for _, found := range replicas {
		names = slices.AppendSeq(names, maps.Keys(found.NetworkSettings.Networks))
	}
	slices.Sort(names)

	for _, name := range slices.Compact(names) {
		// The lowest free address may be the fixed one of a container that does not run now.
		wanted := &network.EndpointIPAMConfig{}
		free, err := c.engine.freeIn(ctx, name, project)
		if err != nil || free.complete(wanted) != nil {
			wanted = nil
		}
		if err := c.joinNetwork(ctx, name, wanted); err != nil {
			return err
		}
	}
	return nil
}

// joinNetwork connects the container of the lab, if it has one, to a bridge. `wanted` may be nil.
func (c *Containers) joinNetwork(ctx context.Context, name string, wanted *network.EndpointIPAMConfig) error {
	if c.self.network == "" {
		return nil
	}
	inspected, err := c.engine.api.NetworkInspect(ctx, name, client.NetworkInspectOptions{})
	if err != nil {
		return fmt.Errorf("docker: inspect the network %s: %w", name, late(err))
	}
	_, isMember := inspected.Network.Containers[c.self.network]
	if isMember || inspected.Network.Driver != "bridge" {
		return nil
	}

	record := client.VolumeCreateOptions{Name: c.objectName("joined-" + rand.Text()), Labels: c.labels("joined", "")}
	record.Labels[labelJoiner] = c.self.network
	record.Labels[labelJoined] = name
	if c.owner == "" { // lasting faults outlive the lab, but its connection must not
		record.Labels[labelRun] = record.Name
		record.Labels[labelOwner] = scratch.Owner()
	}
	if _, err := c.engine.api.VolumeCreate(ctx, record); err != nil {
		return fmt.Errorf("docker: record that the lab joins the network %s: %w", name, late(err))
	}
	c.joined = append(c.joined, record)

	// Since API 1.48, the low priority keeps the default route of the container.
	err = c.engine.join(ctx, c.self.network, name, &network.EndpointSettings{GwPriority: -1, IPAMConfig: wanted})
	if err != nil && wanted != nil { // not each network has addresses to choose from; see fixSubnets
		err = c.engine.join(ctx, c.self.network, name, &network.EndpointSettings{GwPriority: -1})
	}
	if err != nil {
		return fmt.Errorf("docker: the lab runs in a container that cannot join the network of the nodes; "+
			"give it a bridge network, or the host network: %w", err)
	}
	return nil
}

// leaveNetworks undoes each joinNetwork of c.
func (c *Containers) leaveNetworks() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	for _, record := range c.joined {
		err = errors.Join(err, c.engine.removeVolume(ctx, record.Name, record.Labels))
	}
	return err
}

// removeVolume first ends the connection that the volume records, if any.
func (e *engine) removeVolume(ctx context.Context, name string, labels map[string]string) error {
	if joiner, joined := labels[labelJoiner], labels[labelJoined]; joiner != "" {
		inspected, err := e.inspect(ctx, joiner)
		if err == nil && inspected.NetworkSettings.Networks[joined] != nil {
			_, err = e.api.NetworkDisconnect(ctx, joined, client.NetworkDisconnectOptions{Container: joiner, Force: true})
		}
		if err != nil && !errdefs.IsNotFound(err) {
			return fmt.Errorf("disconnect the container of the lab from %s: %w", joined, err)
		}
	}

	_, err := e.api.VolumeRemove(ctx, name, client.VolumeRemoveOptions{Force: true})
	return err
}
