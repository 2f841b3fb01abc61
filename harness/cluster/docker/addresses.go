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
)

// This file keeps the addresses of a private copy. By itself, the engine gives a container the lowest free address at each start, also at
// one by its restart policy. Any fault that ends two containers could then swap their addresses.

// Settle gives each container of a project that has not started its names in each of its networks, and a lasting address in those that ask for one.
func Settle(ctx context.Context, project string, networks []containers.Network) error {
	return onEngine(ctx, func(e *engine) error {
		replicas, others, err := e.created(ctx, Adoption{Project: project})
		if err != nil {
			return err
		}
		slices.SortFunc(replicas, func(a, b container.InspectResponse) int { return strings.Compare(a.Name, b.Name) })

		for _, n := range networks {
			if err := e.settle(ctx, n, slices.Concat(replicas, others)); err != nil {
				return fmt.Errorf("docker: fix the addresses in the network %s: %w", n.Name, late(err))
			}
		}
		return nil
	})
}

func (e *engine) settle(ctx context.Context, n containers.Network, all []container.InspectResponse) error {
	for _, found := range all {
		if found.NetworkSettings.Networks[n.Name] == nil { // docker-compose 1 connects all but the first network only at the start
			continue
		}
		if _, err := e.api.NetworkDisconnect(ctx, n.Name, client.NetworkDisconnectOptions{Container: found.ID}); err != nil {
			return err
		}
	}

	var free freeAddresses
	var err error
	if n.Lasting {
		if free.pools, err = e.fixSubnets(ctx, n); err != nil {
			return err
		}
	}
	for _, m := range n.Members {
		free.taken = append(free.taken, m.IPv4, m.IPv6)
	}
	for _, found := range all {
		settings := found.NetworkSettings.Networks[n.Name]
		m, isMember := n.Members[found.Config.Labels[composeService]]
		if isMember && isReplica(found.Config.Labels) {
			settings = memberSettings(found, n.Name, m)
			err = free.complete(settings.IPAMConfig)
		}
		if err == nil && settings != nil {
			err = e.join(ctx, found.ID, n.Name, settings)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// memberSettings adds to what compose has set for a container in a network.
func memberSettings(found container.InspectResponse, name string, m containers.Member) *network.EndpointSettings {
	settings := found.NetworkSettings.Networks[name].Copy()
	if settings == nil {
		settings = &network.EndpointSettings{}
		for _, other := range found.NetworkSettings.Networks { // a service has the same links in each network
			settings.Links = other.Links
		}
	}

	for _, link := range m.Links { // docker-compose 1 adds them only when it connects a container at its start
		_, alias, _ := strings.Cut(link, ":")
		if !slices.ContainsFunc(settings.Links, func(known string) bool { return strings.HasSuffix(known, ":"+alias) }) {
			settings.Links = append(slices.Clip(settings.Links), link)
		}
	}

	// Without the short id among the aliases, docker-compose 1 would connect the container anew: connect_container_to_networks.
	aliases := slices.Concat(settings.Aliases, m.Aliases, m.Replicas[found.Config.Labels[composeNumber]], []string{found.ID[:12]})
	settings.Aliases = slices.Compact(slices.Sorted(slices.Values(aliases)))

	if settings.IPAMConfig == nil {
		settings.IPAMConfig = &network.EndpointIPAMConfig{}
	}
	settings.IPAMConfig.IPv4Address = m.IPv4
	settings.IPAMConfig.IPv6Address = m.IPv6
	return settings
}

func (e *engine) join(ctx context.Context, id, name string, settings *network.EndpointSettings) error {
	settings.NetworkID = "" // the network may be a new one
	_, err := e.api.NetworkConnect(ctx, name, client.NetworkConnectOptions{Container: id, EndpointConfig: settings})
	return err
}

// subnetAttempts limits how often fixSubnets loses a subnet to another new network.
const subnetAttempts = 20

// fixSubnets returns the pools of a network without containers. A container can ask for an address only in a subnet that was named at the
// creation of its network (ErrUnsupportedNetworkNoSubnetAndIP in Moby). So fixSubnets creates the network again, and names the subnets that
// the engine has chosen. Subnets of the lab's own choice would not do, because a service may trust only the usual ranges of the engine.
func (e *engine) fixSubnets(ctx context.Context, n containers.Network) ([]network.IPAMConfig, error) {
	isChosen := func(pool network.IPAMConfig) bool { return !slices.Contains(n.Written, pool.Subnet.Masked()) }
	for range subnetAttempts {
		inspected, err := e.api.NetworkInspect(ctx, n.Name, client.NetworkInspectOptions{})
		old := inspected.Network
		if err != nil || !slices.ContainsFunc(old.IPAM.Config, isChosen) {
			return old.IPAM.Config, err
		}
		if _, err := e.api.NetworkRemove(ctx, old.ID, client.NetworkRemoveOptions{}); err != nil {
			return nil, err
		}

		options := client.NetworkCreateOptions{Driver: old.Driver, Internal: old.Internal, Attachable: old.Attachable,
			EnableIPv6: &old.EnableIPv6, IPAM: &old.IPAM, Options: old.Options, Labels: old.Labels}
		hasIPv4 := slices.ContainsFunc(old.IPAM.Config, func(pool network.IPAMConfig) bool { return pool.Subnet.Addr().Is4() })
		if !hasIPv4 {
			options.EnableIPv4 = &hasIPv4
		}
		_, err = e.api.NetworkCreate(ctx, n.Name, options)
		if err == nil || !taken(err) {
			return old.IPAM.Config, err
		}

		options.IPAM.Config = slices.DeleteFunc(old.IPAM.Config, isChosen)
		if _, err := e.api.NetworkCreate(ctx, n.Name, options); err != nil {
			return nil, err
		}
	}
	return nil, fmt.Errorf("other new networks have taken its subnet %d times", subnetAttempts)
}

// freeAddresses hands out the addresses of a network.
type freeAddresses struct {
	pools []network.IPAMConfig
	taken []netip.Addr
}

// complete adds an address of each family that the network has, and that the config lacks.
func (f *freeAddresses) complete(config *network.EndpointIPAMConfig) error {
	for _, pool := range f.pools {
		address := &config.IPv6Address
		if pool.Subnet.Addr().Is4() {
			address = &config.IPv4Address
		}
		if address.IsValid() {
			continue
		}

		*address = f.take(pool)
		if !address.IsValid() {
			return fmt.Errorf("the subnet %v has no free address", pool.Subnet)
		}
	}
	return nil
}

// spareAddresses stay free at the lower end of a large pool. The engine does not reserve the address of a container that has ended, and
// gives the lowest free one to a container that asks for none, such as that of a load.
const spareAddresses = 100

// take returns the zero value if the pool is full. In a pool that is too small for spare addresses, it begins at the upper end.
func (f *freeAddresses) take(pool network.IPAMConfig) netip.Addr {
	within := pool.Subnet
	if pool.IPRange.IsValid() {
		within = pool.IPRange
	}
	reserved := slices.AppendSeq([]netip.Addr{pool.Gateway, pool.Subnet.Masked().Addr().Next()}, maps.Values(pool.AuxAddress))

	var found netip.Addr
	address := within.Masked().Addr().Next()
	for skipped := 1; within.Contains(address) && pool.Subnet.Contains(address.Next()); skipped++ { // the last one is for broadcasts
		if !slices.Contains(f.taken, address) && !slices.Contains(reserved, address) {
			found = address
		}
		if skipped > spareAddresses && found == address {
			break
		}
		address = address.Next()
	}
	f.taken = append(f.taken, found)
	return found
}

// Displace leaves an idle container at each old address, which refuses connections as the next owner of an address would.
func (in *inside) Displace(ctx context.Context, name string) error {
	found, err := in.inspect(ctx, name)
	if err != nil {
		return err
	}
	in.c.engine.moving.Lock()
	defer in.c.engine.moving.Unlock()

	for net, settings := range found.NetworkSettings.Networks {
		if err := in.c.move(ctx, found, net, settings); err != nil {
			return fmt.Errorf("docker: give %s another address: %w", name, late(err))
		}
	}
	return nil
}

func (c *Containers) move(ctx context.Context, found container.InspectResponse, net string, settings *network.EndpointSettings) error {
	old := settings.IPAMConfig
	if old == nil {
		return fmt.Errorf("the daemon chooses its address in the network %s", net)
	}
	free, err := c.engine.freeIn(ctx, net, found.Config.Labels[composeProject])
	if err != nil {
		return err
	}
	settings.IPAMConfig = &network.EndpointIPAMConfig{LinkLocalIPs: old.LinkLocalIPs}
	if err := free.complete(settings.IPAMConfig); err != nil {
		return err
	}
	if _, err := c.engine.api.NetworkDisconnect(ctx, net, client.NetworkDisconnectOptions{Container: found.ID}); err != nil {
		return err
	}
	if err := c.engine.join(ctx, found.ID, net, settings); err != nil {
		return err
	}

	heir := &network.EndpointSettings{IPAMConfig: &network.EndpointIPAMConfig{IPv4Address: old.IPv4Address, IPv6Address: old.IPv6Address}}
	_, err = c.startAgentAs(ctx, client.ContainerCreateOptions{
		HostConfig:       &container.HostConfig{NetworkMode: container.NetworkMode(net), CapDrop: []string{"ALL"}},
		NetworkingConfig: &network.NetworkingConfig{EndpointsConfig: map[string]*network.EndpointSettings{net: heir}},
	}, c.labels("agent", ""), []string{"wait"})
	return err
}

// freeIn returns the addresses of a network that no container has, and that no ended container of the project gets back.
func (e *engine) freeIn(ctx context.Context, net, project string) (*freeAddresses, error) {
	inspected, err := e.api.NetworkInspect(ctx, net, client.NetworkInspectOptions{})
	if err != nil {
		return nil, err
	}
	free := &freeAddresses{pools: inspected.Network.IPAM.Config}
	for _, endpoint := range inspected.Network.Containers {
		free.taken = append(free.taken, endpoint.IPv4Address.Addr(), endpoint.IPv6Address.Addr())
	}

	replicas, others, err := e.created(ctx, Adoption{Project: project})
	for _, found := range slices.Concat(replicas, others) { // a Double is no replica
		settings := found.NetworkSettings.Networks[net]
		if settings != nil && settings.IPAMConfig != nil {
			free.taken = append(free.taken, settings.IPAMConfig.IPv4Address, settings.IPAMConfig.IPv6Address)
		}
	}
	return free, err
}
