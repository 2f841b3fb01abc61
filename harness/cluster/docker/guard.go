package docker

import (
	"cmp"
	"context"
	"encoding/json"
	"net/netip"
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"raftlab/internal/backend/containers"
)

// guardRole labels the agent of a containers.HostGuard. Sweep removes it after the networks, so the guard outlasts every container.
const guardRole = "guard"

// hostGuard is a containers.HostGuard that is in force.
type hostGuard struct {
	rules   containers.HostGuard
	allowed []string // services
	project string
	agent   string // id of its container
}

// GuardHost is for the lab's own private copies. It blocks connections to the host from a project that has not started yet, except those of
// the allowed services, which need the addresses from Settle. It notes the guard in `a`, so that Adopt's containers keep it up to date. The
// function `blocked` returns one destination for each service that has tried; the name "" stands for a container that no longer has its
// address. The error wraps harness.ErrUnsupported if the project or the Docker daemon permits no guard.
func GuardHost(ctx context.Context, a *Adoption, rules containers.HostGuard, allowed []string) (
	blocked func(context.Context) (map[string]netip.AddrPort, error), err error,
) {
	g := &hostGuard{rules: rules, allowed: allowed, project: a.Project}
	_, err = withEngine(ctx, func(e *engine) (_ any, err error) {
		g.rules.Bridges, err = e.bridges(ctx, a.Project)
		if err != nil {
			return nil, err
		}

		c := &Containers{}
		c.init(e, a.RunID, a.AgentImage, defaultAgentPath)
		g.agent, err = c.startHostAgent(ctx, guardRole, guardRole)
		if err != nil {
			return nil, err
		}
		return g.cut(ctx, e)
	})
	if err != nil {
		return nil, err
	}

	a.guard = g
	return func(ctx context.Context) (map[string]netip.AddrPort, error) {
		return withEngine(ctx, func(e *engine) (map[string]netip.AddrPort, error) { return g.blocked(ctx, e) })
	}, nil
}

// exempt follows each new address of a service, or of a container beside it. The guard may be nil.
func (g *hostGuard) exempt(ctx context.Context, service string) error {
	if g == nil || !slices.Contains(g.allowed, service) {
		return nil
	}
	_, err := withEngine(ctx, func(e *engine) ([]byte, error) { return g.cut(ctx, e) })
	return err
}

// cut exempts the addresses that the allowed services have now.
func (g *hostGuard) cut(ctx context.Context, e *engine) ([]byte, error) {
	rules, err := g.current(ctx, e)
	if err != nil {
		return nil, err
	}
	return g.run(ctx, e, "cut", rules)
}

func (g *hostGuard) run(ctx context.Context, e *engine, command string, rules containers.HostGuard) ([]byte, error) {
	text, _ := json.Marshal(rules) // cannot fail for these fields
	return e.agent(g.agent, defaultAgentPath).Run(ctx, command, containers.HostFlag, string(text))
}

func (g *hostGuard) current(ctx context.Context, e *engine) (containers.HostGuard, error) {
	rules := g.rules
	services, err := e.servicesByAddress(ctx, g.project)
	for address, service := range services {
		if slices.Contains(g.allowed, service) {
			rules.Exempt = append(rules.Exempt, address)
		}
	}
	return rules, err
}

func (g *hostGuard) blocked(ctx context.Context, e *engine) (map[string]netip.AddrPort, error) {
	output, err := g.run(ctx, e, "counters", g.rules)
	if err != nil {
		return nil, err
	}
	var all []containers.Blocked
	if err := json.Unmarshal(output, &all); err != nil || len(all) == 0 {
		return nil, err
	}

	services, err := e.servicesByAddress(ctx, g.project)
	destinations := map[string]netip.AddrPort{}
	for _, b := range all {
		destinations[services[b.From]] = b.To
	}
	return destinations, err
}

// servicesByAddress has the current and the fixed addresses of a project's containers, and of those that the lab runs beside them.
func (e *engine) servicesByAddress(ctx context.Context, project string) (map[netip.Addr]string, error) {
	all, err := e.containersOf(ctx, project)
	if err != nil {
		return nil, err
	}

	services := map[netip.Addr]string{}
	for _, found := range all {
		for _, settings := range networksOf(found) {
			fixed := cmp.Or(settings.IPAMConfig, &network.EndpointIPAMConfig{})
			for _, address := range []netip.Addr{settings.IPAddress, settings.GlobalIPv6Address, fixed.IPv4Address, fixed.IPv6Address} {
				services[address] = serviceOf(found)
			}
		}
	}
	delete(services, netip.Addr{})
	return services, nil
}

func networksOf(found container.Summary) map[string]*network.EndpointSettings {
	return cmp.Or(found.NetworkSettings, &container.NetworkSettingsSummary{}).Networks
}

func serviceOf(found container.Summary) string {
	return cmp.Or(found.Labels[labelBeside], found.Labels[composeService])
}
