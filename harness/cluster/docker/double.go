package docker

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"

	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

// This file adds a second container to a service of a running copy.

func (in *inside) Double(ctx context.Context, name string) (containers.Double, error) {
	c := in.c
	c.engine.moving.Lock()
	defer c.engine.moving.Unlock()

	if double, exists := in.doubles[name]; exists {
		return double, nil
	}
	found, err := in.inspect(ctx, name)
	if err != nil {
		return containers.Double{}, err
	}
	if !movable(found) || found.Config.Labels[labelDisk] != "" {
		return containers.Double{}, fmt.Errorf("docker: %s %w", name, containers.ErrSingle)
	}

	double := containers.Double{Name: containers.DoubleName(name, in.Names())}
	id, err := c.createDouble(ctx, double.Name, found)
	if err == nil {
		double.Addresses, err = c.connectDouble(ctx, id, found)
	}
	if err != nil {
		return double, fmt.Errorf("docker: create a second container of %s: %w", name, late(err))
	}
	c.SetAddresses(double.Name, double.Addresses)
	in.doubles[name] = double

	c.mu.Lock()
	defer c.mu.Unlock()
	c.known[double.Name] = &node{name: double.Name, container: id}
	c.bystanders[double.Name] = control.Bystander{Why: containers.WhyDouble, Ran: true}
	return double, nil
}

// createDouble returns the id of a container like another one, which is in no network yet.
func (c *Containers) createDouble(ctx context.Context, name string, found container.InspectResponse) (string, error) {
	config := *found.Config
	config.Image = found.Image
	config.Labels = maps.Clone(config.Labels)
	maps.Copy(config.Labels, twinLabels(c))
	if strings.HasPrefix(found.ID, config.Hostname) { // the engine has chosen it
		config.Hostname = ""
	}

	host := hostConfigLike(found)
	host.RestartPolicy = container.RestartPolicy{}
	host.PortBindings = nil

	created, err := c.engine.api.ContainerCreate(ctx, client.ContainerCreateOptions{Name: c.objectName(name), Config: &config, HostConfig: &host})
	if err != nil {
		return "", err
	}
	_, err = c.engine.api.NetworkDisconnect(ctx, string(host.NetworkMode), client.NetworkDisconnectOptions{Container: created.ID})
	return created.ID, err
}

// connectDouble gives a container the networks and aliases of another one, and returns its own lasting addresses.
func (c *Containers) connectDouble(ctx context.Context, id string, found container.InspectResponse) (addresses []netip.Addr, _ error) {
	isShortID := func(alias string) bool { return alias == found.ID[:12] }

	for net, theirs := range found.NetworkSettings.Networks {
		own := &network.EndpointSettings{Links: theirs.Links, IPAMConfig: &network.EndpointIPAMConfig{}}
		own.Aliases = slices.DeleteFunc(theirs.Aliases, isShortID)

		free, err := c.engine.freeIn(ctx, net, found.Config.Labels[composeProject])
		if err == nil {
			err = free.complete(own.IPAMConfig)
		}
		if err == nil {
			err = c.engine.join(ctx, id, net, own)
		}
		if err != nil {
			return nil, err
		}
		addresses = append(addresses, own.IPAMConfig.IPv4Address, own.IPAMConfig.IPv6Address)
	}

	slices.SortFunc(addresses, netip.Addr.Compare)
	return slices.DeleteFunc(addresses, func(a netip.Addr) bool { return !a.IsValid() }), nil
}
