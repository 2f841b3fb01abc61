package docker

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"raftlab/harness"
	"raftlab/internal/backend/containers"
)

// guardRole labels the agent of a containers.HostGuard. Sweep removes it after the networks, so the guard outlasts every container.
const guardRole = "guard"

// GuardHost is for the lab's own private copies. It blocks connections to the host from a project that has not started yet, except those of
// the allowed services. The function `blocked` returns one destination for each service that has tried; the name "" stands for a container
// that no longer has its address. The error wraps harness.ErrUnsupported if the project or the Docker daemon permits no guard.
func GuardHost(ctx context.Context, a Adoption, guard containers.HostGuard, allowed []string) (
	blocked func(context.Context) (map[string]netip.AddrPort, error), err error,
) {
	var id, encoded string
	_, err = withEngine(ctx, func(e *engine) (_ any, err error) {
		guard.Bridges, err = e.bridges(ctx, a.Project)
		if err != nil {
			return nil, err
		}
		if len(allowed) > 0 {
			guard.Sources, err = e.addressesExcept(ctx, a, allowed)
			if err != nil {
				return nil, err
			}
		}

		c := &Containers{}
		c.init(e, a.RunID, a.AgentImage, defaultAgentPath)
		id, err = c.startHostAgent(ctx, guardRole, guardRole)
		if err != nil {
			return nil, err
		}

		text, _ := json.Marshal(guard) // cannot fail for these fields
		encoded = string(text)
		return e.agent(id, defaultAgentPath).Run(ctx, "cut", containers.HostFlag, encoded)
	})
	if err != nil {
		return nil, err
	}

	return func(ctx context.Context) (map[string]netip.AddrPort, error) {
		return withEngine(ctx, func(e *engine) (map[string]netip.AddrPort, error) { return e.blocked(ctx, a, id, encoded) })
	}, nil
}

func (e *engine) addressesExcept(ctx context.Context, a Adoption, allowed []string) (addresses []netip.Addr, err error) {
	services, err := e.servicesByAddress(ctx, a)
	for address, service := range services {
		if !slices.Contains(allowed, service) {
			addresses = append(addresses, address)
		}
	}
	if err == nil && len(addresses) == 0 {
		err = fmt.Errorf("%w: they have no fixed addresses that tell them from the allowed services", harness.ErrUnsupported)
	}
	return addresses, err
}

func (e *engine) blocked(ctx context.Context, a Adoption, agent, guard string) (map[string]netip.AddrPort, error) {
	output, err := e.agent(agent, defaultAgentPath).Run(ctx, "counters", containers.HostFlag, guard)
	if err != nil {
		return nil, err
	}
	var all []containers.Blocked
	if err := json.Unmarshal(output, &all); err != nil || len(all) == 0 {
		return nil, err
	}

	services, err := e.servicesByAddress(ctx, a)
	destinations := map[string]netip.AddrPort{}
	for _, b := range all {
		destinations[services[b.From]] = b.To
	}
	return destinations, err
}

// servicesByAddress has the current and the fixed addresses of a project's containers, and of those that the lab runs beside them.
func (e *engine) servicesByAddress(ctx context.Context, a Adoption) (map[netip.Addr]string, error) {
	all, err := e.containersOf(ctx, a.Project)
	if err != nil {
		return nil, err
	}

	services := map[netip.Addr]string{}
	for _, found := range all {
		for _, settings := range cmp.Or(found.NetworkSettings, &container.NetworkSettingsSummary{}).Networks {
			fixed := cmp.Or(settings.IPAMConfig, &network.EndpointIPAMConfig{})
			for _, address := range []netip.Addr{settings.IPAddress, settings.GlobalIPv6Address, fixed.IPv4Address, fixed.IPv6Address} {
				services[address] = cmp.Or(found.Labels[labelBeside], found.Labels[composeService])
			}
		}
	}
	delete(services, netip.Addr{})
	return services, nil
}
