package compose

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/harness/cluster/docker"
	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/sets"
)

// movedLimit explains why a system that stores the IP addresses of its members may not recover.
const movedLimit = "Docker gave a restarted node a different IP address (ipv4_address pins it)"

// Start starts a container that has ended. Outside the networks of a private copy, the engine gives it a free address, so nodes that
// restart together can swap theirs. Limits then says so.
func (c *Cluster) Start(ctx context.Context, name string) error {
	before := c.Addresses(name)
	err := c.Containers.Start(ctx, name)
	isNew := func(address netip.Addr) bool { return !slices.Contains(before, address) }
	if err != nil || !slices.ContainsFunc(c.Addresses(name), isNew) {
		return err
	}

	state, err := c.Inside().State(ctx, name)
	if err == nil && !state.Movable { // otherwise, a fault has moved it on purpose
		c.moved.Store(true)
	}
	return err
}

// hasReplicas reports whether a service has several containers, whose own names no compose file can state.
func hasReplicas(project *types.Project) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(project.Services)), func(s types.ServiceConfig) bool { return s.GetScale() > 1 })
}

// settle gives the created containers of a copy the names that they have in the user's project. Those of an application also get lasting
// addresses.
func (c *Cluster) settle(ctx context.Context, original *types.Project) error {
	copied, err := c.loadCopy(ctx) // its subnets may have moved
	if err != nil {
		return err
	}

	var networks []containers.Network
	for _, name := range copied.NetworkNames() {
		network := containers.Network{Name: c.project + "_" + name, Lasting: c.options.Application, Members: map[string]containers.Member{}}
		for _, pool := range copied.Networks[name].Ipam.Config {
			subnet, _ := netip.ParsePrefix(pool.Subnet) // the engine has accepted it
			network.Written = append(network.Written, subnet.Masked())
		}
		for _, service := range copied.Services {
			settings, joins := service.Networks[name]
			if joins && service.GetScale() > 0 {
				network.Members[service.Name] = member(original, service.Name, name, settings)
			}
		}
		if len(network.Members) > 0 {
			networks = append(networks, network)
		}
	}
	return docker.Settle(ctx, c.project, networks)
}

// member returns the names and the written addresses of a service in a network. `settings` may be nil.
func member(original *types.Project, service, network string, settings *types.ServiceNetworkConfig) containers.Member {
	m := containers.Member{Aliases: []string{service}, Replicas: map[string][]string{}}
	config := original.Services[service]
	m.Links = sets.Filter(config.Links, func(link string) bool { return strings.Contains(link, ":") })
	for number := 1; number <= config.GetScale(); number++ {
		m.Replicas[strconv.Itoa(number)] = projectcopy.ReplicaNames(original, config, network, number)
	}
	if settings != nil {
		m.Aliases = append(m.Aliases, settings.Aliases...)
		m.IPv4, _ = netip.ParseAddr(settings.Ipv4Address) // the zero value stands for none
		m.IPv6, _ = netip.ParseAddr(settings.Ipv6Address)
	}
	return m
}
